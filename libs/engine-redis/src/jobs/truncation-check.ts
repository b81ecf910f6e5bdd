import { TrunklineError } from '@trunkline/bus/engine';
import type { RedisContext } from '../context.js';
import { reportTruncation } from '../cursor.js';
import { script } from '../script.js';
import type { SeenJob } from './seen-jobs.js';

/**
 * Keys: log, end. Arguments: a cursor (offset, time). Returns 1 if the log was truncated before it.
 *
 * If the log has expired and a cache has deleted its end, only the first value of the store's state still has the end.
 */
const IS_TRUNCATED = script(`
local state = redis.call('EXISTS', KEYS[2]) == 0 and store_state(KEYS[2])
if state and state ~= 'disowned' then restore_end(KEYS[2], cmsgpack.unpack(state)[1]) end
return is_truncated(KEYS[1], end_of(KEYS[2]), ARGV[1], ARGV[2]) and 1 or 0`);

/** Reports lost jobs. After a disconnect, it checks that each queue still has the newest job that this process has seen. */
export class TruncationCheck {
  /** They are collected at the disconnect, because the jobs that are sent after a loss would hide it. */
  readonly #unchecked = new Set<SeenJob>();
  readonly #checking = new Set<SeenJob>();

  constructor(private readonly context: RedisContext) {}

  suspectLoss(): void {
    for (const job of this.context.seenJobs.all) this.#unchecked.add(job);
  }

  /** Starts the checks that are due. The next call repeats those that an outage prevents. */
  run(): void {
    for (const job of this.#unchecked) if (!this.#checking.has(job)) void this.#check(job);
  }

  async #check(job: SeenJob): Promise<void> {
    const { reads, seenJobs, lostStreams } = this.context;
    const { keys, offset, timeMs } = job;
    this.#unchecked.delete(job);
    this.#checking.add(job);
    try {
      if ((await reads.run(IS_TRUNCATED, [keys.log, keys.end], [offset, timeMs])) === 0) return;
      this.#unchecked.delete(job);
      seenJobs.delete(job);
      reportTruncation(this.context, keys, job);
      lostStreams.add(keys);
    } catch (reason) {
      if (TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').retriable) this.#unchecked.add(job);
    } finally {
      this.#checking.delete(job);
    }
  }
}
