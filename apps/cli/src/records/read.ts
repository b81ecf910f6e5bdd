import type { Admin, FetchedRecord, KafkaClient, TopicPartition } from '@trunkline/client';
import { Fault } from '../core/fault.js';
import { endsOf } from '../core/lag.js';

const POLL_MS = 500;

export interface Range {
  /** Where each partition begins, by `topic/partition`. Those that are missing are not read. */
  readonly begins: ReadonlyMap<string, number>;
  /** Where each ends; undefined: never. */
  readonly ends?: ReadonlyMap<string, number>;
  /** No record for so long, though there should be one, is an error; milliseconds. */
  readonly silenceMs: number;
  readonly signal: AbortSignal;
  /** Skips the records of aborted transactions. Default: false. */
  readonly committedOnly?: boolean;
}

/** Records of partitions, in the order of each. Ends at the ends, or when the signal is aborted. */
export async function* readRecords(
  client: KafkaClient,
  places: readonly TopicPartition[],
  { begins, ends, silenceMs, signal, committedOnly = false }: Range,
): AsyncGenerator<FetchedRecord, void, undefined> {
  const open = new Map<string, TopicPartition & { readonly offset: number; readonly end: number }>();
  for (const { topic, partition } of places) {
    const name = `${topic}/${partition}`;
    const offset = begins.get(name);
    const end = ends === undefined ? Infinity : (ends.get(name) ?? 0);
    if (offset !== undefined && offset < end) open.set(name, { topic, partition, offset, end });
  }
  if (open.size === 0) return;
  const consumer = client.consumer({
    maxPollRecords: 500,
    isolationLevel: committedOnly ? 'read_committed' : 'read_uncommitted',
  });
  const stop = (): void => void consumer.close(0);
  signal.addEventListener('abort', stop, { once: true });
  try {
    await consumer.assign([...open.values()].map(({ topic, partition, offset }) => ({ topic, partition, offset })));
    let heardMs = Date.now();
    while (open.size > 0 && !signal.aborted) {
      const records = await consumer.poll(POLL_MS);
      for (const record of records) {
        const end = open.get(`${record.topic}/${record.partition}`)?.end ?? 0;
        if (record.offset < end) yield record;
      }
      if (signal.aborted) return;
      if (records.length > 0 || ends === undefined) heardMs = Date.now();
      // By position, not by record: a log may end with offsets that hold none.
      for (const [name, { topic, partition, end }] of open) {
        if (consumer.position(topic, partition) < end) continue;
        open.delete(name);
        consumer.pause([{ topic, partition }]);
      }
      if (open.size > 0 && Date.now() - heardMs > silenceMs) {
        throw new Fault(`nothing came of ${[...open.keys()].join(', ')} in time: ${consumer.trouble ?? 'no answer'}`);
      }
    }
  } finally {
    signal.removeEventListener('abort', stop);
    await consumer.close(0);
  }
}

/** The last stable offsets by `topic/partition`: where reading stops while a transaction is open. */
export function stableEnds(admin: Admin, places: readonly TopicPartition[]): Promise<ReadonlyMap<string, number>> {
  return endsOf(admin, places, 'latest', 'read_committed');
}

/** Throws Fault if a partition has no offset, because the output would silently lack its messages. */
export function requireOffsets(places: readonly TopicPartition[], offsets: ReadonlyMap<string, number>): void {
  const missing = places.map(({ topic, partition }) => `${topic}/${partition}`).filter((name) => !offsets.has(name));
  if (missing.length > 0) {
    throw new Fault(`cannot get the offsets of ${missing.join(', ')}; "trunkline doctor" checks the partition leaders`);
  }
}

/** The partitions of a topic that there is; or the one that was asked for. Throws Fault when it is not there. */
export async function placesOf(
  { topics }: Pick<Admin, 'topics'>,
  topic: string,
  partition?: number,
): Promise<readonly TopicPartition[]> {
  const outcome = (await topics.describe([topic])).get(topic);
  if (outcome === undefined || !outcome.ok) {
    if (outcome !== undefined && !outcome.error.is('UNKNOWN_TOPIC_OR_PARTITION')) throw outcome.error;
    throw new Fault(`there is no topic ${topic}; "trunkline topics list" shows those that are there`);
  }
  const { partitions } = outcome.value;
  const places = partitions.map((each) => ({ topic, partition: each.partition }));
  if (partition === undefined) return places;
  const one = places.filter((place) => place.partition === partition);
  if (one.length === 1) return one;
  throw new Fault(`${topic} has no partition ${partition}; it has 0 to ${places.length - 1}`);
}
