-- The beginning of every script: keys, and the release of a lease.
--
-- Redis runs a script as one atomic step. script.go says of which files a script consists. Lua creates all functions of a script in each
-- run, which takes longer than a command. So an acquisition or a release of a free name returns before it reaches functions.lua.
--
-- A session is alive if SESSIONS has a deadline in the future for it. A script that finds a deadline in the past replaces it with 0,
-- so that the session stays expired even if the clock is set back later (R2). R1, R2, ... are the rules in docs/internals/rules.md.
-- A session holds a lease if LEASES has its id in the record of the name, and the session is alive.
--
-- Fields of hashes that begin with # are not names of leases, because a name cannot contain this character.

-- All keys begin with PREFIX, and no key has exactly this name. So while a cluster moves the namespace to another node, a key is missing
-- on both nodes, and they refuse all scripts (TRYAGAIN). Otherwise a script could run with a part of the keys.
local PREFIX   = KEYS[1]
-- Hash: name -> "TOKEN SESSION", or "TOKEN SESSION +" if the name has a queue. A free name without a queue has no record.
-- #last: the last token of all names. #granting: the server that grants leases, see withheld_time in functions.lua.
-- #tally: #last plus the number of records; missing until a session has many leases.
-- #epoch: changes when a renewal finds #tally wrong.
local LEASES   = KEYS[2]
local SESSIONS = PREFIX .. 'sessions' -- sorted set: session id -> deadline, in microseconds since 1970; 0 if the session has ended
-- .. session id: hash of name -> token for each lease of the session (an index of LEASES), and the
-- fields that renew.lua describes.
local SESSION  = PREFIX .. 'session:'

-- Converts an integer to text. Lua's own conversion rounds to 14 digits, %.0f is slow, and %d has only
-- 32 bits on some machines.
local function to_text(n)
  if n < 1e9 then return string.format('%.0f', n) end
  local low = n % 1e9
  return string.format('%d%09d', (n - low) / 1e9, low)
end

local granting, last, tally -- these fields of LEASES

-- Reads the fields above, which a script needs before it changes LEASES. Returns the records of the
-- given names, from index 4 on.
local function read_records(...)
  local fields = redis.call('HMGET', LEASES, '#granting', '#last', '#tally', ...)
  granting, last, tally = fields[1], (fields[2] or 0) + 0, fields[3]
  return fields
end

local function delete_records(...)
  local deleted = redis.call('HDEL', LEASES, ...)
  if not tally then return end
  tally = tally - deleted
  redis.call('HSET', LEASES, '#tally', to_text(tally))
end

-- Frees the leases that the session holds with exactly these tokens, and notifies the clients that
-- wait for them without a queue. list has names and tokens in turn, between the two indexes. Returns
-- name -> token for the names with a queue, or nil. The caller must pass that to release_queued.
local function release(id, list, from, to)
  if from > to then return end
  local names, count, free, queued = {false}, (to - from + 1) / 2, 0, nil
  for i = 1, count do names[i] = list[from + 2 * i - 2] end
  local records = read_records(unpack(names))
  for i = 1, count do
    local name, token, record = names[i], list[from + 2 * i - 1], records[i + 3]
    local own = token .. ' ' .. id
    if record == own then
      free = free + 1
      names[free] = name
    elseif record == own .. ' +' then
      queued = queued or {}
      queued[name] = token
      redis.call('HDEL', SESSION .. id, '#same', name)
    end
  end
  if free == 0 then return queued end
  delete_records(unpack(names, 1, free))
  redis.call('HDEL', SESSION .. id, '#same', unpack(names, 1, free))
  -- A lease is free even if the notification fails.
  for i = 1, free do redis.pcall('PUBLISH', LEASES .. ':' .. names[i], '') end
  return queued
end
