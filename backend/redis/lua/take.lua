-- Gives a lease to a session, if another session holds it with exactly the given token. Sessions that wait for the lease stay in its queue.
-- ARGV: session id, name, id of the last owner, its token.
-- Returns the time until the session of the last owner expires, 0 if it does not hold the lease, or false if the first session has ended.
local id, name, last_owner, last_token = unpack(ARGV)
if not remaining_time(id) then return false end
local record = read_records(name)[4]
if not record then return 0 end
local token, owner, has_queue = parse_record(record)
if owner ~= last_owner or to_text(token) ~= last_token then return 0 end
local previous = holder(token, owner)
if not previous then return 0 end
redis.call('HDEL', SESSION .. owner, name, '#revision')
grant(id, {name}, 0, {has_queue})
redis.pcall('PUBLISH', PREFIX .. 'handover:' .. name, '')
return previous[3]
