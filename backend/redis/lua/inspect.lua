-- Returns for how long the server withholds grants, and for each name its holder, or false if it is free.
-- ARGV: the names.
correct = redis.pcall
local withheld = is_granting(redis.call('HGET', LEASES, '#granting')) and 0 or (redis.call('HGET', META, 'until') or 0) - now
local holders = {}
for i, record in ipairs(redis.call('HMGET', LEASES, unpack(ARGV))) do holders[i] = record and holder(parse_record(record)) end
return {withheld, holders}
