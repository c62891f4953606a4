-- The version of the keys. META has their 'format', which a client must know exactly. Additions keep
-- the format and raise 'revision'. 'oldest' is the lowest revision of a client that may use the
-- namespace. Clients of revision 0 read only 'format'.
local FORMAT, REVISION, OLDEST = '2', 1, 0

-- A process of format 1 checks the format only when it starts. But to open a session, it compares
-- 'run' in META with the server, and if they differ, reads the hash ABOUT before it writes anything.
-- A value that matches no server, and a key of a different type, make that script fail.
local ABOUT, FENCED = PREFIX .. 'about', 'fenced'
local function fence(run)
  redis.call('UNLINK', ABOUT)
  redis.call('ZADD', ABOUT, 0, FENCED)
  redis.call('HSET', META, 'run', run)
end

local format, revision, oldest, run = unpack(redis.call('HMGET', META, 'format', 'revision', 'oldest', 'run'))
revision, oldest = tonumber(revision) or 0, tonumber(oldest)
-- After a loss of data, a running process of format 1 writes 'run' again, but not 'format'.
local has_format1 = format == '1' or run and run ~= FENCED
local is_recorded = format == FORMAT and revision >= REVISION and oldest
local is_fenced = run == FENCED and redis.pcall('ZSCORE', ABOUT, FENCED) == '0'

local function version_error(text) return redis.error_reply('SIMBAVERSION ' .. text) end

-- Returns an error if this client must not use the namespace.
local function check_format(migrating)
  if format and format ~= FORMAT and format ~= '1' then
    return version_error('the namespace has the format "' .. string.sub(format, 1, 20) .. '"; want "' .. FORMAT .. '": upgrade this program')
  elseif oldest and oldest > REVISION then
    return version_error('the namespace needs a client of revision ' .. oldest .. ', and this is ' .. REVISION .. ': upgrade this program')
  elseif has_format1 and not migrating then
    return version_error('the namespace has the format "1": stop the processes of that version of Simba, then run simba migrate')
  end
end

-- Writes what is missing. It never lowers what a newer client has recorded.
local function install_format()
  if not is_recorded then
    redis.call('HSET', META, 'format', FORMAT, 'revision', math.max(revision, REVISION), 'oldest', math.max(oldest or 0, OLDEST))
  end
  if not is_fenced then fence(FENCED) end
end
