-- Opens a session.
-- ARGV: id of the new session, duration of its leases in microseconds, label, max_lease or 0.
-- Returns ids of some ended sessions, which the caller should remove with close.lua, so that they do not accumulate.
local id, duration, label, limit = unpack(ARGV)
local refusal = check_format()
if refusal then return refusal end
install_format()
withheld_time(tonumber(duration), tonumber(limit)) -- records a new server as early as possible
redis.call('ZADD', SESSIONS, to_text(now + duration), id)
redis.call('HSET', SESSION .. id, '#duration', duration, '#label', label, '#limit', limit)

-- Deletes notes that were not written for 400 days. Each call looks at some notes; 'cursor' says where the next call continues.
local page = redis.call('HSCAN', NOTES, redis.call('HGET', META, 'cursor') or 0, 'COUNT', 20)
redis.call('HSET', META, 'cursor', page[1])
for i = 1, #page[2], 2 do
  local day = tonumber(string.match(page[2][i + 1], '^%d+ (%d+) '))
  if day and day < now / 86400000000 - 400 then redis.call('HDEL', NOTES, page[2][i]) end
end

return redis.call('ZRANGEBYSCORE', SESSIONS, '-inf', to_text(now), 'LIMIT', 0, 16)
