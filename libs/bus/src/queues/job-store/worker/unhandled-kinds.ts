import { JOB_LIMITS, type TenantRate } from '@trunkline/job-store';
import type { Clock } from '@trunkline/kernel';
import type { SubscriptionStatus } from '../../../core/engine.js';
import type { QueueStats, StoredJob, EngineQueue } from '../../../core/port/job-store.js';
import type { HandledKinds } from '../../queue-backend.js';

/** Jobs that no process takes become the oldest ones, so a short page usually finds them. */
const HEAD_JOBS = 100;
const WAITING = { order: 'oldest', state: 'waiting' } as const;

/** A job that has waited less may be on its way to another process. */
const WAITED_MS = 1_000;
/** Longer than a deploy takes to start the first worker of a new kind. */
const STUCK_MS = 600_000;
const CHECK_MS = 2_000;
/** For a worker without kinds, whose queue most likely has none either. */
const RARE_CHECK_MS = 30_000;
const NAMED_KINDS_MAX = 5;

/** The oldest waiting job of a kind. */
interface FirstJob {
  readonly job: StoredJob;
  /** When this worker first saw it, on the monotonic clock. */
  readonly seenMs: number;
}

export interface UnhandledReport {
  /** Jobs wait for another process. */
  readonly notice?: string;
  /** No process takes them. */
  readonly problem?: string;
}

/**
 * Finds the waiting jobs for which a worker has no handler, and those that no other worker takes either. It has no
 * timer: reading the worker's status starts a check, and a later read gets the result.
 */
export class UnhandledKinds {
  readonly #scan: WaitingJobScan;
  #firstJobs = new Map<string, FirstJob>();
  #stuck: readonly string[] = [];
  #checkedMs: number;

  constructor(
    private readonly clock: Clock,
    private readonly stored: EngineQueue,
    private readonly handled: HandledKinds,
    /** The rate of a tenant that has none of its own. */
    private readonly tenantRate: () => TenantRate | undefined,
  ) {
    this.#scan = new WaitingJobScan(stored);
    this.#checkedMs = clock.monotonicMs();
  }

  /** For health. */
  read(state: SubscriptionStatus['state']): UnhandledReport {
    const { names } = this.handled;
    const isUnhandled = (kind: string): boolean => !names.includes(kind);
    const [waiting, stuck] = [[...this.#firstJobs.keys()].filter(isUnhandled), this.#stuck.filter(isUnhandled)];
    const expectsKinds = waiting.length > 0 || names.some((name) => name !== '');
    const isDue = this.clock.monotonicMs() - this.#checkedMs >= (expectsKinds ? CHECK_MS : RARE_CHECK_MS);
    // A list costs the server a scan, which a queue without kinds pays for only while it has a long backlog.
    if (isDue && state === 'running') void this.#check(expectsKinds ? WAITED_MS : RARE_CHECK_MS);
    if (waiting.length === 0) return {};
    const notice = `jobs are waiting whose kind has no handler in this process: ${listOf(waiting)}`;
    if (stuck.length === 0) return { notice };
    const minutes = STUCK_MS / 60_000;
    const advice = 'start a worker for each kind, or cancel the jobs';
    return {
      notice,
      problem: `no worker has taken jobs of these kinds for ${minutes} minutes: ${listOf(stuck)}; ${advice}`,
    };
  }

  /** The time during which the queue was paused says nothing about its workers. */
  restartWaits(): void {
    const seenMs = this.clock.monotonicMs();
    for (const [kind, { job }] of this.#firstJobs) this.#firstJobs.set(kind, { job, seenMs });
    this.#stuck = [];
  }

  async #check(waitedMs: number): Promise<void> {
    this.#checkedMs = Infinity;
    try {
      const stats = await this.stored.stats();
      this.#observe(stats.oldestWaitingMs < waitedMs ? [] : await this.#scan.next([...this.#firstJobs.keys()]));
      this.#stuck = await this.#findStuck(stats);
    } catch {
      // The worker's claims report an outage.
    }
    this.#checkedMs = this.clock.monotonicMs();
  }

  #observe(waiting: readonly StoredJob[]): void {
    const earlier = this.#firstJobs;
    this.#firstJobs = new Map();
    for (const job of waiting) {
      if (this.#firstJobs.has(job.kind) || this.handled.names.includes(job.kind)) continue;
      const known = earlier.get(job.kind);
      const isSame = known?.job.offset === job.offset && known.job.starts === job.starts;
      this.#firstJobs.set(job.kind, isSame ? known : { job, seenMs: this.clock.monotonicMs() });
    }
  }

  /** The store does not know the kinds of its workers, so their absence is inferred from the jobs that they run. */
  async #findStuck({ oldestWaitingMs, workers }: QueueStats): Promise<string[]> {
    const seenBeforeMs = this.clock.monotonicMs() - STUCK_MS;
    const overdue = [...this.#firstJobs.values()].filter(({ seenMs }) => seenMs <= seenBeforeMs);
    if (overdue.length === 0 || oldestWaitingMs < STUCK_MS) return [];
    const query = { order: 'oldest', state: 'running', limit: JOB_LIMITS.pageSizeMax } as const;
    const running = workers > 1 ? (await this.stored.list(query)).jobs : [];
    const stuck: string[] = [];
    for (const { job, seenMs } of overdue) {
      if (running.some((other) => this.#mayOccupyWorkerOf(other, job))) continue;
      const nowMs = this.clock.monotonicMs();
      const tenant = job.tenant === undefined ? undefined : await this.stored.tenants.get(job.tenant);
      const { isPaused = false, heldUntilMs, rate = tenant && this.tenantRate() } = tenant?.settings ?? {};
      if (isPaused || heldUntilMs !== undefined || (await this.#mayWaitForKey(job))) {
        this.#firstJobs.set(job.kind, { job, seenMs: nowMs });
      } else if (nowMs - seenMs >= STUCK_MS + (rate === undefined ? 0 : rate.perMs / rate.count)) stuck.push(job.kind);
    }
    return stuck;
  }

  /** A job waits for an earlier one with its key. Lists have no keys, so any earlier job in its backoff counts. */
  async #mayWaitForKey({ offset, tenant }: StoredJob): Promise<boolean> {
    const [earliest] = (await this.stored.list({ order: 'oldest', state: 'retrying', tenant, limit: 1 })).jobs;
    if (earliest === undefined || earliest.offset > offset) return false;
    return (await this.stored.record(offset))?.key !== null;
  }

  /** A worker that has recently claimed a later job instead of the waiting one does not handle its kind. */
  #mayOccupyWorkerOf(running: StoredJob, waiting: StoredJob): boolean {
    const isLong = running.startedAtMs > 0 && this.clock.nowMs() - running.startedAtMs >= STUCK_MS;
    return running.kind === waiting.kind || running.offset < waiting.offset || isLong;
  }
}

function listOf(kinds: readonly string[]): string {
  const named = kinds.slice(0, NAMED_KINDS_MAX).map((kind) => (kind === '' ? '(none)' : JSON.stringify(kind)));
  if (kinds.length > NAMED_KINDS_MAX) named.push(`and ${kinds.length - NAMED_KINDS_MAX} more`);
  return named.join(', ');
}

/** Samples a queue's waiting jobs, so that repeated reads find every kind that is not being worked. */
class WaitingJobScan {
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
