import { FinishingCount } from '../pipeline/consume/finishing-count.js';
import type { OutgoingMessage } from '../core/engine.js';

/** A larger reply keeps its slot, so that replies cannot fill the send buffers. */
const REPLY_BYTES_MAX = 16 * 1024;
/** With the size limit, this bounds the send buffer that one responder's replies hold beyond its concurrency. */
const REPLIES_MAX = 1_000;

/**
 * The requests of one responder that wait only for the acknowledgement of their reply or first frame. They stay
 * unfinished, so that they are redelivered after a crash, but they free their concurrency slots.
 */
export class UnacknowledgedReplies extends FinishingCount {
  /** Whether the request of this reply may free its slot. */
  admits({ value }: Pick<OutgoingMessage, 'value'>): boolean {
    return this.count < REPLIES_MAX && (value?.byteLength ?? 0) <= REPLY_BYTES_MAX;
  }

  /** Frees a slot until `sent` settles. Call it before anything else waits for `sent`. */
  add(sent: Promise<void>): void {
    sent.then(this.#decrease, this.#decrease);
    this.increase();
  }

  readonly #decrease = (): void => this.decrease();
}
