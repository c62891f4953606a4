-- The second part of acquire_free.lua, for names that have a record.
if not remaining_time(id) then return false end
detect_restore(id, received)
records = records or read_records(unpack(names))
local withheld = is_granting(granting) and 0 or withheld_time(0)

-- A session does not ask for a lease that it knows it holds. So if LEASES says that the session holds the lease, it got the lease from
-- the queue, or the answer to an earlier call was lost, and it gets the same token again (R30). But a record from before this server
-- started or took over may be out of date, and another session may have acquired the lease since. Such a lease is acquired like a free
-- one, with a new token.
local function is_current(token) return withheld == 0 and token > tonumber(redis.call('HGET', LEASES, '#before')) end

-- Puts the session into the queue of a name that another session owns.
local function join_queue(name, token, owner, has_queue)
  if not has_queue then redis.call('HSET', LEASES, name, to_text(token) .. ' ' .. owner .. ' +') end
  -- NX: a session that waits already keeps its place.
  if redis.call('ZADD', QUEUE .. name, 'NX', to_text(now), id) == 0 or not has_queue then return end
  -- Each session that joins removes up to two ended ones, so that they are never many more than the others.
  for _, waiting in ipairs(redis.call('ZRANDMEMBER', QUEUE .. name, 2)) do
    if not remaining_time(waiting) then redis.call('ZREM', QUEUE .. name, waiting) end
  end
end

local outcomes, any_taken, added = {}, false, 0
local free, positions, queues = {}, {}, {} -- the free names, their indexes, and which have a queue
local function add_free(i, has_queue)
  local n = #free + 1
  free[n], positions[n], queues[n] = names[i], i, has_queue
end

for i, name in ipairs(names) do
  local record = records[i + 3]
  if not record then
    added = added + 1
    add_free(i, false)
  else
    local token, owner, has_queue = parse_record(record)
    if has_queue and withheld == 0 and not remaining_time(owner) then
      token, owner, has_queue = pass_on(name)
      if not token then added = added + 1 end
    end
    local other = owner and owner ~= id and holder(token, owner)
    if other then
      outcomes[i], any_taken = other, true
      if mode == 'queue' then join_queue(name, token, owner, has_queue) end
    elseif owner == id and is_current(token) then
      outcomes[i] = token
      -- Written again even if it is unchanged: after this script the store may send WAIT, which only covers writes of its own connection.
      redis.call('HSET', SESSION .. id, name, to_text(token), '#same', '')
    else
      add_free(i, has_queue)
    end
    if has_queue and mode ~= 'queue' then redis.call('ZREM', QUEUE .. name, id) end
  end
end

local tokens = free[1] and withheld == 0 and not (mode == 'all' and any_taken) and grant(id, free, added, queues)
for n, i in ipairs(positions) do outcomes[i] = tokens and tokens[n] or -withheld end
return outcomes
