-- The clock, and the grant of a lease. Every script reads the server's clock at most once, here.
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2] -- in microseconds since 1970, like all times here

-- The variable replication has the output of INFO, the most expensive command of a script. If scripts
-- cannot call it, the client passes it. It lacks master_replid if the server does not report one.
local function is_master()
  replication = replication or redis.call('INFO', 'replication')
  return string.find(replication, 'role:master', 1, true)
end

-- Returns a text that stays the same until the server's process ends or receives data from a master,
-- or nil if the server does not report that. It begins with server, the field #granting.
local function describe_process(server)
  local run = string.match(tostring(redis.pcall('INFO', 'server')), 'run_id:%x+')
  local received = run and string.match(tostring(redis.pcall('INFO', 'stats')), 'total_net_repl_input_bytes:%d+')
  return received and server .. ' ' .. run .. ' ' .. received
end

-- Returns whether this server may grant leases. server is the field #granting, whose process is
-- described in the field 'process' of META. plan_withholding passes a different pair of fields, to
-- learn whether this is still the server that has begun to withhold them.
--
-- A master without a replication backlog takes a new master_replid when a replica or a backup
-- connects, and again when it drops the backlog. It has lost nothing if it is still the same process
-- and has not been a replica since. A promotion sets master_replid2, and those two events clear it.
local function is_granting(server, field)
  if not (is_master() and server) then return false end
  if string.find(replication, server, 1, true) or not string.find(replication, 'master_replid:', 1, true) then
    return true
  end
  local process = string.find(replication, 'master_replid2:0+%s') and redis.call('HGET', PREFIX .. 'meta', field or 'process')
  return process and process == describe_process(server)
end

-- Makes a session the owner of names, and returns their tokens. added is the number of names without
-- a record. has_queue says for each index whether the name has a queue. #last is at least the last
-- token of every name. The time keeps tokens above those that the server may have lost (R19).
local function grant(id, names, added, has_queue)
  local before = math.max(last, now - 1)
  if before + #names > 9007199254740991 then
    error('the next token of ' .. names[#names] .. ' would be ' .. to_text(before + #names) .. ', above the maximum of 2^53-1')
  end
  -- Growing a table is expensive, so these have room for one name, and fields serves both hashes.
  local tokens, fields, text = {0}, {'', ''}, nil
  for i = 1, #names do
    tokens[i], text = before + i, to_text(before + i)
    fields[2 * i - 1] = names[i]
    fields[2 * i] = text
  end
  redis.call('HSET', SESSION .. id, '#newest', text, '#same', '', unpack(fields))
  for i = 1, #names do fields[2 * i] = fields[2 * i] .. ' ' .. id .. (has_queue[i] and ' +' or '') end
  redis.call('HSET', LEASES, '#last', text, unpack(fields))
  if tally then
    tally = tally - last + before + #names + added
    redis.call('HSET', LEASES, '#tally', to_text(tally))
  end
  last = before + #names
  return tokens
end

-- Makes the next renewal list the leases if the client has received a token that the server has
-- lost. Older data can be loaded into a running server, which keeps its identity.
local function detect_restore(id, received)
  if received ~= '0' and received + 0 > (tonumber(redis.call('HGET', SESSION .. id, '#newest')) or 0) then
    redis.call('HSET', SESSION .. id, '#newest', received, '#revision', '')
  end
end
