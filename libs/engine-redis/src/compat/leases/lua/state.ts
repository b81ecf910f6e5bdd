import { LEASED } from '../../../script.js';
import { PRECONDITIONS_LUA } from './preconditions.js';
import { UNDO_LOG_LUA } from './undo-log.js';

/**
 * The Lua functions for the state of a leasing group in one partition. Every script that uses them takes the keys of
 * `leasingKeys`, and the group as its first argument.
 *
 * Jobs up to `cursor` are indexed, and `open` of those are unfinished. They are also counted per block of offsets, which
 * gives the position of the stream's consumer group, and so the limit for trimming.
 */
export const STATE_LUA = `
local log, end_key, groups_key, state_key, ready_key, queues_key, claims_key, expiries_key, retries_key, delayed_key =
  unpack(KEYS)
local group, now, last = ARGV[1], now_ms(), end_of(end_key)
local pack, unpack_from, sub, floor, min, max = struct.pack, struct.unpack, string.sub, math.floor, math.min, math.max
local BLOCK, MAX_BLOCKS = 64, 256
local FIELDS = { 'cursor', 'cursorMs', 'position', 'open', 'ready', 'skipped', 'step', 'keyed' }
local state, block_changes = {}, {}
local leases = 'the leases of the group ' .. group
${PRECONDITIONS_LUA}${UNDO_LOG_LUA}
local function texts(numbers)
  local words = {}
  for at = 1, #numbers do words[at] = text(numbers[at]) end
  return words
end

local function stored_position()
  for _, each in ipairs(groups_of(log)) do
    if each.name == group then return each.seq end
  end
end

local function sharing()
  if redis.call('HGET', state_key, 'member') == '${LEASED}' then return 'leases' end
  local exists = redis.call('EXISTS', state_key) == 1 or redis.call('SISMEMBER', groups_key, group) == 1
  return (exists or stored_position()) and 'partitions' or 'new'
end

-- Converts what a partition owner had stored past its position: finished ranges, and retries.
local function decode_progress(progress)
  local known = cjson.decode(progress)
  local position, seq, skipped, ranges, retries = known[1], known[1], 0, {}, {}
  for at = 1, #known[2], 2 do
    ranges[at], ranges[at + 1] = seq + known[2][at] + 1, seq + known[2][at] + known[2][at + 1]
    seq, skipped = ranges[at + 1], skipped + known[2][at + 1]
  end
  for at, retry in ipairs(known[3]) do
    retries[2 * at - 1] = text(position + retry[1] + 1)
    retries[2 * at] = cjson.encode({ retry[2], 0, retry[3], retry[4], retry[5] })
  end
  return { position = position, skipped = skipped, finished = #ranges > 0 and cjson.encode(ranges), retries = retries }
end

-- Decodes the value of a field, and names the field if that fails.
local function decoded(key, field, decode, stored)
  local is_valid, value = pcall(decode, stored)
  return is_valid and value or corrupt(key, field)
end

local function is_owned(member, until_ms)
  return member and (not until_ms or decoded(state_key, 'untilMs', tonumber, until_ms) > now)
end

local function write_state()
  local args = {}
  for at, name in ipairs(FIELDS) do args[2 * at - 1], args[2 * at] = name, text(state[name]) end
  redis.call('HSET', state_key, unpack(args))
end

-- Starts to lease at the group's stored position, or at start without one. Returns false while a member owns the
-- partition. The partition's lease then goes to an owner that never expires, which locks out every release's owners.
local function convert(start)
  local member, until_ms, progress = unpack(redis.call('HMGET', state_key, 'member', 'untilMs', 'progress'))
  if member ~= '${LEASED}' and is_owned(member, until_ms) then return false end
  require_reset_commands()
  local known = progress and decoded(state_key, 'progress', decode_progress, progress)
  redis.call('XRANGE', log, '0', '0') -- Fails before the first write if the key is not a stream.
  restore_groups(log, groups_key, last)
  redis.call('SADD', groups_key, group)
  local position = stored_position() or start
  if position > last then position = 0 end
  redis.call('UNLINK', state_key, ready_key, queues_key, claims_key, expiries_key, retries_key, delayed_key)
  redis.call('HSET', state_key, 'member', '${LEASED}', 'untilMs', '${Number.MAX_SAFE_INTEGER}')
  set_position(log, group, position)
  state = { cursor = position, cursorMs = time_at(log, position), position = position, open = 0, ready = 0, skipped = 0,
    step = 16, keyed = 0 }
  if known and known.position == position then
    state.skipped = known.skipped
    if known.finished then redis.call('HSET', state_key, 'finished', known.finished) end
    call_with('HSET', retries_key, known.retries)
  end
  write_state()
  return true
end

-- Returns false if there is no state that fits the log, as after a loss of data.
local function load_state()
  local values = redis.call('HMGET', state_key, unpack(FIELDS))
  local cursor = tonumber(values[1])
  if not cursor or cursor > last then return false end
  for at, name in ipairs(FIELDS) do state[name] = tonumber(values[at]) or corrupt(state_key, name) end
  return true
end

local function count_open(seq, change)
  local block = floor((seq - 1) / BLOCK)
  block_changes[block] = (block_changes[block] or 0) + change
  state.open = state.open + change
end

-- Like count_open for each seq. It is faster if neighbours are in the same block.
local function count_all_open(seqs, change)
  local at, size = 1, #seqs
  while at <= size do
    local from, first = at, seqs[at] - (seqs[at] - 1) % BLOCK
    repeat at = at + 1 until at > size or seqs[at] < first or seqs[at] >= first + BLOCK
    count_open(first, change * (at - from))
  end
end

local function first_open_block()
  local block = floor(state.position / BLOCK)
  for _ = 1, MAX_BLOCKS do
    if block * BLOCK >= state.cursor or redis.call('HEXISTS', state_key, 'open:' .. block) == 1 then break end
    block = block + 1
  end
  return block
end

-- The stream's position cannot be undone, so this is a script's last step that may fail.
local function save_state()
  for block, change in pairs(block_changes) do
    local field = 'open:' .. block
    if change ~= 0 then
      keep_fields(state_key, { field }, 1)
      if redis.call('HINCRBY', state_key, field, text(change)) == 0 then redis.call('HDEL', state_key, field) end
    end
  end
  local position = state.open == 0 and state.cursor or min(state.cursor, first_open_block() * BLOCK)
  if position > state.position then
    state.position = position
    restore_groups(log, groups_key, last)
    set_position(log, group, position)
  end
  write_state()
end
`;
