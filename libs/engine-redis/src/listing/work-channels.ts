import type { EngineAdmin } from '@trunkline/bus/engine';
import { JOB_STATES } from '@trunkline/job-store';
import { BatchedScript } from '../connection/batched-script.js';
import type { RedisContext } from '../context.js';
import { jobKeys } from '../keys.js';
import { script } from '../script.js';

/** Keys: each channel's about. Returns its partition count if its messages are jobs, else 0. */
const WORK_PARTITIONS = script(
  `local results = {}
for at, about in ipairs(KEYS) do
  local work, partitions = unpack(redis.call('HMGET', about, 'work', 'partitions'))
  results[at] = work == '1' and tonumber(partitions) or 0
end
return results`,
  '',
);

/**
 * Keys: each partition's jobs:state, which jobs/lua/lib/partition.lua describes. Returns its workers, or -1 if a job may
 * be waiting or the job store does not own it.
 */
const IDLE_WORKERS = script(`
local now, results = now_ms(), {}
for at, key in ipairs(KEYS) do
  local base = string.sub(key, 1, -11)
  local stored, last = unpack(redis.call('MGET', key, base .. 'end'))
  local state = stored and cmsgpack.unpack(stored)
  results[at] = -1
  if type(state) == 'table' then
    local cursor, counts, wake_at = state[1], state[2], state[8]
    local waiting = counts[${JOB_STATES.indexOf('waiting') + 1}] + counts[${JOB_STATES.indexOf('retrying') + 1}]
    if waiting == 0 and wake_at > now and cursor == tonumber(last or 0) then
      results[at] = redis.call('ZCOUNT', base .. 'jobs:workers', '(' .. text(now), '+inf')
    end
  end
end
return results`);

/** See `EngineAdmin.workChannels`. */
export async function workChannels({
  lister,
  reads,
  keys,
}: RedisContext): ReturnType<NonNullable<EngineAdmin['workChannels']>> {
  const [configs, states] = [new BatchedScript(reads, WORK_PARTITIONS), new BatchedScript(reads, IDLE_WORKERS)];
  const names = await lister.names();
  const counts = await Promise.all(names.map((channel) => resultOf(configs, keys.config(channel))));
  const queues = names.map((channel, at) => ({ channel, count: counts[at]! })).filter(({ count }) => count > 0);
  return await Promise.all(
    queues.map(async ({ channel, count }) => {
      const partitions = Array.from({ length: count }, (_, index) => keys.partition(channel, index));
      const workers = await Promise.all(partitions.map((partition) => resultOf(states, jobKeys(partition).state)));
      return workers.includes(-1) ? { channel } : { channel, withoutBacklog: { workers: Math.max(...workers) } };
    }),
  );
}

/** Resolves with -1 if Redis rejects the batch. */
function resultOf(batch: BatchedScript, key: string): Promise<number> {
  return new Promise((resolve, onError) => {
    batch.add({ key, onResult: (result) => resolve(Number(result ?? -1)), onError });
  });
}
