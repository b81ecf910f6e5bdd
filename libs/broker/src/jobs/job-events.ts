import type { JobListener, MachineJob } from '@trunkline/job-store';
import type { ApiError } from '@trunkline/kernel';
import type { JobWatcher } from './job-partition.js';

/** Collects what a machine reports, and passes it to the watchers once the changes are in the journal. */
export class JobEvents implements JobListener {
  readonly watchers = new Set<JobWatcher>();
  #pending: ((watcher: JobWatcher) => void)[] = [];
  #isNotifying = false;

  /** `onDefect` gets the errors of watchers, which must not reach the producer whose append caused the event. */
  constructor(private readonly onDefect: (reason: unknown) => void) {}

  get hasPending(): boolean {
    return this.#pending.length > 0;
  }

  finished(job: MachineJob): void {
    if (this.watchers.size > 0) this.#pending.push((watcher) => watcher.finished?.(job));
  }

  revoked(worker: string, token: number): void {
    if (this.watchers.size > 0) this.#pending.push((watcher) => watcher.revoked?.(worker, token));
  }

  /** Events that watchers cause meanwhile are passed on afterwards, and not recursively. */
  notify(): void {
    if (this.#isNotifying || this.watchers.size === 0) return;
    this.#isNotifying = true;
    this.#each((watcher) => watcher.available?.());
    while (this.#pending.length > 0) for (const event of this.#pending.splice(0)) this.#each(event);
    this.#isNotifying = false;
  }

  end(reason: ApiError): void {
    this.#pending = [];
    this.#each((watcher) => {
      this.watchers.delete(watcher);
      watcher.ended?.(reason);
    });
  }

  /** A watcher that unwatches and watches again during the call is not visited twice. */
  #each(call: (watcher: JobWatcher) => void): void {
    for (const watcher of Array.from(this.watchers)) {
      try {
        if (this.watchers.has(watcher)) call(watcher);
      } catch (reason) {
        this.onDefect(reason);
      }
    }
  }
}
