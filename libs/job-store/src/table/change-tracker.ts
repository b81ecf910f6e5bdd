import { FREE, type Rows } from './rows.js';
import type { Steps } from './steps.js';

const CHANGED = 1;
/** The journal has an image of the job, so its removal must be journaled too. */
const JOURNALED = 2;

/** Remembers which jobs the journal does not have in their current state. */
export class ChangeTracker {
  /** The counters or settings have changed, or any job has. */
  hasChanges = false;
  #changed: number[] = [];
  #removedOffsets: number[] = [];

  constructor(
    private readonly rows: Rows,
    readonly isEnabled: boolean,
  ) {}

  countersChanged(): void {
    this.hasChanges = this.isEnabled;
  }

  changed(slot: number): void {
    const { flags } = this.rows;
    if (!this.isEnabled || (flags[slot]! & CHANGED) !== 0) return;
    flags[slot]! |= CHANGED;
    this.#changed.push(slot);
    this.hasChanges = true;
  }

  removed(slot: number): void {
    const { flags, offset } = this.rows;
    if (this.isEnabled && (flags[slot]! & JOURNALED) !== 0) this.#removedOffsets.push(offset[slot]!);
    flags[slot] = 0;
    this.countersChanged();
  }

  journaled(slot: number): void {
    this.rows.flags[slot] = JOURNALED;
  }

  /** Runs `restore` on rows that the journal already has. A list of them as changes would take 16 bytes for each. */
  *whileRestoring(restore: Steps): Steps {
    const { flags, end } = this.rows;
    flags.fill(CHANGED, 0, end);
    yield* restore;
    for (let slot = 0; slot < end; slot++) flags[slot] = this.rows.state[slot] === FREE ? 0 : JOURNALED;
    this.take();
  }

  /** The caller must journal all of them. */
  take(): { readonly slots: readonly number[]; readonly removedOffsets: readonly number[] } {
    const { flags } = this.rows;
    const slots = this.#changed.filter((slot) => {
      // A slot that was freed, or freed and used again, is listed once too often.
      if ((flags[slot]! & CHANGED) === 0) return false;
      this.journaled(slot);
      return true;
    });
    const removedOffsets = this.#removedOffsets;
    this.#changed = [];
    this.#removedOffsets = [];
    this.hasChanges = false;
    return { slots, removedOffsets };
  }
}
