import { type PartitionRange, deadLetterChannels, markedOffset, readHistory } from '@trunkline/bus/engine';
import { KafkaError, readRecords } from '@trunkline/kafka-client';
import { baseOf, hasRole, parseChannel } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { listOffsets } from '../core/lag.js';
import type { Session } from '../core/session.js';
import type { DeadLetterCount } from './format.js';

type Range = Pick<PartitionRange, 'start' | 'end'>;

const EMPTY: Range = { start: 0, end: 0 };

/** Counts the dead letters of every group that has any, or only those of `groups`. */
export async function countDeadLetters(
  session: Session,
  groups?: readonly string[],
): Promise<readonly DeadLetterCount[]> {
  const isWanted = (channel: string): boolean => groups?.includes(parseChannel(channel).base) ?? true;
  const ranges = await rangesOf(session, (channel) => hasRole(channel, 'dead', 'redriven') && isWanted(channel));
  const counts: DeadLetterCount[] = [];
  for (const [channel, range] of ranges) {
    if (!hasRole(channel, 'dead') || range.start === range.end) continue;
    const group = baseOf(channel, 'dead');
    const markers = deadLetterChannels(group).markers.channel;
    const stored = ranges.get(markers) ?? EMPTY;
    const redriven = stored.start < stored.end ? await countResolved(session, markers, stored, range) : 0;
    counts.push({ group, letters: range.end - range.start, redriven });
  }
  return counts;
}

/** The markers must be read, because they outlive their letters. */
async function countResolved(
  session: Session,
  channel: string,
  markers: Range,
  { start, end }: Range,
): Promise<number> {
  const resolved = new Set<number>();
  try {
    for await (const record of await read(session, channel, markers)) {
      const offset = markedOffset(record);
      if (offset !== undefined && offset >= start && offset < end) resolved.add(offset);
    }
  } catch (reason) {
    if (!(reason instanceof KafkaError)) throw reason;
    session.print.note(`cannot read ${channel}, so resolved dead letters count as open: ${reason.message}`);
  }
  return resolved.size;
}

async function read(
  session: Session,
  topic: string,
  { start, end }: Range,
): Promise<AsyncIterable<{ value: Uint8Array | null }>> {
  const { signal, timeoutMs } = session;
  const engine = await session.redis();
  if (engine !== undefined) return readHistory({ engine, clock: nodeClock }, topic, {}, signal);
  const bounds = { startOffsets: new Map([[`${topic}/0`, start]]), ends: new Map([[`${topic}/0`, end]]) };
  return readRecords(await session.client(), [{ topic, partition: 0 }], {
    ...bounds,
    idleTimeoutMs: timeoutMs,
    signal,
  });
}

/** The bus creates these channels with one partition. */
async function rangesOf(session: Session, isWanted: (channel: string) => boolean): Promise<ReadonlyMap<string, Range>> {
  const redis = await session.redis();
  if (redis !== undefined) {
    const found = (await redis.overview(isWanted)).map(async ({ channel }) => {
      const [range = EMPTY] = await redis.capabilities.admin.offsetRanges(channel);
      return [channel, range] as const;
    });
    return new Map(await Promise.all(found));
  }
  const admin = await session.admin();
  const names = (await admin.topics.list()).map(({ name }) => name).filter(isWanted);
  const partitions = names.map((topic) => ({ topic, partition: 0 }));
  const [starts, ends] = await Promise.all([
    listOffsets(admin, partitions, 'earliest'),
    listOffsets(admin, partitions),
  ]);
  return new Map(names.map((name) => [name, { start: starts.get(`${name}/0`) ?? 0, end: ends.get(`${name}/0`) ?? 0 }]));
}
