/** One call of a handler. All times of a history are on one clock. */
export interface LeasedRun {
  readonly value: number;
  readonly key: string | null;
  readonly offset: number;
  readonly worker: string;
  readonly startMs: number;
  /** When the handler returned, its signal was aborted or its process died. Infinity until then. */
  endMs: number;
  /** When it completed the job, or failed its last attempt, even without a lease. Infinity if it did neither. */
  finishedMs: number;
}

/** A time in which a worker cannot know that it has lost its leases, for example because it is frozen. */
export interface BlindPeriod {
  readonly worker: string;
  readonly fromMs: number;
  readonly toMs: number;
  /** Whether the worker may also start jobs. One that was frozen must check its leases first. */
  readonly mayStart: boolean;
  /** True if it excuses only jobs without a key. */
  readonly isKeylessOnly?: boolean;
}

/** The runs of one queue, in the order in which they started. */
export interface LeaseHistory {
  readonly runs: readonly LeasedRun[];
  readonly blindPeriods: readonly BlindPeriod[];
}

/**
 * - `two-leases`: two runs of one job were live at the same time
 * - `key-overlap`: runs of two jobs with one key were live at the same time
 * - `key-order`: a job started before an earlier one with its key had finished
 * - `revived-job`: a job started again after the engine had treated it as finished
 */
export interface LeaseAnomaly {
  readonly kind: 'two-leases' | 'key-overlap' | 'key-order' | 'revived-job';
  readonly text: string;
}

/** A run is live from its start to its end, except in the blind periods of its worker. */
export function findLeaseAnomalies({ runs, blindPeriods }: LeaseHistory): LeaseAnomaly[] {
  const groups = [...Map.groupBy(runs, ({ key, value }) => key ?? value).values()];
  return groups.flatMap((group) => [
    ...findOverlaps(group, blindPeriods),
    ...findOvertaking(group),
    ...findRevivals(group, blindPeriods),
  ]);
}

const describe = ({ value, key, offset, worker, startMs }: LeasedRun): string =>
  `job ${value} (key ${key}, offset ${offset}) on ${worker} from ${startMs.toFixed(1)}`;

function periodsAt({ worker, key }: LeasedRun, atMs: number, periods: readonly BlindPeriod[]): BlindPeriod[] {
  const own = periods.filter((period) => period.worker === worker && (key === null || period.isKeylessOnly !== true));
  return own.filter(({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs);
}

/** Whether the worker could not know that it had lost the lease when it started the run. */
export function isExcusedStart(run: LeasedRun, periods: readonly BlindPeriod[]): boolean {
  return periodsAt(run, run.startMs, periods).some(({ mayStart }) => mayStart);
}

/** An overlap begins with the start of a run, or just after a blind period. */
function findOverlaps(group: readonly LeasedRun[], periods: readonly BlindPeriod[]): LeaseAnomaly[] {
  const isLive = (run: LeasedRun, atMs: number): boolean =>
    run.startMs <= atMs && atMs < run.endMs && periodsAt(run, atMs, periods).length === 0;
  const afterBlindMs = periods.map(({ toMs }) => toMs + 0.001);
  return group.flatMap((later, index) =>
    group
      .slice(0, index)
      .filter(({ endMs }) => endMs > later.startMs)
      .filter(
        (earlier) =>
          (isLive(earlier, later.startMs) && !isExcusedStart(later, periods)) ||
          afterBlindMs.some((atMs) => isLive(earlier, atMs) && isLive(later, atMs)),
      )
      .map((earlier) => ({
        kind: earlier.value === later.value ? 'two-leases' : 'key-overlap',
        text: `${describe(later)} ran beside ${describe(earlier)} to ${earlier.endMs.toFixed(1)}`,
      })),
  );
}

function findOvertaking(group: readonly LeasedRun[]): LeaseAnomaly[] {
  const jobs = [...Map.groupBy(group, ({ value }) => value).values()].sort(([a], [b]) => a!.offset - b!.offset);
  return jobs.slice(1).flatMap(([first], index) => {
    const previous = jobs[index]!;
    if (previous.some(({ finishedMs }) => finishedMs <= first!.startMs)) return [];
    return [{ kind: 'key-order', text: `${describe(first!)} started before job ${previous[0]!.value} had finished` }];
  });
}

/**
 * A worker may get several jobs of a key at once, and all are repeated if its acknowledgements are lost. But once a
 * worker starts a job without having run an earlier one, the earlier one was stored as finished.
 */
function findRevivals(group: readonly LeasedRun[], periods: readonly BlindPeriod[]): LeaseAnomaly[] {
  return group.flatMap((run, index) => {
    if (isExcusedStart(run, periods)) return [];
    const before = group.slice(0, index);
    const workers = new Set(before.filter(({ value }) => value === run.value).map(({ worker }) => worker));
    const proof = workers.size > 0 && before.find(({ offset, worker }) => offset > run.offset && !workers.has(worker));
    return proof ? [{ kind: 'revived-job', text: `${describe(run)} started again after ${describe(proof)}` }] : [];
  });
}
