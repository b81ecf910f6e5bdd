import type { ChannelRange } from '@trunkline/bus/engine';
import { type Cluster, type FetchedBatch, type FetchedPartition, FetchError, Fetcher } from '@trunkline/kafka-client';
import { sleep } from '@trunkline/kernel';
import { asBuffer } from '../payloads/bytes-view.js';
import type { StoredMessage } from '../payloads/decoder.js';
import { STALL_TIMEOUT_MS, type Matcher, type WindowReader, type WindowStats, TimeSlicer } from './window-reader.js';

/** Responses are small, so that most are searched before the garbage collector promotes them to the old generation. */
const FETCHER_OPTIONS = {
  maxWaitMs: 20,
  maxBytes: 1024 * 1024,
  partitionMaxBytes: 256 * 1024,
  maxPartitionPrefetchBytes: 256 * 1024,
  maxDecompressedBytes: 32 * 1024 * 1024,
  isolationLevel: 'read_committed',
  reset: 'none',
} as const;

/** The responses for one window that have not been searched yet. */
interface OpenWindow {
  readonly end: number;
  readonly queue: (FetchedPartition | Error)[];
  arrived: AbortController;
}

/** Fetches record batches directly, so that a batch without the wanted bytes is skipped without parsing its records. */
export class KafkaWindowReader implements WindowReader {
  readonly #fetcher: Fetcher;
  readonly #open = new Map<string, OpenWindow>();
  readonly #slicer = new TimeSlicer();

  constructor(private readonly cluster: Cluster) {
    this.#fetcher = new Fetcher(cluster, FETCHER_OPTIONS, {
      records: (fetched) => this.#receive(fetched.topic, fetched.partition, fetched),
      failed: (topic, partition, error) => this.#receive(topic, partition, error),
    });
  }

  async read(
    window: ChannelRange,
    matcher: Matcher,
    found: (message: StoredMessage) => void,
    signal: AbortSignal,
  ): Promise<WindowStats> {
    const { channel, partition, start, end } = window;
    const open: OpenWindow = { end, queue: [], arrived: new AbortController() };
    const stats: WindowStats = { bytes: 0 };
    this.#fetcher.add(channel, partition, start);
    this.#open.set(`${channel}/${partition}`, open);
    try {
      for (let position = start; position < end;) {
        const next = await this.#next(window, open, signal);
        if (next instanceof Error) {
          position = offsetAfterDeletion(next, position);
          this.#fetcher.seek(channel, partition, position);
          continue;
        }
        for (const batch of next.batches) {
          if (batch.batch.baseOffset >= end) break;
          stats.firstMs ??= batch.batch.maxTimestamp;
          stats.lastMs = Math.min(batch.batch.baseTimestamp, batch.batch.maxTimestamp);
          await this.#search(batch, end, matcher, found);
          signal.throwIfAborted();
          stats.bytes += batch.recordBytes().byteLength;
        }
        this.#fetcher.drained(channel, partition, next.sizeBytes);
        position = next.nextOffset;
      }
      return stats;
    } finally {
      this.#open.delete(`${channel}/${partition}`);
      this.#fetcher.remove(channel, partition);
    }
  }

  close(): void {
    this.#fetcher.stop();
  }

  async #next(window: ChannelRange, open: OpenWindow, signal: AbortSignal): Promise<FetchedPartition | Error> {
    if (open.queue.length === 0) {
      open.arrived = new AbortController();
      await sleep(this.cluster, STALL_TIMEOUT_MS, signal, open.arrived.signal);
    }
    signal.throwIfAborted();
    const next = open.queue.shift();
    if (next !== undefined) return next;
    throw this.#fetcher.lastErrorOf(window.channel, window.partition) ?? new Error('the broker does not respond');
  }

  async #search(
    batch: FetchedBatch,
    end: number,
    matcher: Matcher,
    found: (message: StoredMessage) => void,
  ): Promise<void> {
    await this.#slicer.pause();
    if (!matcher.mayMatch(batch.topic, asBuffer(batch.recordBytes()))) return;
    const records = batch.reader();
    for (let record = records.next(); record !== undefined && record.offset < end; record = records.next()) {
      const { topic: channel, partition, offset, timestampMs, key, value, headersByName: headers } = record;
      const message = { channel, partition, offset, timestampMs, key, value, headers };
      if (matcher.matches(message)) found(message);
      if (offset % 128 === 0) await this.#slicer.pause();
    }
  }

  #receive(topic: string, partition: number, result: FetchedPartition | Error): void {
    const open = this.#open.get(`${topic}/${partition}`);
    if (open === undefined) return;
    if (!(result instanceof Error) && result.nextOffset >= open.end) this.#fetcher.pause(topic, partition);
    open.queue.push(result);
    open.arrived.abort(ARRIVED);
  }
}

/** Aborting without a reason would create an exception, with a stack trace, for each response. */
const ARRIVED = 'arrived';

/** Retention may delete the start of a window while it is being scanned. Throws any other error. */
function offsetAfterDeletion(error: Error, position: number): number {
  const isOutOfRange = error instanceof FetchError && error.code === 'OFFSET_OUT_OF_RANGE';
  if (isOutOfRange && error.logStartOffset !== undefined && error.logStartOffset > position) {
    return error.logStartOffset;
  }
  throw error;
}
