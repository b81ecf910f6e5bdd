import { type FetchedRecord, type KafkaClient, type TopicPartition, readRecords } from '@trunkline/kafka-client';

const TIMEOUT_MS = 5_000;
/** The record at a position may be preceded by a few offsets without one, such as transaction markers. */
const LOOKAHEAD = 8;
const HEAD_FETCH_BYTES = 4_096;

/** The offsets of a partition from `position` up to `end`. */
interface Range extends TopicPartition {
  readonly position: number;
  readonly end: number;
}

/** Reads the first record in each of a topic's ranges, and returns the one with the earliest timestamp. */
export async function oldestRecord(client: KafkaClient, ranges: readonly Range[]): Promise<FetchedRecord | undefined> {
  const nameOf = ({ topic, partition }: Range): string => `${topic}/${partition}`;
  const read = (parts: readonly Range[], count: number): ReturnType<typeof readRecords> =>
    readRecords(client, parts, {
      startOffsets: new Map(parts.map((each) => [nameOf(each), each.position])),
      ends: new Map(parts.map((each) => [nameOf(each), Math.min(each.end, each.position + count)])),
      idleTimeoutMs: TIMEOUT_MS,
      signal: new AbortController().signal,
      partitionMaxBytes: HEAD_FETCH_BYTES,
    });
  const firsts = new Map<number, FetchedRecord>();
  for await (const record of read(ranges, LOOKAHEAD)) firsts.getOrInsert(record.partition, record);
  // Compaction, or many transactions that end together, can leave a longer gap.
  for (const each of ranges.filter(
    ({ partition, position, end }) => !firsts.has(partition) && position + LOOKAHEAD < end,
  )) {
    for await (const record of read([each], Infinity)) {
      firsts.set(each.partition, record);
      break;
    }
  }
  return [...firsts.values()].toSorted((left, right) => left.timestampMs - right.timestampMs)[0];
}
