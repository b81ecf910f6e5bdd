import { JOB_LIMITS, type JobSetInfo } from '../src/index.js';
import { type ModelJob, UNFINISHED, byBytes, countIn, isFinished } from './model-job.js';

interface ModelSet {
  state: JobSetInfo['state'];
  isCancelled: boolean;
  reviewedMs: number;
  readonly finished: Record<string, number>;
}

/** The rules of sets. */
export class SetModel {
  readonly byName = new Map<string, ModelSet>();

  constructor(private readonly jobs: () => readonly ModelJob[]) {}

  list() {
    return [...this.byName.keys()].sort(byBytes).map((name) => {
      const { state, isCancelled, finished } = this.open(name);
      return { name, state, isCancelled, counts: { ...countIn(this.members(name), UNFINISHED), ...finished } };
    });
  }

  open(name: string): ModelSet {
    const finished = { completed: 0, failed: 0, cancelled: 0 };
    if (!this.byName.has(name)) this.byName.set(name, { state: 'open', isCancelled: false, reviewedMs: 0, finished });
    return this.byName.get(name)!;
  }

  /** The unfinished ones. */
  members(name: string): ModelJob[] {
    return this.#unfinished(name).filter(({ isInternal }) => !isInternal);
  }

  count({ set, state, isInternal }: ModelJob, change: 1 | -1): void {
    const finished = set === undefined || isInternal ? undefined : this.byName.get(set)?.finished;
    if (finished !== undefined) finished[state] = Math.max(0, finished[state]! + change);
  }

  /** Returns the seal if it must now run. */
  review(name: string, nowMs: number): ModelJob | undefined {
    const set = this.open(name);
    set.reviewedMs = nowMs;
    if (set.state !== 'sealed' || this.members(name).length > 0) return undefined;
    set.state = 'ended';
    return this.#unfinished(name)[0];
  }

  forget(nowMs: number): void {
    for (const [name, { reviewedMs }] of this.byName) {
      if (reviewedMs + JOB_LIMITS.idleSetMs <= nowMs && this.#unfinished(name).length === 0) this.byName.delete(name);
    }
  }

  #unfinished(name: string): ModelJob[] {
    return this.jobs().filter((job) => job.set === name && !isFinished(job));
  }
}
