-- Tries to acquire leases for a session.
-- ARGV, after those of release_free.lua: what to do if another session holds a name ("each": take
-- the others; "queue": also wait for this one; "all": take none), the greatest token that the
-- session has received, the names.
-- Returns false if the session has ended. Otherwise returns for each name its token if the session owns it now, its holder if
-- another session owns it, 0 if it is free, or -N if it is free but the server withholds grants for another N microseconds.
--
-- This part acquires names without a record. If one of them has a record, or the server withholds grants, acquire.lua follows.
local mode, received, names = ARGV[used + 1], ARGV[used + 2], {unpack(ARGV, used + 3)}
local records
if not queued then
  records = read_records(unpack(names))
  local all_free = names[1]
  for i = 4, #records do all_free = all_free and not records[i] end
  if all_free and is_granting(granting) and tonumber(redis.call('ZSCORE', SESSIONS, id) or 0) > now then
    detect_restore(id, received)
    return grant(id, names, #names, {})
  end
end
