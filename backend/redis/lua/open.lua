-- Opens a session.
-- ARGV: id of the new session, duration of its leases in microseconds, label, max_lease or 0.
-- Returns server_state, and ids of some ended sessions, which the caller should remove with close.lua, so that they do not accumulate,
-- and the microseconds since this server has taken over the data of an earlier one, or 0.
local id, duration, label, limit = unpack(ARGV)
local refusal = check_format()
if refusal then return refusal end
install_format()
local state = server_state(withheld_time(tonumber(duration), tonumber(limit))) -- records a new server as early as possible
redis.call('ZADD', SESSIONS, to_text(now + duration), id)
redis.call('HSET', SESSION .. id, '#duration', duration, '#label', label, '#limit', limit)

local since_loss = 0
if state == 2 or (tonumber(redis.call('HGET', LEASES, '#before')) or 0) > 0 then
  local ends, length = unpack(redis.call('HMGET', META, 'until', 'withheld'))
  if ends then since_loss = math.max(now - ends + (tonumber(length) or 0), 1) end
end

return {state, redis.call('ZRANGEBYSCORE', SESSIONS, '-inf', to_text(now), 'LIMIT', 0, 16), since_loss}
