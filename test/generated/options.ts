// The options that a program may use. To add one, add a row, and a check to `promises` if it promises something.
import * as fc from 'fast-check';

/** The values of a table of options. Each may be absent. */
export type ValuesOf<Table> = {
  readonly [Name in keyof Table]?: Table[Name] extends fc.Arbitrary<infer Value> ? NonNullable<Value> : never;
};

/** The first value is the one that shrinking prefers. */
const oneOf = fc.constantFrom;

/** Undefined in all but `percent` of the cases. */
export function sometimes<T>(percent: number, value: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> {
  const absent = { weight: 100 - percent, arbitrary: fc.constant(undefined) };
  return fc.oneof({ withCrossShrink: true }, absent, { weight: percent, arbitrary: value });
}

export const TENANTS = ['acme', 'globex', 'initech'] as const;
export const SETS = ['import', 'export'] as const;
export const KINDS = ['resize', 'crop'] as const;
/** Longer than any program. The last steps run such a job early. */
export const FAR_DELAY_MS = 3_600_000;

/** How long `SlowDown` holds a named limit. */
export const HOLD_MS = 1_200;

export const concurrency = oneOf(1, 2, 4, 8);
export const globalConcurrency = oneOf(1, 2, 3);
export const rate = fc.record({ count: oneOf(3, 5, 10), perMs: oneOf(300, 600), global: fc.boolean() });
export const tenantConcurrency = oneOf(1, 2);
export const tenantRate = fc.record({ count: oneOf(5, 20), perMs: oneOf(500) });

/** They are passed to `queue` as they are, except for those that `Execution` names. */
export const QUEUE_OPTIONS = {
  tracked: sometimes(65, oneOf(true)),
  priorities: sometimes(35, oneOf(2, 5)),
  partitions: sometimes(20, oneOf(3)),
  maxWaiting: sometimes(20, oneOf(3, 10)),
  timeoutMs: sometimes(20, oneOf(1_500)),
  attempts: oneOf(1, 2, 3),
  backoffMs: oneOf(0, 30, 200),
};

/** They are passed to `bus.work` as they are, except for those that `Workers` names. All workers of a program have the same. */
export const WORKER_OPTIONS = {
  concurrency,
  batch: sometimes(30, fc.record({ size: oneOf(2, 5, 20), waitMs: oneOf(10, 50, 400) })),
  globalConcurrency: sometimes(30, globalConcurrency),
  rate: sometimes(35, rate),
  /** The numbers of a named limit, which takes the place of `rate`. */
  limit: sometimes(30, fc.record({ runs: oneOf(40, 15), perMs: oneOf(1_000) })),
  rateBy: sometimes(40, oneOf('key', 'tenant')),
  tenantConcurrency: sometimes(30, tenantConcurrency),
  tenantRate: sometimes(20, tenantRate),
  order: sometimes(15, oneOf('none')),
  /** How a batch handler ends as soon as any of its signals is aborted. */
  stopsOnAbort: sometimes(60, oneOf('return', 'throw')),
  /** A batch handler throws the error of one job, instead of `BatchFailed`. */
  namesNoIndex: sometimes(50, oneOf(true)),
};

/** The options of `enqueue`, what the handler does with the job, and how its sender waits for it. */
export const JOB_OPTIONS = {
  key: sometimes(80, oneOf('ada', 'bob', 'cy', 'dee')),
  priority: sometimes(50, oneOf(1, 2)),
  delayMs: sometimes(30, oneOf(20, 200, 700, FAR_DELAY_MS)),
  expiresInMs: sometimes(25, oneOf(-10, 100, 500, 2_000)),
  tenant: sometimes(85, oneOf(...TENANTS)),
  kind: sometimes(60, oneOf(...KINDS)),
  set: sometimes(50, oneOf(...SETS)),
  identity: sometimes(40, fc.record({ id: oneOf('a', 'b', 'c'), ifExists: oneOf('skip', 'replace', 'after') })),
  dedupeId: sometimes(30, oneOf('x', 'y')),
  durationMs: sometimes(75, oneOf(5, 30, 30, 30, 150, 150, 400)),
  /** It runs for longer than any `timeoutMs`. */
  isSlow: sometimes(3, oneOf(true)),
  observesSignal: sometimes(60, oneOf(true)),
  /** How its first runs end. The next one succeeds. */
  failures: sometimes(30, fc.array(oneOf('throw', 'throw', 'Reject', 'RetryLater', 'SlowTenant'), { maxLength: 3 })),
  /** Its first run throws `SlowDown`, before any of its `failures`. */
  slowsDown: sometimes(8, oneOf(true)),
  /** Each run throws, after its `failures` too. */
  isBad: sometimes(8, oneOf(true)),
  /** Its payload and its result go to the claim store. */
  isLarge: sometimes(40, oneOf(true)),
  /** Each run ends by enqueuing its payload for its tenant in a second queue, even if it was aborted. */
  hasFollowUp: sometimes(50, oneOf(true)),
  waiter: sometimes(30, oneOf('result', 'watch')),
};

export type QueueOptions = ValuesOf<typeof QUEUE_OPTIONS>;
export type WorkerOptions = ValuesOf<typeof WORKER_OPTIONS>;
export type JobOptions = ValuesOf<typeof JOB_OPTIONS>;

/** Removes what the manual does not allow beside the other options. */
export function allowedQueue(queue: QueueOptions): QueueOptions {
  return without(queue, { partitions: queue.maxWaiting !== undefined });
}

/** Like {@link allowedQueue}. */
export function allowedWorker(worker: WorkerOptions): WorkerOptions {
  const isSingle = worker.batch === undefined;
  return without(worker, {
    globalConcurrency: !isSingle,
    rate: worker.limit !== undefined,
    rateBy: worker.rate === undefined && worker.limit === undefined,
    stopsOnAbort: isSingle,
    namesNoIndex: isSingle,
  });
}

/** Like {@link allowedQueue}. */
export function allowedJob(job: JobOptions, queue: QueueOptions, worker: WorkerOptions): JobOptions {
  const isPlain = queue.tracked !== true;
  return without(job, {
    priority: queue.priorities === undefined,
    kind: worker.batch !== undefined,
    delayMs: isPlain && job.delayMs === FAR_DELAY_MS,
    dedupeId: queue.maxWaiting !== undefined || job.identity !== undefined,
    identity: isPlain,
    set: isPlain,
    waiter: isPlain,
    slowsDown: worker.limit === undefined,
    // A cancelled run is not recognized as erased if its tenant has used the id again.
    hasFollowUp: isPlain || job.identity !== undefined,
  });
}

/** Also removes the options that are undefined, so that a printed program is short. */
export function without<T extends object>(options: T, isRemoved: { readonly [Name in keyof T]?: boolean }): T {
  const entries = Object.entries(options);
  return Object.fromEntries(entries.filter(([name, value]) => value !== undefined && !isRemoved[name as keyof T])) as T;
}
