-- Ends a session and frees its leases.
-- The server runs nothing else during a script, so each call handles only some hundred leases. The caller repeats the call until
-- the cursor is "0"; the last call deletes the session.
-- ARGV: session id, cursor ("0" in the first call).
-- Returns the cursor for the next call.
local id, cursor = ARGV[1], ARGV[2]
redis.call('ZADD', SESSIONS, 'XX', 0, id)
local page = redis.call('HSCAN', SESSION .. id, cursor, 'COUNT', 100)
local next_cursor, fields = page[1], page[2] -- fields: names and values in turn
for from = 1, #fields, 2000 do -- COUNT is only a hint, and unpack has a limit
  local queued = release(id, fields, from, math.min(from + 1999, #fields))
  if queued then release_queued(queued) end
end
if next_cursor == '0' then
  redis.call('UNLINK', SESSION .. id)
  redis.call('ZREM', SESSIONS, id)
end
return next_cursor
