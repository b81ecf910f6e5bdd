import { type Offset, sleep } from '@trunkline/kernel';
import { batchesIn, type RecordBatch } from '@trunkline/kafka-records';
import { CleaningInterrupted, type CleaningResources, type CompactedLog } from './compacted-log.js';
import type { AbortedTransaction } from '../transactions/log-transactions.js';

/** How long a cleaning runs before it lets the event loop serve clients. A disk in memory would never make it wait. */
const SLICE_MS = 10;

/** Smaller buffers may belong to Node's shared pool. */
const RELEASED_BYTES_MIN = 128 * 1024;

/** Receives a verified batch, which is valid only during the call. Returning false ends the scan. */
export type BatchVisitor = (batch: RecordBatch, isAborted: boolean) => boolean;

/** Reads a log for a cleaning: verified as for any reader, throttled, and in time slices. */
export class BatchSource {
  bytesRead = 0;
  #sliceEndMs = 0;

  constructor(
    private readonly log: CompactedLog,
    private readonly resources: CleaningResources,
    private readonly signal: AbortSignal,
    /** Throws {@link CleaningInterrupted} if the cleaning must not continue. */
    private readonly assertValid: () => void,
  ) {}

  /** Visits the batches from the one that contains `from` up to `until`, and awaits `afterRead` between reads. */
  async scan(from: number, until: number, visit: BatchVisitor, afterRead?: () => Promise<void>): Promise<void> {
    const { clock } = this.log.options;
    this.#sliceEndMs ||= clock.monotonicMs() + SLICE_MS;
    for (let at = from; at < until;) {
      this.assertValid();
      if (at < this.log.chain.first.baseOffset) throw new CleaningInterrupted();
      const read = await this.log.reader.read({ from: at, until, bytesMax: this.resources.ioBytes, atLeastOne: true });
      if (read.nextOffset <= at) throw new CleaningInterrupted();
      this.bytesRead += read.sizeBytes;
      let aborted: AbortedRanges | undefined;
      for (const batch of batchesIn(read.chunks[0]!)) {
        const isTransactional = batch.isTransactional && !batch.isControl;
        if (isTransactional) aborted ??= await this.#abortedBetween(batch.baseOffset, read.nextOffset);
        if (!visit(batch, isTransactional && aborted!.contains(batch))) return;
        // One read of compressed batches can hold any amount of work.
        if (batch.isCompressed && clock.monotonicMs() >= this.#sliceEndMs) await this.#yield();
      }
      release(read.chunks[0]!);
      await afterRead?.();
      await this.resources.pace(read.sizeBytes, this.signal);
      if (clock.monotonicMs() >= this.#sliceEndMs) await this.#yield();
      at = read.nextOffset;
    }
  }

  async #abortedBetween(from: Offset, until: Offset): Promise<AbortedRanges> {
    return new AbortedRanges(await this.log.status.transactions.abortedBetween(from, until));
  }

  async #yield(): Promise<void> {
    const { clock } = this.log.options;
    await sleep(clock, 0, this.signal);
    this.assertValid();
    this.#sliceEndMs = clock.monotonicMs() + SLICE_MS;
  }
}

/**
 * Frees the buffer of a read from a file. A cleaning creates so little other garbage that the collector would let tens
 * of megabytes of them accumulate.
 */
function release({ buffer }: Uint8Array): void {
  if ('transfer' in buffer && buffer.byteLength >= RELEASED_BYTES_MIN) buffer.transfer(0);
}

/** The aborted transactions of a range of offsets, for batches that are looked up in ascending order. */
class AbortedRanges {
  /** Each producer's transactions, newest first. */
  readonly #byProducer: ReadonlyMap<bigint, AbortedTransaction[]>;

  constructor(ascending: readonly AbortedTransaction[]) {
    this.#byProducer = Map.groupBy(ascending.toReversed(), ({ producerId }) => producerId);
  }

  contains({ producerId, baseOffset }: RecordBatch): boolean {
    const transactions = this.#byProducer.get(producerId) ?? [];
    while (transactions.length > 0 && transactions.at(-1)!.lastOffset < baseOffset) transactions.pop();
    return transactions.length > 0 && transactions.at(-1)!.firstOffset <= baseOffset;
  }
}
