-- Returns for NOTES and then for TIMED the number of records, and an estimate of the bytes in their
-- names and values, from a sample.
local sizes = {}
for _, key in ipairs({NOTES, TIMED}) do
  local count, sample = redis.call('HLEN', key), redis.call('HSCAN', key, 0, 'COUNT', 100)[2]
  local bytes = 0
  for _, text in ipairs(sample) do bytes = bytes + #text end
  sizes[#sizes + 1] = count
  sizes[#sizes + 1] = sample[1] and math.floor(count * bytes / (#sample / 2)) or 0
end
return sizes
