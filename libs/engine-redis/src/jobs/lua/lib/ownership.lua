-- Makes the store the owner of a partition.
local constants = require('constants')
local storage = require('lib.storage')
local limits = require('limits')
local stream = require('stream')

local function workers_group() return string.match(storage.lock_key, '}:lease:(.*)$') end

-- Takes the partition, also after Redis has lost it. The store starts at the group's position, and leaves the group
-- there, so that no trimmer deletes a record. Returns the state, or false if other workers were first.
local function take(last_seq, index_mark)
  if
    redis.call('EXISTS', storage.lock_key) == 1
    and redis.call('HGET', storage.lock_key, 'member') ~= constants.STORE_OWNER
  then
    return false
  end
  local group, start = workers_group(), nil
  for _, each in ipairs(stream.groups_of(storage.log_key)) do
    if each.name == group then start = each.seq end
  end
  storage.write('UNLINK', storage.records_key, storage.index_key)
  storage.write('HSET', storage.lock_key, 'member', constants.STORE_OWNER)
  storage.write('SADD', storage.groups_key, group)
  if not start then
    storage.write('XGROUP', 'CREATE', storage.log_key, group, '0', 'MKSTREAM')
  elseif start > last_seq then
    storage.write('XGROUP', 'SETID', storage.log_key, group, '0')
  end
  start = start and start <= last_seq and start or 0
  storage.write('ZADD', storage.index_key, '0', index_mark)
  storage.flush()
  return {
    cursor = start,
    counts = { 0, 0, 0, 0, 0, 0, 0 },
    sequence = 0,
    token = 0,
    priorities = 0,
    contested = 0,
    lower = 0,
    wake_at = storage.NEVER,
    forget_at = storage.NEVER,
    keep_ms = limits.KEEP_FINISHED_MS,
    keep_count = limits.KEEP_FINISHED_COUNT,
    freed = start,
    swept = 0,
    is_touched = start > 0,
  }
end

return { workers_group = workers_group, take = take }
