-- Lists some 250 leases.
-- ARGV: cursor ("0" in the first call).
-- Returns the cursor for the next call ("0" at the end), and a list of names and holders in turn.
correct = redis.pcall
local page = redis.call('HSCAN', LEASES, ARGV[1], 'COUNT', 250)
local fields, leases = page[2], {} -- fields: names and records in turn
for i = 1, #fields, 2 do
  local owner = string.byte(fields[i]) ~= 35 and holder(parse_record(fields[i + 1])) -- 35: a # field
  if owner then
    leases[#leases + 1] = fields[i]
    leases[#leases + 1] = owner
  end
end
return {page[1], leases}
