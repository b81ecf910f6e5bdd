import { JOB_LIMITS } from '../limits.js';
import type { JobUpdate, JobUpdates } from '../watch-types.js';

const { changesMax, pageSizeMax } = JOB_LIMITS;

/** A ring of a queue's latest updates. A cursor is the name of its log and the number of updates before it. */
export class UpdateLog {
  readonly #ring: JobUpdate[] = [];
  readonly #prefix: string;
  #end = 0;

  constructor(name: string) {
    this.#prefix = `${name}.`;
  }

  append(update: JobUpdate): void {
    this.#ring[this.#end++ % changesMax] = update;
  }

  read(after: string | undefined): JobUpdates {
    const wanted = after === undefined ? this.#end : this.#positionOf(after);
    const start = this.#end - this.#ring.length;
    const hasGap = !(wanted >= start && wanted <= this.#end);
    const from = hasGap ? start : wanted;
    const length = Math.min(this.#end - from, pageSizeMax);
    const updates = Array.from({ length }, (_, at) => this.#ring[(from + at) % changesMax]!);
    return { updates, cursor: `${this.#prefix}${from + length}`, hasGap };
  }

  #positionOf(cursor: string): number {
    const digits = cursor.slice(this.#prefix.length);
    return cursor.startsWith(this.#prefix) && /^\d+$/.test(digits) ? Number(digits) : NaN;
  }
}
