-- The keys of a partition's jobs, and a buffer for writes to them. Redis does not undo the writes of a script that
-- fails, so code only records changes, and `flush` applies them.
--
-- KEYS: log, end, due, any others, then groups, lock, state, records, index, workers, recent.
-- ARGV: the script's own arguments as a MessagePack array; the time in ms, or '' for Redis's clock.
--
-- The first byte of a field of `records` or of a member of `index` names its type. Numbers in them are big-endian
-- doubles, which sort by value. A seq is an offset plus 1.
--
--   records (hash)                               index (sorted set, in the order of its members' bytes)
--   j seq          a job or span                 r lane turn seq   a job that can start
--   o seq          its large result              t time order seq  a job that is due at that time
--   i id           the seq of a tracked job      n id              a tracked job
--   k name         the jobs of a key             f turn seq        a finished job
--   l page         leases                        e time page       a page whose first lease ends then
--   b state block  the jobs in that state        b state block     a block that has jobs in that state
--   w worker       the worker's latest claim
--
-- partition.lua adds the type C, presence.lua L, expired_leases.lua x, and the features F, I, K, S, T, W, p, q, s, u
-- and z.
local pending = require('lib.pending')

local records_key, index_key = KEYS[#KEYS - 3], KEYS[#KEYS - 2]

-- The Lua stack holds only a few thousand arguments.
local MAX_ARGUMENTS = 2000

-- The fields that this step has read. False stands for an absent one.
local known_fields = {}
-- Growing a table is slow, so `nil` reserves positions here and in other lists that every call fills.
local commands = { nil, nil, nil, nil, nil, nil }

local function read_clock()
  local time = redis.call('TIME')
  return time[1] * 1000 + math.floor(time[2] / 1000)
end

-- Every word of a command must be a string: Redis 7.2.0 to 7.2.4 turn the number 100000000 into `1e+8`.
-- An integer is faster to format than a float, but has only 32 bits on some platforms.
local function text(number) return string.format(number % 2147483648 == math.floor(number) and '%d' or '%.0f', number) end

-- Reads fields of `records` with few commands, so that `get_field` needs none.
local function prefetch_fields(fields)
  for from = 1, #fields, MAX_ARGUMENTS do
    local values = redis.call('HMGET', records_key, unpack(fields, from, math.min(#fields, from + MAX_ARGUMENTS - 1)))
    for at = 1, #values do
      known_fields[fields[from + at - 1]] = values[at]
    end
  end
end

local function get_field(field)
  local value = pending.fields[field]
  if value == nil then value = known_fields[field] end
  if value == nil then
    value = redis.call('HGET', records_key, field)
    known_fields[field] = value
  end
  return value
end

-- Returns the first members of `index` with a prefix, optionally after a member. It does not see buffered changes.
-- No member continues a prefix with the byte 255.
local function first_members(prefix, count, after)
  local from = after and '(' .. after or '[' .. prefix
  return redis.call(
    'ZRANGEBYLEX',
    index_key,
    from,
    '(' .. prefix .. '\255',
    'LIMIT',
    '0',
    count == 1 and '1' or text(count)
  )
end

-- The number in the last 8 bytes of a member.
local function last_number(member) return (struct.unpack('>d', member, #member - 7)) end

-- Buffers a command, whose words must be strings.
local function write(...) commands[#commands + 1] = { ... } end

local function write_all(name, key, words)
  for from = 1, #words, MAX_ARGUMENTS do
    write(name, key, unpack(words, from, math.min(#words, from + MAX_ARGUMENTS - 1)))
  end
end

-- Buffers a command with any number of arguments, unless it has none.
local function write_command(command, size)
  if size <= MAX_ARGUMENTS then
    if size > 2 then commands[#commands + 1] = command end
    return
  end
  for from = 3, size, MAX_ARGUMENTS do
    write(command[1], command[2], unpack(command, from, math.min(size, from + MAX_ARGUMENTS - 1)))
  end
end

-- The sizes are counted, because `#` searches for the end of a list each time.
local function write_fields()
  local added, size = { 'HSET', records_key, nil, nil, nil, nil, nil, nil, nil, nil, nil, nil, nil, nil, nil, nil }, 2
  local removed, removed_size = { 'HDEL', records_key, nil, nil }, 2
  for field, value in next, pending.fields do
    if value then
      added[size + 1], added[size + 2], size = field, value, size + 2
    else
      removed_size = removed_size + 1
      removed[removed_size] = field
    end
  end
  write_command(added, size)
  write_command(removed, removed_size)
  pending.fields = {}
end

local function write_members()
  local added, size = { 'ZADD', index_key, nil, nil, nil, nil, nil, nil }, 2
  local removed, removed_size = { 'ZREM', index_key, nil, nil }, 2
  for member, is_added in next, pending.members do
    if is_added then
      added[size + 1], added[size + 2], size = '0', member, size + 2
    else
      removed_size = removed_size + 1
      removed[removed_size] = member
    end
  end
  write_command(added, size)
  write_command(removed, removed_size)
  pending.members = {}
end

local function write_changes()
  if next(pending.fields) then write_fields() end
  if next(pending.members) then write_members() end
end

-- Runs the buffered commands, or none if the user lacks the permission for one.
local function flush()
  local count = #commands
  if count == 0 then return end
  for at = 1, count do
    local command = commands[at]
    if not redis.acl_check_cmd(unpack(command, 1, command[5] and 5 or #command)) then
      error(redis.error_reply('NOPERM this user may not run ' .. command[1] .. ' on ' .. command[2]))
    end
  end
  for at = 1, count do
    redis.call(unpack(commands[at]))
    commands[at] = nil
  end
  known_fields = {}
end

return {
  now = tonumber(ARGV[2]) or read_clock(),
  NEVER = 2 ^ 53 - 1,
  -- The limits on the work of one step.
  STEP_JOBS = 1000,
  STEP_BYTES = 8388608,
  log_key = KEYS[1],
  end_key = KEYS[2],
  due_key = KEYS[3],
  groups_key = KEYS[#KEYS - 6],
  lock_key = KEYS[#KEYS - 5],
  state_key = KEYS[#KEYS - 4],
  workers_key = KEYS[#KEYS - 1],
  recent_key = KEYS[#KEYS],
  records_key = records_key,
  index_key = index_key,
  text = text,
  prefetch_fields = prefetch_fields,
  get_field = get_field,
  first_members = first_members,
  last_number = last_number,
  write = write,
  write_all = write_all,
  write_changes = write_changes,
  flush = flush,
}
