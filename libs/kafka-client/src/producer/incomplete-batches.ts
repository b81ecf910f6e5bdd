import type { KafkaError } from '../error.js';
import type { Latch, ProducerBatch } from './batch.js';
import type { ProducerEffect } from './effects.js';
import type { PartitionWriter } from './partition-writer.js';
import type { BatchResponse } from './produce-response.js';

/** The batches that have not completed yet. */
export class IncompleteBatches {
  /** The estimated size of all incomplete records. */
  bufferedBytes = 0;
  /** Ordered by age, and therefore roughly by deadline. A split batch stays until its parts are complete. */
  #oldest: BatchNode | undefined;
  #newest: BatchNode | undefined;

  constructor(private readonly effects: ProducerEffect[]) {}

  get isEmpty(): boolean {
    return this.#oldest === undefined;
  }

  get oldest(): BatchNode | undefined {
    return this.#oldest;
  }

  /** Returns a snapshot, oldest first. */
  all(): readonly BatchNode[] {
    const all: BatchNode[] = [];
    for (let each = this.#oldest; each !== undefined; each = each.after) all.push(each);
    return all;
  }

  begin(batch: ProducerBatch, writer: PartitionWriter): void {
    const before = this.#newest;
    const pending: BatchNode = { batch, writer, before, after: undefined };
    batch.node = pending;
    if (before === undefined) this.#oldest = pending;
    else before.after = pending;
    this.#newest = pending;
  }

  /** A request with acks=0 has no response. */
  written(writer: PartitionWriter, batch: ProducerBatch, response: BatchResponse | undefined): void {
    const { appendTimeMs = -1, areJobsAdded } = response ?? {};
    const baseOffset = response?.code === 0 ? response.baseOffset : -1;
    if (!batch.isAbandoned) {
      this.effects.push({ kind: 'settle', batch, writer, error: undefined, baseOffset, appendTimeMs, areJobsAdded });
    }
    this.#ended(batch);
  }

  /** Fails a batch. If it is in flight, only its callbacks fail, and its writer keeps it until the attempt ends. */
  fail(
    writer: PartitionWriter,
    batch: ProducerBatch,
    error: KafkaError,
    recordErrors?: ReadonlyMap<number, string>,
  ): void {
    if (batch.parts !== undefined) {
      for (const part of batch.parts) this.fail(writer, part, error);
      return;
    }
    if (batch.isInFlight) {
      batch.isUncertain = true;
    } else {
      writer.dropped(batch);
    }
    if (!batch.isAbandoned) {
      batch.isAbandoned = true;
      const effect = { kind: 'settle', batch, writer, error, baseOffset: -1, appendTimeMs: -1 } as const;
      this.effects.push(recordErrors === undefined ? effect : { ...effect, recordErrors });
    }
    this.#ended(batch);
  }

  /** Registers the parts of a split batch, which completes with the last of them. */
  split(writer: PartitionWriter, batch: ProducerBatch, parts: readonly ProducerBatch[]): void {
    batch.parts = parts;
    const latch: Latch = { remaining: parts.length, ended: () => this.#ended(batch) };
    for (const part of parts) {
      part.latches = [latch];
      part.isUrgent = true;
      this.begin(part, writer);
    }
  }

  #ended(batch: ProducerBatch): void {
    const node = batch.node as BatchNode | undefined;
    if (node === undefined) return;
    batch.node = undefined;
    const { before, after } = node;
    if (before === undefined) this.#oldest = after;
    else before.after = after;
    if (after === undefined) this.#newest = before;
    else after.before = before;
    if (batch.parts === undefined) this.bufferedBytes -= batch.bufferBytes;
    if (batch.latches !== undefined) release(batch.latches);
  }
}

/** A linked-list node. A Map would be reallocated each time it went from empty to one entry and back. */
export interface BatchNode {
  readonly batch: ProducerBatch;
  readonly writer: PartitionWriter;
  before: BatchNode | undefined;
  after: BatchNode | undefined;
}

/** Makes the latch wait for this batch or record too. */
export function hold(holding: { latches: Latch[] | undefined }, latch: Latch): void {
  (holding.latches ??= []).push(latch);
  latch.remaining += 1;
}

export function release(latches: readonly Latch[]): void {
  for (const latch of latches) if (--latch.remaining === 0) latch.ended();
}
