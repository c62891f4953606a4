-- Releases those of the leases that the session holds with exactly the given token.
-- ARGV: session id, number of leases, their names and tokens in turn. The arguments of
-- acquire_free.lua may follow.
local id, used = ARGV[1], 2 + 2 * ARGV[2]
local queued = release(id, ARGV, 3, used) -- release.lua follows for these
if not queued and #ARGV == used then return 0 end
