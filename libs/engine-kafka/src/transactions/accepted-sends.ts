import type { OutgoingMessage } from '@trunkline/bus/engine';

const MAX_TOPICS = 10_000;
/** The framing of a header in a record. */
const HEADER_OVERHEAD_BYTES = 2;

/**
 * Remembers the largest message that each topic has accepted. A message that is no larger can be buffered, because the
 * broker has no reason to reject it: the topic exists, may be written, and allows that size.
 */
export class AcceptedSends {
  /** Messages without a key are counted separately, because a compacted topic rejects them. */
  readonly #withKey = new Map<string, number>();
  readonly #withoutKey = new Map<string, number>();

  covers(message: OutgoingMessage): boolean {
    return sizeOf(message) <= (this.#sizesFor(message).get(message.channel) ?? -1);
  }

  add(message: OutgoingMessage): void {
    if (this.covers(message)) return;
    const sizes = this.#sizesFor(message);
    if (sizes.size >= MAX_TOPICS) sizes.clear();
    sizes.set(message.channel, sizeOf(message));
  }

  /** Call when the broker has rejected a message that was covered. */
  forget(channel: string): void {
    this.#withKey.delete(channel);
    this.#withoutKey.delete(channel);
  }

  #sizesFor({ key }: OutgoingMessage): Map<string, number> {
    return key === undefined ? this.#withoutKey : this.#withKey;
  }
}

/** The approximate size of a message as a record. */
export function sizeOf({ key, value, headers }: OutgoingMessage): number {
  let bytes = (key?.byteLength ?? 0) + (value?.byteLength ?? 0);
  headers.forEach((header, name) => (bytes += name.length + header.byteLength + HEADER_OVERHEAD_BYTES));
  return bytes;
}
