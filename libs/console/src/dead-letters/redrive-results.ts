import type { DeadLetter } from '@trunkline/bus';
import { jobIdOf } from '../queues/queue-messages.js';
import type { LetterResult, RedriveOutcome, RedriveResult } from './api-types.js';

/** For each outcome, so that many successes cannot hide one failure. */
const LISTED_MAX = 200;
const ID_LENGTH_MAX = 200;

/** Collects what one redrive does with each dead letter. */
export class RedriveResults {
  readonly #ids = new Map<number, string | undefined>();
  readonly #outcomes: Partial<Record<RedriveOutcome, number>> = {};
  readonly #letters: LetterResult[] = [];
  #skipped = 0;

  select(letter: DeadLetter): void {
    this.#ids.set(letter.offset, jobIdOf(letter)?.slice(0, ID_LENGTH_MAX));
  }

  add({ offset, outcome, reason }: LetterResult): void {
    const count = (this.#outcomes[outcome] ?? 0) + 1;
    this.#outcomes[outcome] = count;
    if (outcome !== 'redriven' && outcome !== 'resolved') this.#skipped += 1;
    if (count <= LISTED_MAX) this.#letters.push({ offset, id: this.#ids.get(offset), outcome, reason });
    this.#ids.delete(offset);
  }

  summary(): RedriveResult {
    return {
      redriven: this.#outcomes.redriven ?? 0,
      skipped: this.#skipped,
      outcomes: this.#outcomes,
      letters: this.#letters,
    };
  }
}
