import { script, workerScript } from '../../script.js';
import { CLAIMING_LUA } from './lua/claiming.js';
import { INDEXING_LUA } from './lua/indexing.js';
import { KEY_QUEUES_LUA } from './lua/key-queues.js';
import { SETTLING_LUA } from './lua/settling.js';
import { STATE_LUA } from './lua/state.js';

// Unless stated otherwise, a script takes the keys of `leasingKeys`, and the group before the arguments listed.

/** Fails before the first write if another program has overwritten one of the keys. */
const REQUIRE_SORTED_SETS = `for _, key in ipairs(KEYS) do redis.call('ZSCORE', key, '') end`;

/** Returns how the group shares the partition: `leases`, `partitions`, or `new` if it does not exist. */
export const SHARING = script(`${STATE_LUA}
return sharing()`);

/**
 * Makes the group lease the partition's jobs. Arguments: where a new group starts (`earliest` or `latest`), `1` to
 * convert an existing group too. Returns the sharing afterwards, which stays `partitions` while a member owns it.
 */
export const START_LEASING = workerScript(`${STATE_LUA}
local before = sharing()
if before == 'new' or (before == 'partitions' and ARGV[3] == '1') then
  convert(before == 'new' and ARGV[2] == 'latest' and last or 0)
end
return sharing()`);

/**
 * Returns the partition to owners, unless the index has unfinished jobs. Arguments: `1` to only check. Returns the
 * number of jobs that prevent it.
 */
export const STOP_LEASING = workerScript(`${STATE_LUA}
if not load_state() then return 0 end
if ARGV[2] == '1' or state.open + state.skipped > 0 then return state.open + state.skipped end
redis.call('UNLINK', state_key, ready_key, queues_key, claims_key, expiries_key, retries_key, delayed_key)
return 0`);

/**
 * Recovers expired claims and due retries, indexes new jobs, and leases up to `count` jobs, which may be 0.
 *
 * Arguments: token, count, the longest run (0 if keys are unordered), bytes, lease ms, a JSON array of the tokens that
 * the member holds (or an empty string to recover no claim), then the tokens of earlier claims whose response was lost.
 * Returns a `ClaimReply`, or nil while a member owns the partition.
 */
export const CLAIM_JOBS = workerScript(`${STATE_LUA}${KEY_QUEUES_LUA}${SETTLING_LUA}
${INDEXING_LUA}${CLAIMING_LUA}
require_index_commands()
if not load_state() and not convert(0) then return nil end
return atomically(leases, function()
  local token, count, run_max = ARGV[2], tonumber(ARGV[3]), tonumber(ARGV[4])
  for at = 8, #ARGV do return_claim(ARGV[at], false) end
  local has_expired = recover(ARGV[7] == '' and {} or abandoned_claims(cjson.decode(ARGV[7])))
  index(count, run_max > 0)
  local jobs, leased, records = claim(count, max(run_max, 1), min(tonumber(ARGV[5]), MAX_READ_BYTES))
  if #leased > 0 then
    set_fields(claims_key, { token, cmsgpack.pack(jobs) })
    add_members(expiries_key, { text(now + ARGV[6]), token })
  end
  save_all()
  local due_ms = redis.call('ZRANGE', delayed_key, '0', '0', 'WITHSCORES')[2]
  local time = redis.call('TIME')
  local has_work = has_expired or (state.keyed == 1 and needs_index(0))
  return { cmsgpack.pack(leased), records, state.ready, max(0, last - state.cursor), has_work and 1 or 0,
    due_ms and min(max(0, due_ms - now), 86400000) or -1, state.cursor, state.cursorMs, time[1] * 1000000 + time[2] }
end)`);

/**
 * Ends leases, and skips those that have ended already. Argument: a JSON array with `[token, accepted seqs, others]` for
 * each claim. One of the others is `[seq, 'expire']`, `[seq, 'release', 0, delay ms]` or `[seq, 'retry', attempt, delay
 * ms, failures, firstMs]`. Returns the number of ready keys and jobs.
 */
