-- Counts the calls of rate limits, by the rule of Count.Apply in backend/count.go. It shares no code
-- with the other scripts, because their definitions would take longer than a count.
--
-- Numbers are packed as floats, because Lua converts text slowly. Durations are in nanoseconds.
-- KEYS: one for each count. Its value has used, elapsed and left, and the time at which they were
-- true, in microseconds since 1970.
-- ARGV: one text with calls, size, step, burst and within of each count.
-- Returns one text with counted, used, elapsed and left of each count.
if not string.find(replication or redis.call('INFO', 'replication'), 'role:master', 1, true) then
  return redis.error_reply('READONLY the role of the server is not master')
end
local MAX_COUNT, MAX_NUMBER = 2^50, 2^62
local call, encode, decode, floor = redis.call, struct.pack, struct.unpack, math.floor
local time = call('TIME')
local now = time[1] * 1000000 + time[2]
local keys, counts, last_left, expiry = KEYS, ARGV[1], nil, nil
local values = call('MGET', unpack(keys))

for i = 1, #keys do
  local calls, size, step, burst, within = decode('<ddddd', counts, 40 * i - 39)
  local value, used, elapsed, left, needs_repair = values[i], 0, 0, 0, false
  if value then
    local at
    if #value == 32 then used, elapsed, left, at = decode('<dddd', value) end
    if at and at >= 0 and at < MAX_NUMBER and used >= 1 and used < MAX_NUMBER and used % 1 == 0
      and elapsed >= 0 and elapsed < MAX_NUMBER and left > 0 and left < MAX_NUMBER then
      needs_repair = now < at -- the clock was set back
      local age = needs_repair and 0 or (now - at) * 1000
      local regained = floor((elapsed + age) / step)
      used, elapsed, left = used - regained, math.max(0, elapsed + age - regained * step), left - age
    else -- an unreadable value counts as a used burst, if the count names a real one
      used = burst < MAX_COUNT and burst or 0
      elapsed, left, needs_repair = 0, math.min(used * step, MAX_NUMBER / 2), true
    end
    if used <= 0 or left <= 0 then used, elapsed, left = 0, 0, 0 end
  end

  local room, counted = burst + floor((within + elapsed) / step) - used, 0
  if room >= 0 then
    counted = room - room % size
    if counted > calls then counted = calls end
    if counted < -used then counted = -used end
    used = used + counted
    if counted > 0 then left = used * step - elapsed end
  end

  if counted ~= 0 or needs_repair then
    local write = counted ~= 0 and call or redis.pcall -- a read must work on a full server
    if used == 0 then
      elapsed, left = 0, 0
      write('UNLINK', keys[i])
    else
      -- The server counts from a whole millisecond, which may be before now.
      if left ~= last_left then last_left, expiry = left, string.format('%.0f', left / 1e6 + 2) end
      write('SET', keys[i], encode('<dddd', used, elapsed, left, now), 'PX', expiry)
    end
  end
  values[i] = encode('<dddd', counted, used, elapsed, left)
end
return table.concat(values)
