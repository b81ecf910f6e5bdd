import { FIRST_UNFINISHED_LUA } from '../../group/first-unfinished.js';
import { LEASED, STATE_COPY, STORE_OWNER, script, workerScript } from '../../script.js';

const STAGE_LUA = `
local function stage_of(about, hold)
  local store, move = unpack(redis.call('HMGET', about, 'store', 'move'))
  if store == '1' then return move == 'importing' and move or 'stored' end
  return redis.call('EXISTS', hold) == 1 and 'held' or 'log'
end`;

/** Keys: each channel's about. Returns their stages. */
export const STAGES = script(`${STAGE_LUA}
local stages = {}
for at, about in ipairs(KEYS) do stages[at] = stage_of(about, string.sub(about, 1, -6) .. 'hold') end
return stages`);

/** Takes or extends a hold. Keys: about, hold. Arguments: holder, ms. Returns 1 if the holder has it. */
export const HOLD = workerScript(`${STAGE_LUA}
local stage = stage_of(KEYS[1], KEYS[2])
if stage ~= 'log' and (stage ~= 'held' or redis.call('GET', KEYS[2]) ~= ARGV[1]) then return 0 end
redis.call('SET', KEYS[2], ARGV[1], 'PX', ARGV[2])
return 1`);

/** Keys: hold. Arguments: holder. */
export const RELEASE_HOLD = workerScript(`
if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end
return 1`);

/** The commit point of a move. Keys: about, hold, members. Arguments: holder. Returns 1 if it has taken the channel. */
export const TAKE_CHANNEL = workerScript(`${STAGE_LUA}
if stage_of(KEYS[1], KEYS[2]) ~= 'held' or redis.call('GET', KEYS[2]) ~= ARGV[1] then return 0 end
if #redis.call('ZRANGEBYSCORE', KEYS[3], '(' .. text(now_ms()), '+inf', 'LIMIT', '0', '1') > 0 then return 0 end
redis.call('HSET', KEYS[1], 'work', '1', 'store', '1', 'move', 'importing')
redis.call('DEL', KEYS[2])
return 1`);

/**
 * Locks the log-based workers out of a partition of a taken channel, and leaves their group's position before its first
 * unfinished job, where the store starts. Such a job was sent after the check for a drained queue, or no worker
 * has read the channel.
 *
 * Once the move has finished, a disowned partition has left the store, and the caller's settings are out of date.
 *
 * Keys: those of `leaseIndexKeys`, then the store's state. Arguments: group, 1 if the move is unfinished.
 */
export const TAKE_PARTITION = workerScript(`${FIRST_UNFINISHED_LUA}
local log, lock, group = KEYS[1], KEYS[4], ARGV[1]
local member, cursor = unpack(redis.call('HMGET', lock, 'member', 'cursor'))
if member == '${STORE_OWNER}' then return 0 end
if ARGV[2] ~= '1' and store_state(log) == 'disowned' then return 0 end
local last, position = end_of(KEYS[2]), 0
restore_groups(log, KEYS[3], last)
for _, each in ipairs(groups_of(log)) do
  if each.name == group and each.seq <= last then position = each.seq end
end
local is_leased = member == '${LEASED}' and cursor
if is_leased and tonumber(cursor) > last then position = 0 -- Redis has lost data.
elseif unfinished(lock, position, first_from(log, 0), last) == 0 then position = last
elseif is_leased then position = first_unfinished(string.sub(log, 1, -4), group) or position end
set_position(log, group, position)
redis.call('UNLINK', unpack(KEYS, 4))
redis.call('HDEL', string.sub(log, 1, -4) .. 'jobs:records', '${STATE_COPY}')
redis.call('HSET', lock, 'member', '${STORE_OWNER}')
return 1`);

/** Keys: ids. Arguments: a prefix, then pairs of a dedupe id and its expiry. */
export const ADD_DEDUPE_IDS = workerScript(`
local now, last = now_ms(), 0
for at = 2, #ARGV, 2 do
  local expiry = tonumber(ARGV[at + 1])
  if expiry > now then redis.call('ZADD', KEYS[1], 'GT', ARGV[at + 1], ARGV[1] .. ARGV[at]) end
  last = math.max(last, expiry)
end
if last > now and redis.call('PTTL', KEYS[1]) < last - now then redis.call('PEXPIRE', KEYS[1], text(last - now)) end
return 1`);

/** Keys: about. */
export const FINISH_MOVE = workerScript(`
if redis.call('HEXISTS', KEYS[1], 'move') == 1 then redis.call('HSET', KEYS[1], 'move', 'done') end
return 1`);

/** Keys: any of one slot. Returns their estimated bytes. Some managed services have no `MEMORY USAGE`, and give 0. */
export const KEY_BYTES = script(`
local total = 0
for _, key in ipairs(KEYS) do
  local bytes = redis.pcall('MEMORY', 'USAGE', key, 'SAMPLES', '1000')
  if type(bytes) == 'number' then total = total + bytes end
end
return total`);

/** Keys: any key on the node in question. Returns the bytes below `maxmemory`, or nil if it is unset or unknown. */
export const FREE_BYTES = script(`
local is_known, is_allowed = pcall(redis.acl_check_cmd, 'INFO', 'memory')
local info = is_known and is_allowed and redis.pcall('INFO', 'memory')
if type(info) ~= 'string' then return false end
local function field(name) return tonumber(string.match(info, '%s' .. name .. ':(%d+)') or 0) end
if field('maxmemory') == 0 then return false end
return math.max(0, field('maxmemory') - field('used_memory') + field('mem_not_counted_for_evict'))`);

/**
 * Returns 1 if a log is empty or was last written `quiet ms` ago or earlier, and then deletes the keys if asked to.
 * Keys: log, and others of its partition. Arguments: quiet ms, 1 to delete.
 */
export const DISCARD_IF_QUIET = workerScript(`
local last = redis.call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', '1')[1]
if last and time_of(last[1]) > now_ms() - tonumber(ARGV[1]) then return 0 end
if ARGV[2] == '1' then redis.call('UNLINK', unpack(KEYS)) end
return 1`);

/**
 * Keys: end, due, the store's state. Returns `stored` if the store has the partition, `plain` if anything else was sent to
 * it, or `new`.
 */
export const PARTITION_USE = script(`
local state = store_state(KEYS[1])
if state and state ~= 'disowned' then return 'stored' end
return (state or end_of(KEYS[1]) > 0 or redis.call('EXISTS', unpack(KEYS)) > 0) and 'plain' or 'new'`);
