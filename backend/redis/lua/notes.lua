-- The keys of notes. No script for sessions or leases uses them.
--
-- Hash: name -> "VERSION DAY TEXT", the notes without a lifetime. DAY has no effect. These
-- scripts write a day that never comes.
local NOTES = PREFIX .. 'notes'
-- Hash: name -> "VERSION END TEXT", the notes with a lifetime. A deleted note has the END 0. A write
-- to this key deletes the record in NOTES, so a record in NOTES is always the newer one. The outdated
-- record stays until its END, so that a list in progress does not miss the name.
local TIMED = PREFIX .. 'timed'
local ENDS  = PREFIX .. 'ends' -- sorted set: name -> its END in TIMED

-- Returns the time, and the records of names in NOTES and in TIMED.
local function read_notes(names)
  if not names[1] then return {now, {}, {}} end
  return {now, redis.call('HMGET', NOTES, unpack(names)), redis.call('HMGET', TIMED, unpack(names))}
end
