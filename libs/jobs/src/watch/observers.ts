import { JOB_STATES } from '../job-states.js';
import { JOB_LIMITS } from '../limits.js';
import { idOf } from '../queries.js';
import type { JobTable } from '../table/job-table.js';
import { reportedState } from '../table/rows.js';
import type { Now } from '../types.js';
import type { JobSighting, JobUpdates } from '../watch-types.js';
import { type MachineReport, reportOf } from './reports.js';
import { UpdateLog } from './update-log.js';

interface Watch {
  readonly seen: JobSighting | undefined;
  readonly notify: (report: MachineReport) => void;
}

/** The waits for changes of jobs. It is idle without watchers, and none of it is journaled. */
export class Observers {
  readonly #watches = new Map<string, Set<Watch>>();
  readonly #logWaits = new Set<{ readonly notify: () => void }>();
  #log: UpdateLog | undefined;
  /** On the monotonic clock. */
  #logUntilMs = 0;

  constructor(private readonly epoch: string) {}

  watch(id: string, watch: Watch): () => void {
    this.#watches.set(id, (this.#watches.get(id) ?? new Set<Watch>()).add(watch));
    return () => this.#stop(id, watch);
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
      const report = reportOf(table, slot, watch.seen);
      if (!report.isNews) continue;
      this.#stop(id, watch);
      watch.notify(report);
    }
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

  #stop(id: string, watch: Watch): void {
    const watches = this.#watches.get(id);
    if (watches?.delete(watch) === true && watches.size === 0) this.#watches.delete(id);
  }
}
