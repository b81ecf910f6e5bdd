import { type AssignedPartition, GrowingPause, type PendingRetry, type Progress, within } from '@trunkline/bus';
import {
  type Cluster,
  type GroupMetadata,
  GroupMember,
  type GroupOffset,
  type LetGo,
  KafkaError,
  type TopicPartition,
  nameOfPartition,
} from '@trunkline/client';
import { type Timer, type Uuid, ZERO_UUID, asError } from '@trunkline/kernel';
import type { DeathWatch } from './death-watch.js';
import type { KafkaSettings } from './options.js';
import { progressOf, withProgress } from './progress-text.js';
import type { PartitionReader } from './reader.js';
import { StallDetector } from './stall-detector.js';
import { type StartPolicy, startOffsets } from './start-offsets.js';
import { isRecreated } from './topic-watch.js';
import type { TransactionalDeliveries, TransactionalMember } from './transactional.js';

/** What a membership needs to know. */
export interface MembershipOptions extends StartPolicy {
  readonly topics: readonly string[];
  /** How long a partition that is taken away waits for what runs. */
  readonly revokeDeadlineMs: number;
  /** They commit what is finished, not the member. */
  readonly transactions: TransactionalDeliveries | undefined;
  /** What stands beside the offsets. */
  readonly watch: DeathWatch | undefined;
}

/** How far a partition is. */
interface Place {
  readonly offset: number;
  readonly progress: Progress;
  /** The same as text: tells whether there is news. */
  readonly text: string;
}

/** Beside the handlers' deadline: to commit and to tell the coordinator. */
const REVOKE_MARGIN_MS = 5_000;
/** Partitions that are given away within this time make one rebalance. */
const TOGETHER_MS = 1_000;

/**
 * A member of a group that reads what it is given: begins where the group left off, commits what is finished, lets go
 * when it is told to. Commits never reject here: what fails is tried again, or is somebody else's by now.
 */
