import type { Delivery } from '@trunkline/bus';
import { invariant } from '@trunkline/kernel';
import { deliveryFrom } from './delivery.js';

/** Arguments of APPEND before those of its first message, and of each message before its fields: its time, their number. */
const OF_BATCH = 4;
const OF_MESSAGE = 2;

/** A batch as it was written, without a question to Redis. */
export interface PushedBatch {
  /** The offset of its first message. */
  readonly from: number;
  readonly timestampMs: number;
  deliveries(channel: string, partition: number): readonly Delivery[];
}

/** Whether what was said is a batch, and not a word. */
export function isBatch(word: Buffer): boolean {
  return word.length > 0 && word[0]! >= 0x80; // MessagePack's texts; words are ASCII.
}

/** What APPEND says: the offset, the time, and its own arguments, in MessagePack: texts, and one array of them. */
export function pushedBatch(word: Buffer): PushedBatch {
  const reader = new TextReader(word);
  const from = Number(reader.text().toString('latin1'));
  const timestampMs = Number(reader.text().toString('latin1'));
  return {
    from,
    timestampMs,
    deliveries: (channel, partition) => {
      const deliveries: Delivery[] = [];
      let left = reader.count() - OF_BATCH;
      for (let skipped = 0; skipped < OF_BATCH; skipped++) reader.text();
      while (left > 0) {
        reader.text();
        const count = Number.parseInt(reader.text().toString('latin1'), 10);
        const fields: Buffer[] = [];
        while (fields.length < count) fields.push(reader.text());
        deliveries.push(deliveryFrom({ channel, partition, offset: from + deliveries.length, timestampMs }, fields));
        left -= OF_MESSAGE + count;
      }
      return deliveries;
    },
  };
}

/** Texts of MessagePack, as Lua's `cmsgpack` writes them. Nothing is copied. */
class TextReader {
  #at = 0;

  constructor(readonly bytes: Buffer) {}

  text(): Buffer {
    const head = this.#uint(1);
    const length = head < 0xc0 ? head & 0x1f : this.#uint(2 ** (head - 0xd9));
    const from = this.#at;
    this.#at += length;
    invariant(this.#at <= this.bytes.length, 'a text ends within its batch');
    return this.bytes.subarray(from, this.#at);
  }

  /** How many texts follow. */
  count(): number {
    const head = this.#uint(1);
    return head < 0xa0 ? head & 0x0f : this.#uint(2 ** (head - 0xdb));
  }

  #uint(bytes: number): number {
    let value = 0;
    for (let end = this.#at + bytes; this.#at < end; this.#at++) value = value * 256 + this.bytes[this.#at]!;
    return value;
  }
}
