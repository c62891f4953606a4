-- Lists a page of the keys of count.lua.
-- ARGV: the cursor of SCAN, the pattern of the keys, about how many keys of the server to look at.
-- Returns the time, the next cursor, the keys and their values.
local cursor, keys = unpack(redis.call('SCAN', ARGV[1], 'MATCH', ARGV[2], 'COUNT', ARGV[3]))
return {now, cursor, keys, keys[1] and redis.call('MGET', unpack(keys)) or {}}
