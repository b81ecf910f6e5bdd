import type { RedisContext } from '../context.js';
import { workerScript } from '../script.js';
import type { JobPartition } from './job-partition.js';
import { jobTiming } from './timing.js';

/** Only a poll removes the workers that have died while they were idle. */
const MAX_SKIPPED_POLLS = 24;

/**
 * Renews the memberships of workers. Keys: each partition's state. Arguments: for each, the ms for which its workers
 * count as members and then their names, one to a line. Returns a hash of its state, its end and the number of missing
 * keys, or 0 if something is due. lua/lib/partition.lua describes the state.
 */
export const CHECK_QUEUES = workerScript(`
local now, strings, others, results = now_ms(), {}, {}, {}
for at, key in ipairs(KEYS) do
  strings[2 * at - 1], strings[2 * at] = key, string.sub(key, 1, -11) .. 'end'
  for _, name in ipairs({ 'log', 'jobs:records', 'jobs:index' }) do others[#others + 1] = string.sub(key, 1, -11) .. name end
end
local values, missing = redis.call('MGET', unpack(strings)), #others - redis.call('EXISTS', unpack(others))
for at, key in ipairs(KEYS) do
  local stored, lines, members = values[2 * at - 1], string.gmatch(ARGV[at], '[^\\n]+'), {}
  local until_ms = text(now + lines())
  for worker in lines do members[#members + 1], members[#members + 2] = until_ms, worker end
  local state = stored and cmsgpack.unpack(stored)
  local is_idle = type(state) == 'table' and math.min(state[8], state[9]) > now
    and redis.call('ZADD', string.sub(key, 1, -6) .. 'workers', 'XX', 'CH', unpack(members)) == #members / 2
  results[at] = is_idle and redis.sha1hex(stored .. (values[2 * at] or '') .. ' ' .. missing) or 0
end
return results`);

/** Stands in for the periodic poll of a partition while nothing changes, at one command instead of ten. */
export class IdleCheck {
  /** Whether the latest poll found no ready job, and no worker to check for a crash. */
  isIdle = false;
  #hash: unknown;
  #skipped = 0;

  constructor(
    private readonly context: RedisContext,
    private readonly partition: JobPartition,
    private readonly poll: () => void,
  ) {}

  run(workers: readonly string[]): void {
    const { settings, queueChecks } = this.context;
    const { checkMs, memberMs } = jobTiming(settings);
    this.#skipped += 1;
    // A poll also has the expired replay copies trimmed.
    const isPollDue = this.#skipped > Math.min(MAX_SKIPPED_POLLS, settings.replayMs / checkMs);
    if (isPollDue) this.#skipped = 0;
    if (isPollDue || !this.isIdle || settings.jobTimeMs !== undefined) return this.poll();
    queueChecks.add({
      key: this.partition.jobKeys.state,
      argument: [memberMs, ...workers].join('\n'),
      onResult: (hash) => {
        if (typeof hash !== 'string' || hash !== this.#hash) this.poll();
        this.#hash = hash;
      },
      onError: this.poll,
    });
  }
}
