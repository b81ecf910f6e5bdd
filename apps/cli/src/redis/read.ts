import { type Delivery, type HistoryMode, readHistory } from '@trunkline/bus';
import type { RedisEngine } from '@trunkline/engine-redis';
import { nodeClock } from '@trunkline/platform';
import type { Place } from '../core/time.js';
import type { ReadRecord } from '../records/show.js';

/** Messages that came and were not shown yet. Redis is faster than a terminal: more wait in the engine. */
const AHEAD = 100;

export interface Between {
  readonly from: Place;
  readonly until: Place;
  /** Missing: all. */
  readonly partition?: number | undefined;
}

/** What a channel holds between two places. */
export async function* readBetween(
  engine: RedisEngine,
  channel: string,
  { from, until, partition }: Between,
): AsyncGenerator<ReadRecord, void, undefined> {
  if (from === 'latest' || until === 'earliest') return;
  const mode: Omit<HistoryMode, 'kind'> = {
    ...(from !== 'earliest' && { since: pointOf(from) }),
    ...(until !== 'latest' && { until: pointOf(until) }),
    ...(partition !== undefined && { partition }),
  };
  for await (const delivery of readHistory({ engine, clock: nodeClock }, channel, mode)) yield recordOf(delivery);
}

/** The messages of a channel from a position on, then new ones until `stop` is aborted. */
export async function* readAndFollow(
  engine: RedisEngine,
  channel: string,
  from: Place,
  only: number | undefined,
  stop: AbortSignal,
): AsyncGenerator<ReadRecord, void, undefined> {
  // Subscribing first leaves no gap; the offsets in `next` remove the overlap.
  const followed = await follow(engine, channel, only, stop);
  const next = new Map<number, number>();
  for await (const record of readBetween(engine, channel, { from, until: 'latest', partition: only })) {
    if (stop.aborted) break;
    next.set(record.partition, record.offset + 1);
    yield record;
  }
  for await (const record of followed) if (record.offset >= (next.get(record.partition) ?? 0)) yield record;
}

export interface EndOptions {
  /** Messages of each partition. */
  readonly limit: number;
  readonly partition: number | undefined;
  /** Follows what comes until it is aborted. Missing: not at all. */
  readonly over?: AbortSignal;
}

/** The last messages of a channel, and what comes behind them: each once, and none is left out in between. */
export async function endOf(
  engine: RedisEngine,
  channel: string,
  { limit, partition: only, over }: EndOptions,
): Promise<{ readonly before: AsyncIterable<ReadRecord>; readonly after: AsyncIterable<ReadRecord> }> {
  const followed = over && (await follow(engine, channel, only, over));
  const [found] = await engine.overview((name) => name === channel);
  const ends = found?.ends ?? [];
  return {
    before: (async function* () {
      for (const [partition, end] of ends.entries()) {
        if (limit === 0 || (only !== undefined && only !== partition)) continue;
        const from = { offset: Math.max(0, end - limit) };
        yield* readBetween(engine, channel, { from, until: { offset: end }, partition });
      }
    })(),
    after: (async function* () {
      for await (const record of followed ?? []) if (record.offset >= (ends[record.partition] ?? 0)) yield record;
    })(),
  };
}

/** Receives the messages that are published after this resolves. The subscription closes when `over` is aborted. */
async function follow(
  engine: RedisEngine,
  channel: string,
  partition: number | undefined,
  over: AbortSignal,
): Promise<AsyncIterable<ReadRecord>> {
  const coming: { readonly delivery: Delivery; readonly taken: () => void }[] = [];
  let wake = (): void => {};
  const mode = { kind: 'broadcast', ...(partition !== undefined && { partition }) } as const;
  const options = { channels: [channel], mode, order: 'none', concurrency: AHEAD, from: 'latest' } as const;
  const subscription = await engine.subscribe(options, (delivery) => {
    return new Promise((taken) => {
      coming.push({ delivery, taken });
      wake();
    });
  });
  const close = (): void => {
    void subscription.close(0);
    wake();
  };
  if (over.aborted) close();
  else over.addEventListener('abort', close, { once: true });
  return (async function* () {
    while (!over.aborted) {
      const next = coming.shift();
      if (next === undefined) {
        await new Promise<void>((resolve) => (wake = resolve));
        continue;
      }
      yield recordOf(next.delivery);
      next.taken();
    }
  })();
}

function pointOf(place: Exclude<Place, string>): { readonly offset: number } | { readonly timeMs: number } {
  return 'offset' in place ? place : { timeMs: place.timestampMs };
}

export function recordOf({ channel, partition, offset, timestampMs, key, value, headers }: Delivery): ReadRecord {
  const listed = [...headers].map(([name, bytes]) => ({ key: name, value: bytes }));
  return { topic: channel, partition, offset, timestampMs, key, value, headers: listed };
}
