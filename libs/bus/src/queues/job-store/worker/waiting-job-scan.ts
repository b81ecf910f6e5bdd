import { JOB_LIMITS } from '@trunkline/jobs';
import type { StoredJob, EngineQueue } from '../../../core/port/job-store.js';

/** Jobs that no process takes become the oldest ones, so a short page usually finds them. */
const HEAD_JOBS = 100;
const WAITING = { order: 'oldest', state: 'waiting' } as const;

/** Samples a queue's waiting jobs, so that repeated reads find every kind that is not being worked. */
export class WaitingJobScan {
  #headOffset: number | undefined;
  /** Where the scan of the jobs after the head continues. */
  #cursor: number | undefined;

  constructor(private readonly stored: EngineQueue) {}

  /** Returns the oldest jobs, the oldest job of each known kind, and one further page while the head does not move. */
  async next(knownKinds: readonly string[]): Promise<readonly StoredJob[]> {
    const { jobs: head } = await this.stored.list({ ...WAITING, limit: HEAD_JOBS });
    const isBlocked = head[0]?.offset === this.#headOffset;
    this.#headOffset = head[0]?.offset;
    if (head.length < HEAD_JOBS) return head;
    const found = [...head];
    for (const kind of knownKinds) {
      if (head.some((job) => job.kind === kind)) continue;
      found.push(...(await this.stored.list({ ...WAITING, kind, limit: 1 })).jobs);
    }
    if (!isBlocked) return found;
    const [after, limit] = [this.#cursor ?? head.at(-1)!.offset, JOB_LIMITS.pageSizeMax];
    const { jobs: page } = await this.stored.list({ ...WAITING, after, limit });
    this.#cursor = page[limit - 1]?.offset;
    return [...found, ...page];
  }
}