export class Membership implements TransactionalMember {
  /** Resolves when it reads for the first time. Rejects when the group does not take it. */
  readonly ready: Promise<void>;
  readonly #member: GroupMember;
  readonly #stalls: StallDetector;
  readonly #committed = new Map<string, Place>();
  /** By partition, the ID of the topic that its offsets belong to. */
  readonly #topicIds = new Map<string, Uuid>();
  /** What it is to read, and under which grant; a grant that has ended adds nothing any more. */
  readonly #granted = new Map<string, object>();
  #isReady: () => void = () => {};
  #isNotReady: (reason: Error) => void = () => {};
  #addTrouble: string | undefined;
  #commitTrouble: string | undefined;
  #failure: KafkaError | undefined;
  #commitTimer: Timer | undefined;
  #isClosing = false;
  #adding = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly settings: KafkaSettings,
    private readonly reader: PartitionReader,
    private readonly options: MembershipOptions,
  ) {
    this.ready = new Promise((resolve, reject) => {
      this.#isReady = resolve;
      this.#isNotReady = reject;
    });
    this.ready.catch(() => {}); // Whoever waits for it hears of it.
    const { sessionTimeoutMs, heartbeatMs, rebalanceTimeoutMs, metadataMaxAgeMs } = settings;
    this.#stalls = new StallDetector(cluster.ports.clock, sessionTimeoutMs);
    const group = {
      groupId: options.group,
      topics: options.topics,
      sessionTimeoutMs,
      heartbeatMs,
      rebalanceTimeoutMs,
      revokeTimeoutMs: options.revokeDeadlineMs + REVOKE_MARGIN_MS,
      patternRefreshMs: metadataMaxAgeMs,
      ...(options.transactions !== undefined && { isolationLevel: 'read_committed' as const }),
    };
    this.#member = new GroupMember(cluster, group, {
      onAssigned: (partitions) => this.#assigned(partitions),
      onRevoked: (partitions, letGo) => this.#revoked(partitions, letGo),
      onLost: (partitions) => this.#lost(partitions),
      // Others may have joined while it looked where to begin: then the next round settles it, though it adds nothing.
      onRound: () => this.#settle(),
      onFailed: (error) => this.#failed(error),
    });
    this.#member.ready.catch((reason: unknown) => this.#isNotReady(asError(reason)));
  }

  /** Why it is not a member in good standing; undefined when it is. */
  get trouble(): string | undefined {
    return this.#failure?.message ?? this.#member.trouble ?? this.#addTrouble ?? this.#commitTrouble;
  }

  get generation(): GroupMetadata {
    return this.#member.generation;
  }

  async committed(partition: TopicPartition): Promise<number | undefined> {
    const [found] = await this.#member.committed([partition]);
    return found?.offset;
  }

  metadataOf(partition: TopicPartition, retry: PendingRetry): string {
    return withProgress(this.options.watch?.words(partition) ?? '', retry.offset, { finished: [], retries: [retry] });
  }

  /** Commits the position of a partition, moved or not, for what stands beside it. Rejects when that fails. */
  async mark(partition: TopicPartition): Promise<void> {
    const assigned = this.reader.assignedOf(partition);
    if (assigned !== undefined) await this.#commitHeld([this.#offsetOf(partition, this.#placeOf(assigned))]);
  }

  /** There may be something to commit: it will be, within `commitMs`. */
  moved(): void {
    if (this.options.transactions !== undefined) return;
    if (this.#commitTimer !== undefined || this.#isClosing) return;
    this.#commitTimer = this.cluster.after(this.settings.commitMs, () => {
      this.#commitTimer = undefined;
      void this.#commitMoved();
    });
  }

  /** The reader went back to an earlier offset. The committed offset must follow, or the next owner would skip messages. */
  rewound(partition: TopicPartition, isOtherTopic: boolean): void {
    const name = nameOfPartition(partition);
    const assigned = this.reader.assignedOf(partition);
    if (assigned === undefined || !this.#committed.has(name)) return;
    if (isOtherTopic) {
      this.#topicIds.set(name, this.cluster.image.topics.get(partition.topic)?.topicId ?? ZERO_UUID);
      this.options.watch?.take(partition, assigned.position, '');
    }
    // No commit has this text, so the next one includes the partition.
    this.#committed.set(name, { ...this.#placeOf(assigned), text: 'rewound' });
    this.moved();
  }

  /** Commits once more, leaves the group and ends. Whoever calls this has stopped the reader and drained its work. */
  async close(deadlineMs: number): Promise<void> {
    this.#isClosing = true;
    this.#commitTimer?.cancel();
    this.#stalls.close();
    await this.#member.close(deadlineMs);
  }

  async #assigned(partitions: readonly TopicPartition[]): Promise<void> {
    const grant = {};
    for (const partition of partitions) this.#granted.set(nameOfPartition(partition), grant);
    const left = (): readonly TopicPartition[] =>
      partitions.filter(
        (partition) => this.#granted.get(nameOfPartition(partition)) === grant && !this.reader.has(partition),
      );
    const pause = new GrowingPause(this.cluster.ports.clock);
    this.#adding += 1;
    while (left().length > 0 && !this.#isClosing) {
      try {
        await this.#add(left(), left);
        this.#addTrouble = undefined;
      } catch (reason) {
        this.#addTrouble = asError(reason).message;
        for (const { topic, partition } of left()) this.cluster.doubt(topic, partition);
        await pause.pause();
      }
    }
    this.#adding -= 1;
    if (this.#adding === 0) this.#addTrouble = undefined;
    this.#settle();
  }

  #settle(): void {
    if (this.#adding === 0 && this.#member.state === 'stable') this.#isReady();
  }

  async #add(added: readonly TopicPartition[], left: () => readonly TopicPartition[]): Promise<void> {
    await this.options.transactions?.take(added); // Nothing of the one before is open then.
    const topicIds = added.map(({ topic }) => this.cluster.image.topics.get(topic)?.topicId ?? ZERO_UUID);
    const committed = await this.#member.committed(added);
    const uncommitted = added.filter((_, index) => committed[index] === undefined);
    const starts = await startOffsets(this.cluster, uncommitted, this.options);
    const wanted = new Set(left());
    const first: GroupOffset[] = [];
    added.forEach((partition, index) => {
      if (!wanted.has(partition)) return;
      const name = nameOfPartition(partition);
      const { offset = starts.get(name)!, metadata = '' } = committed[index] ?? {};
      const place = this.#placeOf({ position: offset, progress: progressOf(offset, metadata) });
      this.#committed.set(name, place);
      this.#topicIds.set(name, topicIds[index]!);
      const words = this.options.watch?.take(partition, offset, metadata);
      // From now on the group has read nothing but what is written later, whoever reads the partition then.
      const isLatest = committed[index] === undefined && this.options.from === 'latest';
      if (words !== undefined || isLatest) first.push(this.#offsetOf(partition, place, words ?? ''));
    });
    await this.#commit(first);
    for (const partition of left()) {
      if (!wanted.has(partition)) continue;
      if (this.#isObsolete(partition)) throw new Error(`topic ${partition.topic} was re-created during the assignment`);
      const { offset, progress } = this.#committed.get(nameOfPartition(partition))!;
      this.reader.add(partition, offset, progress);
    }
  }

  /** Whether the offsets held for a partition belong to a deleted topic, or the re-created topic lacks the partition. */
  #isObsolete(partition: TopicPartition): boolean {
    const topic = this.cluster.image.topics.get(partition.topic);
    const topicId = this.#topicIds.get(nameOfPartition(partition));
    if (topic === undefined || topicId === undefined) return false;
    return isRecreated(topicId, topic) || partition.partition >= topic.partitions.length;
  }

  /** Those that are through soon go together, and none waits for the long job of another. */
  async #revoked(partitions: readonly TopicPartition[], letGo: LetGo): Promise<void> {
    for (const partition of partitions) this.#granted.delete(nameOfPartition(partition));
    const done: TopicPartition[] = [];
    const release = async (partition: TopicPartition): Promise<void> => {
      await this.#release(partition);
      done.push(partition);
    };
    const all = Promise.all(partitions.map(release));
    while (!(await within(this.cluster.ports.clock, TOGETHER_MS, all))) letGo(done.splice(0));
    await all;
  }

  async #release(partition: TopicPartition): Promise<void> {
    const { transactions, watch } = this.options;
    watch?.leave([partition]);
    const assigned = await this.reader.release(partition, this.options.revokeDeadlineMs);
    if (assigned?.busy === true && this.#committed.has(nameOfPartition(partition)) && !this.#isClosing) {
      const cause = `handlers were still running after revokeDeadlineMs (${this.options.revokeDeadlineMs})`;
      this.#warnOfRedelivery([partition], cause);
    }
    const before = this.#committed.get(nameOfPartition(partition));
    this.#forget(partition);
    const words = watch?.left(partition);
    const isInDoubt = transactions?.isInDoubt(partition) === true;
    await transactions?.leave([partition]);
    if (transactions !== undefined && words === undefined) return; // They have committed all there is to say.
    const now = assigned === undefined ? before : this.#placeOf(assigned);
    const last = (now?.offset ?? -1) < (before?.offset ?? -1) ? before : now;
    if (this.#isObsolete(partition)) return;
    if (last === undefined || isInDoubt || (words === undefined && !isNews(last, before))) return;
    // Not known to be committed: another handles it again.
    await this.#commit([this.#offsetOf(partition, last, words ?? '')]).catch(() => {});
  }

  /** With transactions nothing is finished but what lies before the position. */
  #placeOf({ position, progress }: Pick<AssignedPartition, 'position' | 'progress'>): Place {
    return placeAt(position, this.options.transactions === undefined ? progress : { ...progress, finished: [] });
  }

  /** As it is committed. `words`: what stands beside it, beside its progress. */
  #offsetOf(partition: TopicPartition, place: Place, words = this.options.watch?.words(partition)): GroupOffset {
    const { topic, partition: index } = partition;
    const metadata = withProgress(words ?? '', place.offset, place.progress);
    const topicId = this.#topicIds.get(nameOfPartition(partition));
    return { topic, partition: index, offset: place.offset, metadata, topicId };
  }

  /** Whether messages of a partition are running, or are finished and not committed. */
  #hasWork(partition: TopicPartition): boolean {
    const assigned = this.reader.assignedOf(partition);
    if (assigned === undefined) return false;
    if (assigned.busy) return true;
    const before = this.#committed.get(nameOfPartition(partition));
    return this.options.transactions === undefined && isNews(this.#placeOf(assigned), before);
  }

  #warnOfRedelivery(partitions: readonly TopicPartition[], cause: string): void {
    const names = partitions.map(nameOfPartition).join(', ');
    const text = `${names} revoked: ${cause}; uncommitted messages will be redelivered`;
    this.cluster.ports.logger.warn(text, { group: this.options.group });
  }

  #reportLoss(partitions: readonly TopicPartition[]): void {
    const interrupted = partitions.filter((partition) => this.#hasWork(partition));
    const durationMs = this.#stalls.recentStallMs();
    const cause =
      durationMs === undefined ? 'the group session was lost' : `the event loop was blocked for ${durationMs} ms`;
    if (interrupted.length > 0 && !this.#isClosing) this.#warnOfRedelivery(interrupted, cause);
    if (durationMs === undefined) return;
    for (const partition of partitions) {
      this.options.watch?.stalled(partition, { durationMs, hadWork: interrupted.includes(partition) });
    }
  }

  #lost(partitions: readonly TopicPartition[]): void {
    this.#reportLoss(partitions);
    for (const partition of partitions) {
      this.#granted.delete(nameOfPartition(partition));
      this.#forget(partition);
    }
    this.options.watch?.leave(partitions);
    this.reader.revoke(partitions);
    for (const partition of partitions) this.options.watch?.left(partition);
    void this.options.transactions?.leave(partitions);
  }

  /** What could not be committed may have been its own; of another partition the next commit tells. */
  #forget(partition: TopicPartition): void {
    this.#committed.delete(nameOfPartition(partition));
    this.#commitTrouble = undefined;
  }

  #failed(error: KafkaError): void {
    this.#failure = error;
    this.#isNotReady(error);
  }

  async #commit(offsets: readonly GroupOffset[]): Promise<void> {
    try {
      await this.#member.commit(offsets);
    } catch (reason) {
      if (!(reason instanceof KafkaError) || !reason.is('OFFSET_METADATA_TOO_LARGE')) throw reason;
      // A broker that takes less than Kafka does: the offsets count.
      await this.#member.commit(offsets.map((offset) => ({ ...offset, metadata: '' })));
    }
  }

  /** Commits for partitions that are read on; `trouble` says why it fails. */
  async #commitHeld(offsets: readonly GroupOffset[]): Promise<void> {
    try {
      await this.#commit(offsets);
      this.#commitTrouble = undefined;
    } catch (reason) {
      // Fenced: it is somebody else's by now, and the membership says so itself.
      const isPassing = reason instanceof KafkaError && reason.is(...FENCED, 'INCONSISTENT_TOPIC_ID');
      if (!isPassing) this.#commitTrouble = asError(reason).message;
      throw reason;
    }
  }

  async #commitMoved(): Promise<void> {
    const moved: GroupOffset[] = [];
    const places = new Map<AssignedPartition, Place>();
    for (const [name, assigned] of this.reader.assigned()) {
      const before = this.#committed.get(name);
      if (before === undefined || assigned.position < before.offset) continue;
      const place = this.#placeOf(assigned);
      const partition = { topic: assigned.channel, partition: assigned.partition };
      if (!isNews(place, before) || this.#isObsolete(partition)) continue;
      moved.push(this.#offsetOf(partition, place));
      places.set(assigned, place);
    }
    if (moved.length === 0) return;
    try {
      await this.#commitHeld(moved);
      for (const [name, assigned] of this.reader.assigned()) {
        const place = places.get(assigned); // Missing for a partition that was rewound meanwhile.
        if (place === undefined) continue;
        if ((this.#committed.get(name)?.offset ?? Infinity) <= place.offset) this.#committed.set(name, place);
      }
    } catch {
      this.moved();
    }
  }
}

const FENCED = [
  'ILLEGAL_GENERATION',
  'UNKNOWN_MEMBER_ID',
  'FENCED_INSTANCE_ID',
  'REBALANCE_IN_PROGRESS',
  'STALE_MEMBER_EPOCH',
] as const;

function placeAt(offset: number, progress: Progress): Place {
  return { offset, progress, text: withProgress('', offset, progress) };
}

function isNews(place: Place, before: Place | undefined): boolean {
  return place.offset !== before?.offset || place.text !== before.text;
}
