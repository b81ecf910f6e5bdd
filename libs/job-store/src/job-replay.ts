import { JobMachine, type JobMachineOptions } from './job-machine.js';
import { TableLoader } from './journal/table-loader.js';
import { type Steps, runSteps } from './table/steps.js';
import type { Now } from './types.js';

/**
 * Restores a machine from its journal. Apply every entry from the start of the journal, or from the first entry of a
 * complete snapshot. Then add the records from the machine's `nextOffset` on.
 */
export class JobReplay {
  readonly #loader: TableLoader;

  constructor(private readonly options: JobMachineOptions = {}) {
    this.#loader = new TableLoader(options);
  }

  /** An estimate of the memory that the jobs so far need. */
  get sizeBytes(): number {
    return this.#loader.sizeBytes;
  }

  /** The entry's bytes must stay unchanged until `finish`. Throws `InvalidJournal`. */
  apply(entry: Uint8Array): void {
    this.#loader.apply(entry);
  }

  finish(now: Now): JobMachine {
    return runSteps(this.finishInSteps(now));
  }

  *finishInSteps(now: Now): Steps<JobMachine> {
    return new JobMachine(this.options, yield* this.#loader.finish(now));
  }
}
