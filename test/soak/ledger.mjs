// Tracks what was sent and what was read. There is one counter per producer and partition, so memory use does not grow
// with the length of the soak.

const VALUE_BYTES = 200;

/** A record's value: the producer, and the record's sequence number for that producer and partition. */
export const encodeValue = (producer, number) => `${producer}:${number}:`.padEnd(VALUE_BYTES, '.');

export function decodeValue(text) {
  const [producer, number] = text.split(':');
  return { producer: Number(producer), number: Number(number) };
}

/** Tracks the next sequence number that a consumer expects for each producer and partition. */
export class Reader {
  read = 0;
  lost = 0;
  redelivered = 0;
  #next = new Map();

  take(partition, text) {
    const { producer, number } = decodeValue(text);
    const key = `${producer}/${partition}`;
    const expected = this.#next.get(key) ?? 0;
    this.read += 1;
    if (number < expected) {
      this.redelivered += 1;
      return;
    }
    this.lost += number - expected;
    this.#next.set(key, number + 1);
  }

  has(key) {
    return this.#next.get(key) ?? 0;
  }
}

export class Ledger {
  /** The number of records sent, by producer and partition. */
  sent = new Map();
  acknowledged = 0;
  rejected = [];
  rejectedCount = 0;
  /** Acknowledgements whose offset is not above the previous one, which means that the log is not in send order. */
  outOfOrder = 0;
  #offsets = new Map();

  next(producer, partition) {
    const key = `${producer}/${partition}`;
    const number = this.sent.get(key) ?? 0;
    this.sent.set(key, number + 1);
    return number;
  }

  settled(producer, partition, error, offset) {
    if (error !== undefined) {
      this.rejectedCount += 1;
      if (this.rejected.length < 5) this.rejected.push(error.message);
      return;
    }
    this.acknowledged += 1;
    if (offset < 0) return;
    const key = `${producer}/${partition}`;
    if (offset <= (this.#offsets.get(key) ?? -1)) this.outOfOrder += 1;
    this.#offsets.set(key, offset);
  }

  get total() {
    let total = 0;
    for (const count of this.sent.values()) total += count;
    return total;
  }

  /** The number of sent records that a reader has not seen yet. */
  missing(reader) {
    let missing = 0;
    for (const [key, count] of this.sent) missing += Math.max(0, count - reader.has(key));
    return missing;
  }
}
