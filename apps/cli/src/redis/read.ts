import { type Delivery, type HistoryMode, readHistory } from '@trunkline/bus/engine';
import type { RedisEngine } from '@trunkline/engine-redis';
import { nodeClock } from '@trunkline/platform';
import type { Position } from '../core/time.js';
import type { ReadRecord } from '../records/format.js';

/**
 * Maximum number of messages received and not yet printed. Redis is faster than a terminal; the rest wait in the
 * engine.
 */
const MAX_BUFFERED = 100;

export interface ReadRange {
  readonly from: Position;
  readonly until: Position;
  /** Default: all partitions. */
  readonly partition?: number | undefined;
}

/** Yields the messages of a channel between two positions. */
export async function* readBetween(
  engine: RedisEngine,
  channel: string,
  { from, until, partition }: ReadRange,
): AsyncGenerator<ReadRecord, void, undefined> {
  if (from === 'latest' || until === 'earliest') return;
  const mode: Omit<HistoryMode, 'kind'> = {
    ...(from !== 'earliest' && { since: toHistoryPoint(from) }),
    ...(until !== 'latest' && { until: toHistoryPoint(until) }),
    ...(partition !== undefined && { partition }),
  };
  for await (const delivery of readHistory({ engine, clock: nodeClock }, channel, mode)) yield recordOf(delivery);
}

/** The messages of a channel from a position on, then new ones until `stop` is aborted. */
export async function* readAndFollow(
  engine: RedisEngine,
  channel: string,
  from: Position,
  onlyPartition: number | undefined,
  stop: AbortSignal,
): AsyncGenerator<ReadRecord, void, undefined> {
  // Subscribing first leaves no gap; the offsets in `next` remove the overlap.
  const followed = await follow(engine, channel, onlyPartition, stop);
  const next = new Map<number, number>();
  for await (const record of readBetween(engine, channel, { from, until: 'latest', partition: onlyPartition })) {
    if (stop.aborted) break;
    next.set(record.partition, record.offset + 1);
    yield record;
  }
  for await (const record of followed) if (record.offset >= (next.get(record.partition) ?? 0)) yield record;
}

export interface TailOptions {
  /** The number of messages per partition. */
  readonly limit: number;
  readonly partition: number | undefined;
  /** If set, new messages are yielded until this signal is aborted. */
  readonly stopSignal?: AbortSignal;
}

/** Returns the last messages of a channel and the ones that follow, without duplicates or gaps between the two. */
export async function readTail(
  engine: RedisEngine,
  channel: string,
  { limit, partition: onlyPartition, stopSignal }: TailOptions,
): Promise<{ readonly before: AsyncIterable<ReadRecord>; readonly after: AsyncIterable<ReadRecord> }> {
  const followed = stopSignal && (await follow(engine, channel, onlyPartition, stopSignal));
  const [found] = await engine.overview([channel]);
  const ends = found?.ends ?? [];
  return {
    before: (async function* () {
      for (const [partition, end] of ends.entries()) {
        if (limit === 0 || (onlyPartition !== undefined && onlyPartition !== partition)) continue;
        const from = { offset: Math.max(0, end - limit) };
        yield* readBetween(engine, channel, { from, until: { offset: end }, partition });
      }
    })(),
    after: (async function* () {
      for await (const record of followed ?? []) if (record.offset >= (ends[record.partition] ?? 0)) yield record;
    })(),
  };
}

/** Receives the messages that are published after this resolves. The subscription closes when `stopSignal` is aborted. */
async function follow(
  engine: RedisEngine,
  channel: string,
  partition: number | undefined,
  stopSignal: AbortSignal,
): Promise<AsyncIterable<ReadRecord>> {
  const buffered: { readonly delivery: Delivery; readonly acknowledge: () => void }[] = [];
  let wake = (): void => {};
  const mode = { kind: 'broadcast', ...(partition !== undefined && { partition }) } as const;
  const options = { channels: [channel], mode, order: 'none', concurrency: MAX_BUFFERED, from: 'latest' } as const;
  const subscription = await engine.subscribe(options, (delivery) => {
    return new Promise((acknowledge) => {
      buffered.push({ delivery, acknowledge });
      wake();
    });
  });
  const close = (): void => {
    void subscription.close(0);
    wake();
  };
  if (stopSignal.aborted) close();
  else stopSignal.addEventListener('abort', close, { once: true });
  return (async function* () {
    while (!stopSignal.aborted) {
      const next = buffered.shift();
      if (next === undefined) {
        await new Promise<void>((resolve) => (wake = resolve));
        continue;
      }
      yield recordOf(next.delivery);
      next.acknowledge();
    }
  })();
}

function toHistoryPoint(
  position: Exclude<Position, string>,
): { readonly offset: number } | { readonly timeMs: number } {
  return 'offset' in position ? position : { timeMs: position.timestampMs };
}

export function recordOf({ channel, partition, offset, timestampMs, key, value, headers }: Delivery): ReadRecord {
  const listed = [...headers].map(([name, bytes]) => ({ key: name, value: bytes }));
  return { topic: channel, partition, offset, timestampMs, key, value, headers: listed };
}
