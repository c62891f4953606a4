-- Tries each command that the other scripts use, so that missing permissions are found when the store is opened. The commands
-- do not change sessions or leases.
-- Returns the output of INFO ('' if scripts cannot call it), a list of refused commands with their
-- errors, and 1 if the user may write. The list omits writes if the user may not write at all, or if
-- the server takes none for now. Leases can then still be inspected.
local refused = {}
local PAUSED = {OOM = true, MISCONF = true, NOREPLICAS = true}
local function try(commands)
  for _, command in ipairs(commands) do
    local answer = redis.pcall(unpack(command))
    if type(answer) == 'table' and answer.err and not PAUSED[string.match(answer.err, '%u+') or ''] then
      table.insert(refused, command[1] .. ' ' .. command[2] .. ': ' .. answer.err)
    end
  end
end

local function is_denied(answer)
  local text = type(answer) == 'table' and answer.err or ''
  for _, part in ipairs({'NOPERM', 'ACL failure', 'user executing the script', 'read-only scripts'}) do
    if string.find(text, part, 1, true) then return true end
  end
end

try({{'HGET', META, 'format'}, {'ZSCORE', SESSIONS, ''}, {'HMGET', LEASES, ''}, {'HSCAN', SESSION, 0}})
local writes = not (is_denied(redis.pcall('HSET', SESSION, '', '')) and is_denied(redis.pcall('ZADD', SESSIONS, 'XX', 0, '')))
if writes then
  try({
    {'HSET', SESSION, '', ''}, {'HSETNX', SESSION, '', ''}, {'HGETALL', SESSION}, {'HDEL', SESSION, ''}, {'UNLINK', SESSION},
    {'ZADD', SESSIONS, 'XX', 0, ''}, {'ZREM', SESSIONS, ''}, {'ZRANGEBYSCORE', SESSIONS, 0, 0},
    {'ZPOPMIN', QUEUE}, {'ZRANDMEMBER', QUEUE}, {'EXISTS', QUEUE},
    {'PUBLISH', SESSION, ''}, {'PUBLISH', LEASES .. ':', ''},
  })
end
local info = ''
if type(redis.pcall('INFO', 'replication')) == 'string' then
  info = redis.call('INFO', 'server') .. redis.call('INFO', 'memory') .. redis.call('INFO', 'replication')
  info = info .. redis.call('INFO', 'keyspace') .. redis.call('INFO', 'persistence')
end
return {info, refused, writes and 1 or 0}
