-- Lists some notes.
-- ARGV: "notes" or "timed", cursor ("0" in the first call), pattern of the names, size of the page,
-- NoteQuery.Fold, NoteQuery.AlsoFold.
-- Returns the cursor for the next call ("0" at the end), the names, and their read_notes.
local page = redis.call('HSCAN', PREFIX .. ARGV[1], ARGV[2], 'MATCH', ARGV[3], 'COUNT', ARGV[4])
local names, permanent, timed, folded = {}, {}, {}, {}

-- Returns where the first occurrence of an infix ends in name, or false or nil.
local function end_of(infix, name)
  return infix and infix ~= '' and select(2, string.find(name, infix, 1, true))
end

-- Returns what the page has of a permanent record: nil if it has a note of the same series.
local function fold(name, record)
  local at = end_of(ARGV[5], name) or end_of(ARGV[6], name)
  local head = at and string.match(record, '^(%d+ %d+ ).')
  if not head then return record end
  local series = string.sub(name, 1, at)
  if folded[series] then return nil end
  folded[series] = true
  return head .. '+'
end

for k = 1, #page[2], 2 do
  local name, record, i = page[2][k], page[2][k + 1], #names + 1
  if ARGV[1] == 'timed' then
    names[i], permanent[i], timed[i] = name, redis.call('HGET', NOTES, name), record
  else
    record = fold(name, record)
    if record then names[i], permanent[i], timed[i] = name, record, false end
  end
end
return {page[1], names, {now, permanent, timed}}
