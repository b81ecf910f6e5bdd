import { type Offset, offset } from '@trunkline/kernel';
import type { Log } from '@trunkline/broker-log';

/** The end of a replica's log in its node's checkpoint. The next start reports a loss if the log does not match it. */
export class SavedEnd {
  /** The highest end that the checkpoint may have. */
  #highest: Offset;
  #truncatingTo = Infinity;
  #isRequired = false;

  /** `checkpoint` writes the node's checkpoint, and rejects if that fails. */
  constructor(
    private readonly log: Log,
    private readonly checkpoint: () => Promise<void> | undefined,
  ) {
    this.#highest = log.durableEnd;
  }

  /** Returns the end for a checkpoint that is about to be written. */
  take(): Offset {
    const end = offset(Math.min(this.log.durableEnd, this.#truncatingTo));
    if (end > this.#highest) this.#highest = end;
    return end;
  }

  /** Records that the current end must be saved before this replica helps to commit it. */
  require(): void {
    this.#isRequired = true;
  }

  /** Returns undefined unless saving is required. After a failure it stays required. */
  saveIfRequired(): Promise<void> | undefined {
    return this.#isRequired ? this.#save() : undefined;
  }

  async #save(): Promise<void> {
    const { log } = this;
    const { endOffset } = log;
    if (log.durableEnd < endOffset) await log.flush();
    await this.checkpoint();
    if (log.endOffset === endOffset) this.#isRequired = false;
  }

  /** Lowers the saved end first, so that a crash cannot make the truncation look like a loss. */
  async guardTruncation(to: Offset, truncate: () => Promise<void>): Promise<void> {
    this.#truncatingTo = to;
    try {
      if (to < this.#highest) {
        await this.checkpoint();
        this.#highest = to;
      }
      await truncate();
    } finally {
      this.#truncatingTo = Infinity;
    }
  }
}
