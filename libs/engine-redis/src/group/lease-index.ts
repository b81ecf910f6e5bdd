/*
 * A queue's group can have a lease index in place of partition progress: its partitions are owned by `LEASED`, and
 * further keys list the unfinished jobs up to a cursor. See docs/internals/engine-redis.md#lease-indexes.
 */
import type { RedisContext } from '../context.js';
import { type PartitionKeys, leaseIndexKeys } from '../keys.js';
import { LEASED, workerScript } from '../script.js';

/**
 * Returns the set of the indexed jobs that are unfinished. Jobs without a key are in a claim, or in a range (`r`, first
 * seq, count) that is ready or delayed. Those of a key are 8-byte seqs in its queue and that queue's numbered pages. A
 * queue of more than one seq has a header of 16 bytes.
 */
const OPEN_JOBS_LUA = `
local function open_jobs()
  local open = {}
  for _, items in ipairs({ redis.call('LRANGE', ready, '0', '-1'), redis.call('ZRANGE', delayed, '0', '-1') }) do
    for _, item in ipairs(items) do
      if string.sub(item, 1, 1) == 'r' then
        local first, count = struct.unpack('<dd', item, 2)
        for seq = first, first + count - 1 do open[seq] = true end
      end
    end
  end
  local claimed = redis.call('HGETALL', claims)
  for at = 2, #claimed, 2 do
    for seq in pairs(cmsgpack.unpack(claimed[at])) do open[seq] = true end
  end
  local fields = redis.call('HGETALL', queues)
  for at = 1, #fields, 2 do
    local seqs = fields[at + 1]
    local has_header = #seqs > 8 and not string.match(fields[at], '^%d')
    for from = has_header and 17 or 1, #seqs, 8 do open[struct.unpack('<d', seqs, from)] = true end
  end
  return open
end`;

/**
 * Replaces a partition's lease index with the same state as progress. Keys: those of `leaseIndexKeys`. Arguments: group.
 * Returns 0, and changes nothing, while a claim has not expired.
 */
const CONVERT_INDEX = workerScript(`
local log, end_key, groups, lease, ready, queues, claims, expiries, retries, delayed = unpack(KEYS)
${OPEN_JOBS_LUA}
local member, cursor, open_count, ahead = unpack(redis.call('HMGET', lease, 'member', 'cursor', 'open', 'finished'))
if member ~= '${LEASED}' then return 1 end
if redis.call('ZCOUNT', expiries, '(' .. text(now_ms()), '+inf') > 0 then return 0 end
local last = end_of(end_key)
cursor = tonumber(cursor)
if not cursor or cursor > last then -- Redis has lost data, so the index does not describe this stream.
  redis.call('UNLINK', unpack(KEYS, 4))
  return 1
end

local open, seqs = open_jobs(), {}
for seq in pairs(open) do seqs[#seqs + 1] = seq end
if #seqs ~= tonumber(open_count) then corrupt(lease, 'open') end
table.sort(seqs)
local position = seqs[1] and seqs[1] - 1 or cursor

local ranges, listed_until = {}, position
local function add_finished(first_seq, last_seq)
  if first_seq > last_seq then return end
  ranges[#ranges + 1] = text(first_seq - 1 - listed_until) .. ',' .. text(last_seq - first_seq + 1)
  listed_until = last_seq
end
for at, seq in ipairs(seqs) do add_finished(seq + 1, (seqs[at + 1] or cursor + 1) - 1) end
-- The field finished has the first and last seqs of the ranges that a partition owner had finished before the index began.
ahead = cjson.decode(ahead or '[]')
for at = 1, #ahead, 2 do add_finished(math.max(ahead[at], cursor + 1), ahead[at + 1]) end

local stored, records, retried = redis.call('HGETALL', retries), {}, {}
for at = 1, #stored, 2 do
  local seq = tonumber(stored[at])
  if open[seq] or seq > cursor then retried[#retried + 1], records[seq] = seq, cjson.decode(stored[at + 1]) end
end
table.sort(retried)
local pending, crashes = {}, {}
for _, seq in ipairs(retried) do
  local attempt, crash_count, due_ms, failures, first_ms = unpack(records[seq])
  if attempt > 1 then pending[#pending + 1] = cjson.encode({ seq - 1 - position, attempt, due_ms, failures, first_ms }) end
  if crash_count > 0 then crashes[#crashes + 1] = cjson.encode({ seq - 1, crash_count }) end
end

restore_groups(log, groups, last)
set_position(log, ARGV[1], position)
redis.call('UNLINK', unpack(KEYS, 4))
redis.call('HSET', lease, 'progress',
  '[' .. text(position) .. ',[' .. table.concat(ranges, ',') .. '],[' .. table.concat(pending, ',') .. ']]')
if #crashes > 0 then redis.call('HSET', lease, 'crashes', '["",[],[' .. table.concat(crashes, ',') .. ']]') end
return 1`);

/** Resolves with whether the partition can be owned now. It is atomic, and does nothing without a lease index. */
export async function convertLeaseIndex({ reads }: RedisContext, keys: PartitionKeys, group: string): Promise<boolean> {
  return (await reads.run(CONVERT_INDEX, leaseIndexKeys(keys, group), [group])) === 1;
}
