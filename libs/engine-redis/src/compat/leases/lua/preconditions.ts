/**
 * The Lua functions that make a script fail before its first write if the ACL denies one of its commands: the undo log
 * needs those commands too. A command that a script may run after its first write must be listed here.
 */
export const PRECONDITIONS_LUA = `
local function require_command(...)
  if redis.acl_check_cmd(...) then return end
  local command, first, second = ...
  local target = command == 'XGROUP' and first .. ' on ' .. second or 'on ' .. first
  error(redis.error_reply('NOPERM this user may not run ' .. command .. ' ' .. target))
end

-- For restore_groups and set_position.
local function require_position_commands()
  require_command('EXISTS', log)
  require_command('SMEMBERS', groups_key)
  require_command('XGROUP', 'SETID', log, group, '0')
  require_command('XGROUP', 'CREATE', log, group, '0')
end

-- For replacing the index.
local function require_reset_commands()
  require_position_commands()
  require_command('SADD', groups_key, group)
  require_command('UNLINK', state_key)
  require_command('HSET', state_key, 'f', 'v')
  require_command('XRANGE', log, '0', '0')
end

-- For changing the index. Redis itself checks the permission for each key before a script starts.
local function require_index_commands()
  require_position_commands()
  require_command('XRANGE', log, '0', '0')
  require_command('HGET', claims_key, 'f')
  require_command('HMGET', queues_key, 'f')
  require_command('HSET', claims_key, 'f', 'v')
  require_command('HDEL', claims_key, 'f')
  require_command('HEXISTS', state_key, 'f')
  require_command('HINCRBY', state_key, 'f', '1')
  require_command('LPOP', ready_key)
  require_command('LPUSH', ready_key, 'v')
  require_command('RPUSH', ready_key, 'v')
  require_command('ZADD', expiries_key, '0', 'm')
  require_command('ZREM', expiries_key, 'm')
  require_command('ZRANGE', delayed_key, '0', '0')
  require_command('ZRANGEBYSCORE', delayed_key, '0', '0')
  require_command('ZSCORE', expiries_key, 'm')
  require_command('PUBLISH', ready_key, '')
end
`;
