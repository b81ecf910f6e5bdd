import type { PartitionWriter } from './partition-writer.js';

/**
 * Partitions that may have something to send, in the order in which they became ready. It is an array plus a flag per
 * partition, because a Set would be reallocated each time it went from empty to one entry and back.
 */
export class ReadyWriters {
  readonly #writers: PartitionWriter[] = [];

  get all(): readonly PartitionWriter[] {
    return this.#writers;
  }

  add(writer: PartitionWriter): void {
    if (writer.isReady) return;
    writer.isReady = true;
    this.#writers.push(writer);
  }

  /** Removes the partitions whose flag has been cleared. */
  sweep(): void {
    const writers = this.#writers;
    let kept = 0;
    for (let at = 0; at < writers.length; at++) {
      const writer = writers[at]!;
      if (writer.isReady) writers[kept++] = writer;
    }
    while (writers.length > kept) writers.pop();
  }
}
