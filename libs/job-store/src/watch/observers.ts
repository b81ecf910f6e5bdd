import { utf8 } from '@trunkline/kernel';
import { AWAITED_OFFSET } from '../job-headers.js';
import { JOB_STATES } from '../job-states.js';
import { JOB_LIMITS } from '../limits.js';
import { describeJob, idOf } from '../queries.js';
import type { JobTable } from '../table/job-table.js';
import { NONE, reportedState } from '../table/rows.js';
import type { Now } from '../types.js';
import type { JobSighting, JobUpdates } from '../watch-types.js';
import { type MachineReport, hasFinished, imageOf, reportOf } from './reports.js';
import { UpdateLog } from './update-log.js';
import { type JobImage, WatchHolds } from './watch-holds.js';

interface Watch {
  readonly seen: JobSighting | undefined;
  readonly notify: (report: MachineReport) => void;
}

/** The waits for changes of jobs. It is idle without watchers, and none of it is journaled. */
export class Observers {
  readonly holds = new WatchHolds();
  readonly #watches = new Map<string, Set<Watch>>();
  readonly #logWaits = new Set<{ readonly notify: () => void }>();
  /** The offsets of the jobs whose senders may request their results. */
  readonly #awaited = new Set<number>();
  #log: UpdateLog | undefined;
  /** On the monotonic clock. */
  #logUntilMs = 0;

  constructor(private readonly epoch: string) {}

  watch(id: string, watch: Watch): () => void {
    this.#watches.getOrInsert(id, new Set()).add(watch);
    return () => {
      // The watcher may only have lost its connection.
      if (this.#stop(id, watch) && watch.seen !== undefined) this.holds.renew(id, watch.seen.offset);
    };
  }

  /** A watcher whose job has been forgotten gets that job, even if a new one has the id. */
  report(table: JobTable, id: string, seen: JobSighting | undefined): MachineReport | undefined {
    const slot = table.ids.find(utf8(id));
    const wantsCurrent = seen === undefined || (seen.offset === AWAITED_OFFSET && slot !== NONE);
    const kept = wantsCurrent ? undefined : this.holds.imageOf(id, seen.offset);
    if (kept !== undefined) return this.#hold(id, reportOf(kept, seen), seen, kept);
    return slot === NONE ? undefined : this.#hold(id, reportOf(imageOf(table, slot), seen), seen);
  }

  expectResult(offset: number): void {
    // In so long a backlog, the earlier senders have had time to start waiting.
    if (this.#awaited.size >= JOB_LIMITS.watchHoldsMax) this.#awaited.clear();
    this.#awaited.add(offset);
  }

  /** Call it before the table forgets a finished job. */
  forgetting(table: JobTable, slot: number): void {
    const isAwaited = this.#awaited.size > 0 && this.#awaited.delete(table.rows.offset[slot]!);
    const id = this.holds.isEmpty && !isAwaited ? undefined : idOf(table, slot);
    if (id === undefined) return;
    this.holds.keep(id, () => imageOf(table, slot));
    this.holds.keepOutcome(id, isAwaited ? describeJob(table, slot) : undefined);
  }

  updates(after: string | undefined, now: Now): JobUpdates {
    this.#logUntilMs = now.monotonicMs + JOB_LIMITS.changesLingerMs;
    this.#log ??= new UpdateLog(`${this.epoch}-${Math.floor(now.wallMs).toString(36)}`);
    return this.#log.read(after);
  }

  watchUpdates(notify: () => void): () => void {
    const wait = { notify };
    this.#logWaits.add(wait);
    return () => void this.#logWaits.delete(wait);
  }

  advance({ monotonicMs }: Now): void {
    this.holds.advance(monotonicMs);
    if (this.#logWaits.size > 0) this.#logUntilMs = monotonicMs + JOB_LIMITS.changesLingerMs;
    else if (monotonicMs >= this.#logUntilMs) this.#log = undefined;
  }

  /** The job was added, has changed its state, or has reported this progress. */
  updated(table: JobTable, slot: number, progress?: string): void {
    if (this.#log !== undefined) this.#record(this.#log, table, slot, progress);
    this.emitted(table, slot);
  }

  emitted(table: JobTable, slot: number): void {
    const id = this.#watches.size === 0 ? undefined : idOf(table, slot);
    if (id === undefined) return;
    for (const watch of Array.from(this.#watches.get(id) ?? [])) {
      const report = reportOf(imageOf(table, slot), watch.seen);
      if (!report.isNews) continue;
      this.#stop(id, watch);
      // The host may drop this report and request it again.
      this.holds.renew(id, report.job.offset);
      watch.notify(report);
    }
  }

  /** Holds the job unless this report is the watcher's last. */
  #hold(id: string, report: MachineReport, seen: JobSighting | undefined, kept?: JobImage): MachineReport {
    const { job, outputs, outputCount } = report;
    const position = (seen?.offset === job.offset ? seen.outputs : 0) + outputs.length;
    if (!hasFinished(job) || position !== outputCount) this.holds.renew(id, job.offset, kept);
    return report;
  }

  #record(log: UpdateLog, table: JobTable, slot: number, progress: string | undefined): void {
    const { rows, kinds } = table;
    const id = idOf(table, slot);
    if (id === undefined || rows.isInternal(slot)) return;
    const state = JOB_STATES[reportedState(rows.state[slot]!)]!;
    const update = { id, kind: kinds.nameOf(rows.kind[slot]!), state, starts: rows.details.get(slot)?.starts ?? 0 };
    log.append(progress === undefined ? update : { ...update, progress });
    if (this.#logWaits.size === 0) return;
    const waits = Array.from(this.#logWaits);
    this.#logWaits.clear();
    for (const { notify } of waits) notify();
  }

  /** Returns whether it was still waiting. */
  #stop(id: string, watch: Watch): boolean {
    const watches = this.#watches.get(id);
    if (watches?.delete(watch) !== true) return false;
    if (watches.size === 0) this.#watches.delete(id);
    return true;
  }
}
