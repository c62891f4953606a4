-- Returns 1 if the user may run HLEN, and the lease durations of up to 10,000 live sessions.
local durations = {}
for _, id in ipairs(redis.call('ZRANGEBYSCORE', SESSIONS, '(' .. to_text(now), '+inf', 'LIMIT', 0, 10000)) do
  durations[#durations + 1] = tonumber(redis.call('HGET', SESSION .. id, '#duration'))
end
return {tonumber(redis.pcall('HLEN', LEASES)) and 1 or 0, durations}
