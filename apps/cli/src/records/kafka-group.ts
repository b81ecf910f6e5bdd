import type { Admin, Consumer, TopicPartition } from '@trunkline/kafka-client';
import { asError } from '@trunkline/kernel';
import { CliError } from '../core/errors.js';
import { lagsOf } from '../core/lag.js';
import type { Session } from '../core/session.js';
import type { GroupRead } from './group-read.js';
import { topicPartitionsOf, requireOffsets, stableEnds } from './read.js';

const POLL_MS = 250;
const COMMIT_INTERVAL_MS = 1_000;
/** After a kill, the next run waits this long for the partitions. Kafka's minimum is 6 s. */
const SESSION_TIMEOUT_MS = 10_000;
const LEAVE_TIMEOUT_MS = 2_000;

/** The progress in one partition, from its assignment until its revocation. */
interface Progress extends TopicPartition {
  /** Every message before this offset has been printed. */
  offset: number;
  committed?: number;
}

/** Resolves with the number of messages printed. */
export async function consumeKafkaGroup(session: Session, read: GroupRead): Promise<number> {
  const { topic, group, limit, follow, stop } = read;
  const [client, admin] = await Promise.all([session.client(), session.admin()]);
  const topicPartitions = await topicPartitionsOf(admin, topic);
  const ends = await stableEnds(admin, topicPartitions);
  if (!follow) requireOffsets(topicPartitions, ends);
  const consumer = client.consumer({ reset: read.from, autoCommitIntervalMs: 0, isolationLevel: 'read_committed' });
  const member = new Member(consumer, session, read);
  session.shutdown.addCleanup(() => member.close());
  member.join();

  let printed = 0;
  let [activeMs, committedMs] = [Date.now(), Date.now()];
  while (!stop.aborted && printed < limit) {
    const records = await consumer.poll(POLL_MS);
    if (member.joinError !== undefined) throw member.joinError;
    // A rebalance may replace entries while the batch is printed, so they are compared by identity.
    const batch = new Map(
      [...member.assigned].map(([id, progress]) => [id, { progress, end: consumer.position(topic, id) }]),
    );
    let isComplete = true;
    for (const record of records) {
      const progress = batch.get(record.partition)?.progress;
      isComplete = !stop.aborted && printed < limit;
      if (!isComplete) break;
      if (progress === undefined || member.assigned.get(record.partition) !== progress) continue;
      await read.print(record);
      progress.offset = record.offset + 1;
      printed += 1;
    }
    // The position also passes transaction markers and compacted offsets, which have nothing to print.
    if (isComplete) for (const { progress, end } of batch.values()) progress.offset = end;
    if (Date.now() - committedMs >= COMMIT_INTERVAL_MS) {
      committedMs = Date.now();
      await member.commit();
    }
    if (records.length > 0) activeMs = Date.now();
    if (follow) continue;
    if (await isAtEnd(member, admin, read, ends)) break;
    if (Date.now() - activeMs > session.timeoutMs) {
      const problem = member.assigned.size === 0 ? 'the group assigned no partition to this member' : 'no response';
      throw new CliError(`timed out reading ${topic} in group ${group}: ${consumer.lastError ?? problem}`);
    }
  }
  await member.commit();
  return printed;
}

/** A member without partitions may still get some in the next rebalance, so it waits for the whole group. */
async function isAtEnd(
  { assigned, hasJoined }: Member,
  admin: Admin,
  { topic, group }: GroupRead,
  ends: ReadonlyMap<string, number>,
): Promise<boolean> {
  if (!hasJoined) return false;
  const endOf = (partition: number): number => ends.get(`${topic}/${partition}`) ?? 0;
  if (assigned.size > 0) return [...assigned.values()].every(({ partition, offset }) => offset >= endOf(partition));
  const lags = (await lagsOf(admin, [group])).get(group) ?? [];
  const committed = new Map(lags.map((lag) => [`${lag.topic}/${lag.partition}`, lag.committed]));
  return [...ends].every(([topicPartition, end]) => (committed.get(topicPartition) ?? 0) >= end);
}

/** Tracks the assigned partitions and commits their progress. */
class Member {
  readonly assigned = new Map<number, Progress>();
  hasJoined = false;
  joinError: Error | undefined;

  constructor(
    private readonly consumer: Consumer,
    private readonly session: Session,
    private readonly read: GroupRead,
  ) {}

  /** Does not wait, so that the caller's timeout and `--for` also apply to joining. */
  join(): void {
    const { topic, group } = this.read;
    const commitTimeoutMs = Math.max(1, Math.min(this.session.timeoutMs, 60_000));
    const options = { groupId: group, topics: [topic], sessionTimeoutMs: SESSION_TIMEOUT_MS, commitTimeoutMs };
    const remove = (partitions: readonly TopicPartition[]): readonly Progress[] => {
      const removed = partitions.flatMap(({ partition }) => this.assigned.get(partition) ?? []);
      for (const { partition } of removed) this.assigned.delete(partition);
      return removed;
    };
    this.consumer
      .subscribe(options, {
        onAssigned: (partitions) => {
          for (const { partition } of partitions) {
            this.assigned.set(partition, { topic, partition, offset: this.consumer.position(topic, partition) });
          }
        },
        onRevoked: (partitions) => this.#commitOrWarn(remove(partitions)),
        onLost: (partitions) => void remove(partitions),
      })
      .then(
        () => (this.hasJoined = true),
        (reason: unknown) => (this.joinError = asError(reason)),
      );
  }

  async commit(partitions: readonly Progress[] = [...this.assigned.values()]): Promise<void> {
    const changed = partitions.filter(({ offset, committed }) => offset !== committed);
    const offsets = changed.map(({ topic, partition, offset }) => ({ topic, partition, offset }));
    if (offsets.length === 0) return;
    try {
      await this.consumer.commit(offsets);
    } catch (cause) {
      const problem = `committing the offsets of group ${this.read.group} failed, so printed messages may be delivered again`;
      throw new CliError(`${problem}: ${asError(cause).message}`, { cause });
    }
    for (const [index, progress] of changed.entries()) progress.committed = offsets[index]!.offset;
  }

  async close(): Promise<void> {
    await this.#commitOrWarn([...this.assigned.values()]);
    this.assigned.clear();
    await this.consumer.close(LEAVE_TIMEOUT_MS);
  }

  async #commitOrWarn(partitions: readonly Progress[]): Promise<void> {
    await this.commit(partitions).catch((reason: unknown) => this.session.print.note(asError(reason).message));
  }
}
