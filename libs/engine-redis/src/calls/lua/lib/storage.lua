-- The two keys of a call's router. Changes to the hash are buffered until `flush`.
--
-- The first byte of a field or member names its type. Numbers in them are big-endian doubles, which sort by value.
--
--   state (hash)                                       index (sorted set, in the order of its members' bytes)
--   r            the router, with its responders       a order id             a queued request without a key
--   p process    the session of a process              k serial order id      a queued request with a key
--   q id         an unanswered request                 d deadline timeout id  a queued request
--   b id         the body of a queued request          o time id              an orphan that is lost at that time
--   h serial id  a request in a responder's slot       c lender order id      a child that waits for a lent slot
--   l lender     a parent whose slot is lent           p process              a process with a session
--   m name       frames that a session has to fetch    m session name         those frames
local replication = require('lib.replication')

local state_key, index_key = KEYS[1], KEYS[2]

-- The Lua stack holds only a few thousand arguments.
local MAX_ARGUMENTS = 2000

-- False stands for an absent field.
local stored, changed = {}, {}
local is_full

local function call_in_parts(command, words)
  for from = 1, #words, MAX_ARGUMENTS do
    redis.call(command, state_key, unpack(words, from, math.min(#words, from + MAX_ARGUMENTS - 1)))
  end
end

-- Reads up to a few thousand fields with one command, so that `get` needs none.
local function prefetch(fields)
  local values = redis.call('HMGET', state_key, unpack(fields))
  for at = 1, #fields do
    stored[fields[at]] = values[at]
  end
end

local function get(field)
  local value = changed[field]
  if value == nil then value = stored[field] end
  if value == nil then
    value = redis.call('HGET', state_key, field)
    stored[field] = value
  end
  return value
end

-- The value false deletes the field.
local function set(field, value) changed[field] = value end

-- Scans the whole hash.
local function fields_with(prefix)
  local found = {}
  for _, field in ipairs(redis.call('HKEYS', state_key)) do
    if changed[field] == nil and string.sub(field, 1, #prefix) == prefix then found[#found + 1] = field end
  end
  for field, value in pairs(changed) do
    if value and string.sub(field, 1, #prefix) == prefix then found[#found + 1] = field end
  end
  return found
end

-- Whether Redis is at `maxmemory`. It checks that only for the first write of a script without flags, and never for a
-- deletion. So neither command here changes anything, and every later write succeeds.
local function check_full()
  if is_full == nil then
    is_full = type(redis.pcall('ZADD', index_key, 'XX', '0', '')) == 'table'
    if is_full then redis.call('ZREM', index_key, '') end
  end
  return is_full
end

local function add_member(member)
  check_full()
  redis.call('ZADD', index_key, '0', member)
end

local function remove_member(member)
  check_full()
  redis.call('ZREM', index_key, member)
end

-- The members with a prefix, optionally only the first ones. No member continues a prefix with the byte 255.
local function members_with(prefix, count)
  return redis.call('ZRANGEBYLEX', index_key, '[' .. prefix, '(' .. prefix .. '\255', 'LIMIT', '0', count or '-1')
end

local function count_with(prefix) return redis.call('ZLEXCOUNT', index_key, '[' .. prefix, '(' .. prefix .. '\255') end

-- The members that continue a prefix with a time up to `time`, and possibly a millisecond later.
local function members_until(prefix, time)
  return redis.call('ZRANGEBYLEX', index_key, '[' .. prefix, '(' .. prefix .. struct.pack('>d', time + 1))
end

local function clear()
  replication.replicate('UNLINK', state_key, index_key)
  -- A demoted primary has keys that this server never had, and Redis replicates only a deletion that finds a key.
  replication.replicate('HSET', state_key, 'r', '')
  replication.replicate('UNLINK', state_key, index_key)
  stored, changed = {}, {}
end

-- Deletes the router's record from the snapshots that the log and the replicas started with. The script must save it again.
local function invalidate_copies()
  check_full()
  replication.replicate('HDEL', state_key, 'r')
end

local function flush()
  -- There is always a deletion, and it comes first: see `check_full`.
  local removed, added = { '' }, {}
  for field, value in pairs(changed) do
    if value then
      local size = #added
      added[size + 1], added[size + 2] = field, value
    elseif stored[field] ~= false then
      removed[#removed + 1] = field
    end
  end
  call_in_parts('HDEL', removed)
  call_in_parts('HSET', added)
end

local function expire(duration)
  redis.call('PEXPIRE', state_key, duration)
  redis.call('PEXPIRE', index_key, duration)
end

return {
  prefetch = prefetch,
  get = get,
  set = set,
  fields_with = fields_with,
  is_full = check_full,
  add_member = add_member,
  remove_member = remove_member,
  members_with = members_with,
  count_with = count_with,
  members_until = members_until,
  clear = clear,
  invalidate_copies = invalidate_copies,
  flush = flush,
  expire = expire,
}