export const SETTLE_JOBS = workerScript(`${STATE_LUA}${KEY_QUEUES_LUA}${SETTLING_LUA}
if not load_state() then return 0 end
require_index_commands()
return atomically(leases, function()
  for _, settled in ipairs(cjson.decode(ARGV[2])) do
    local token = settled[1]
    local jobs = load_claim(token) or {}
    for _, seq in ipairs(settled[2]) do
      if jobs[seq] then finish(seq, jobs[seq]) end
      jobs[seq] = nil
    end
    for _, other in ipairs(settled[3]) do
      local seq, kind, attempt, delay_ms, failures, first_ms = unpack(other)
      if jobs[seq] then
        if kind == 'expire' then count_death(seq) end
        if kind == 'retry' then save_retry(seq, { attempt, 0, now + delay_ms, failures, first_ms }) end
        give_back(seq, jobs[seq], delay_ms and now + delay_ms)
      end
      jobs[seq] = nil
    end
    if next(jobs) then set_fields(claims_key, { token, cmsgpack.pack(jobs) }) else delete_claim(token) end
  end
  save_all()
  return state.ready
end)`);

/** Keys: expiries. Arguments: lease ms, tokens. Extends those claims, and returns the tokens of those that have ended. */
export const RENEW_CLAIMS = workerScript(`
local until_ms, ended = now_ms() + ARGV[1], {}
for at = 2, #ARGV do
  if redis.call('ZSCORE', KEYS[1], ARGV[at]) then redis.call('ZADD', KEYS[1], text(until_ms), ARGV[at])
  else ended[#ended + 1] = ARGV[at] end
end
return ended`);

/** Arguments: tokens. Returns the tokens of the claims that have ended, and the seqs of the jobs that others wait for. */
export const INSPECT_CLAIMS = script(`${STATE_LUA}${KEY_QUEUES_LUA}${SETTLING_LUA}
local ended, blocking = {}, {}
for at = 2, #ARGV do
  local jobs = load_claim(ARGV[at])
  if not jobs then ended[#ended + 1] = ARGV[at] end
  for seq, name in pairs(jobs or {}) do
    local queue = name ~= '' and queue_of(name)
    if queue and (#queue.head + #queue.tail > 8 * queue.leased or queue.first_page < queue.next_page) then
      blocking[#blocking + 1] = seq
    end
  end
end
return { ended, blocking }`);

/**
 * Makes a disconnected member's claims expire: now, or after the given time if they hold a key. Keys: expiries, claims.
 * Arguments: member, scan cursor, ms (negative to leave claims with keys unchanged). Returns the next cursor.
 */
export const EXPIRE_CLAIMS = workerScript(`
local function holds_key(token)
  local stored = redis.call('HGET', KEYS[2], token)
  local is_valid, jobs = pcall(cmsgpack.unpack, stored or cmsgpack.pack({}))
  if not is_valid or type(jobs) ~= 'table' then corrupt(KEYS[2], token) end
  for _, name in pairs(jobs) do
    if name ~= '' then return true end
  end
  return false
end
local keyed_ms = tonumber(ARGV[3])
local cursor, found = unpack(redis.call('ZSCAN', KEYS[1], ARGV[2], 'MATCH', ARGV[1] .. ':*', 'COUNT', '500'))
local is_keyed = {}
for at = 1, #found, 2 do is_keyed[at] = holds_key(found[at]) end
for at = 1, #found, 2 do
  if not is_keyed[at] then redis.call('ZADD', KEYS[1], '0', found[at])
  elseif keyed_ms >= 0 then redis.call('ZADD', KEYS[1], 'LT', text(now_ms() + keyed_ms), found[at]) end
end
return cursor`);

/**
 * Records a member's heartbeat. Keys: members, heartbeats. Arguments: member, lease ms, ms of silence. Returns up to 100
 * members that have been silent for that long.
 */
export const HEARTBEAT = workerScript(`
local now = now_ms()
${REQUIRE_SORTED_SETS}
redis.call('ZADD', KEYS[1], text(now + ARGV[2]), ARGV[1])
redis.call('ZADD', KEYS[2], text(now), ARGV[1])
redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', text(now))
redis.call('ZREMRANGEBYSCORE', KEYS[2], '-inf', text(now - 2 * ARGV[2]))
for _, key in ipairs(KEYS) do redis.call('PEXPIRE', key, text(ARGV[2] * 2)) end
return redis.call('ZRANGEBYSCORE', KEYS[2], '-inf', text(now - ARGV[3]), 'LIMIT', '0', '100')`);

/** Removes a member. Keys: members, heartbeats. Arguments: member. */
export const REMOVE_MEMBER = workerScript(`
${REQUIRE_SORTED_SETS}
for _, key in ipairs(KEYS) do redis.call('ZREM', key, ARGV[1]) end
return 1`);
