const ENTRY_BYTES = 12;

/**
 * A segment's sparse map from timestamps to offsets. An entry (T, O) means that every record with a timestamp above T
 * is after offset O. The file has Kafka's format: an int64 timestamp and an int32 relative offset per entry.
 */
export class TimeIndex {
  #timestamps: number[] = [];
  #offsets: number[] = [];

  constructor(readonly baseOffset: number) {}

  get sizeBytes(): number {
    return this.#timestamps.length * ENTRY_BYTES;
  }

  get last(): { readonly timestampMs: number; readonly offset: number } | undefined {
    const timestampMs = this.#timestamps.at(-1);
    return timestampMs === undefined ? undefined : { timestampMs, offset: this.#offsets.at(-1)! };
  }

  /** Adds an entry if both its timestamp and its offset are greater than those of the last entry. */
  append(timestampMs: number, offset: number): void {
    const last = this.last;
    if (timestampMs < 0 || (last !== undefined && (timestampMs <= last.timestampMs || offset <= last.offset))) return;
    this.#timestamps.push(timestampMs);
    this.#offsets.push(offset);
  }

  /**
   * The offset at which to start looking for the first record at or after `timestampMs`. Entries have no checksum, so
   * this is the entry before the closest one: the result is then early enough if either of the two is correct.
   */
  offsetFor(timestampMs: number): number {
    let low = 0;
    let high = this.#timestamps.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#timestamps[middle]! <= timestampMs) low = middle + 1;
      else high = middle;
    }
    return low < 2 ? this.baseOffset : this.#offsets[low - 2]!;
  }

  encode(): Uint8Array {
    const bytes = new Uint8Array(this.sizeBytes);
    const view = new DataView(bytes.buffer);
    this.#timestamps.forEach((timestampMs, entry) => {
      view.setBigInt64(entry * ENTRY_BYTES, BigInt.asIntN(64, BigInt(timestampMs)));
      view.setUint32(entry * ENTRY_BYTES + 8, this.#offsets[entry]! - this.baseOffset);
    });
    return bytes;
  }

  /** Returns undefined if the bytes are not a valid index. The caller then rebuilds it. */
  static decode(baseOffset: number, bytes: Uint8Array): TimeIndex | undefined {
    if (bytes.byteLength % ENTRY_BYTES !== 0) return undefined;
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const index = new TimeIndex(baseOffset);
    for (let at = 0; at < bytes.byteLength; at += ENTRY_BYTES) {
      index.append(Number(view.getBigInt64(at)), baseOffset + view.getUint32(at + 8));
      if (index.sizeBytes !== at + ENTRY_BYTES) return undefined;
    }
    return index;
  }
}
