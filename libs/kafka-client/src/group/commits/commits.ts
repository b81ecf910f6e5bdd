import { type Timer, type Uuid, ZERO_UUID } from '@trunkline/kernel';
import { OffsetCommit } from '@trunkline/kafka-protocol';
import type { Cluster } from '../../cluster/cluster.js';
import { KafkaError } from '../../error.js';
import { type CommitBatch, CommitQueue } from './commit-queue.js';
import type { GroupSettings } from '../group-options.js';
import { actionFor } from '../membership.js';
import type { CommitMembership, GroupOffset } from '../offsets.js';
import { type TopicPartition, nameOfPartition } from '../../topic-partition.js';

/** The timeout of one OffsetCommit request. */
const REQUEST_TIMEOUT_MS = 30_000;
/** The last version that uses topic names. */
const NAMES_UNTIL = 9;
/** The first version that supports static members. */
const STATIC_SINCE = 7;

/** Sends the requests of one member's {@link CommitQueue}. */
export class Commits {
  readonly #queue: CommitQueue;
  /** The last known ID of each topic. It outlives the topic's metadata, which is dropped when the topic is deleted. */
  readonly #lastIds = new Map<string, Uuid>();
  #timer: Timer | undefined;
  #isClosed = false;
  #leaving: { readonly partitions: readonly TopicPartition[]; readonly resolve: () => void }[] = [];

  constructor(
    private readonly cluster: Cluster,
    private readonly settings: GroupSettings,
    private readonly membership: () => CommitMembership,
    /** Called when a commit shows that the member was fenced in this generation. */
    private readonly fenced: (generation: number, error: KafkaError) => void,
  ) {
    this.#queue = new CommitQueue(settings);
  }

  /**
   * Resolves once these offsets, or later ones for the same partitions, are committed. Rejects with the first error.
   */
  commit(offsets: readonly GroupOffset[]): Promise<void> {
    if (offsets.length === 0) return Promise.resolve();
    if (this.#isClosed) return Promise.reject(this.#closedError());
    const wrong = offsets.find(({ offset }) => !Number.isSafeInteger(offset) || offset < 0);
    if (wrong !== undefined) {
      const detail = `cannot commit the invalid offset ${wrong.offset} for ${wrong.topic}/${wrong.partition}`;
      return Promise.reject(new KafkaError('MISUSE', detail, { advice: 'use a non-negative integer' }));
    }
    return new Promise((resolve, reject) => {
      const bound = offsets.map((offset) => ({ ...offset, topicId: offset.topicId ?? this.#lastId(offset.topic) }));
      this.#queue.add(bound, this.membership(), this.#nowMs(), (error) => {
        if (error === undefined) resolve();
        else reject(error);
      });
      this.pump();
    });
  }

  /** Sends whatever is due. Call it whenever the membership changes. */
  pump(): void {
    if (this.#queue.isEmpty && this.#leaving.length === 0) return this.#scheduleWake();
    const batch = this.#queue.next(this.membership(), this.#nowMs());
    if (batch !== undefined) void this.#send(batch);
    this.#leaving = this.#leaving.filter(({ partitions, resolve }) => {
      if (this.#queue.waitsFor(partitions)) return true;
      resolve();
      return false;
    });
    this.#scheduleWake();
  }

  /** Records that these partitions were assigned to the member. */
  assigned(partitions: readonly TopicPartition[]): void {
    for (const { topic } of partitions) {
      this.#lastIds.delete(topic);
      this.#lastId(topic);
    }
    this.#queue.assigned(partitions);
  }

  /** Rejects pending and future commits of these partitions until they are assigned again. */
  lost(partitions: readonly TopicPartition[]): void {
    this.#queue.lost(partitions);
    this.pump();
  }

  /**
   * Resolves once these partitions have no pending commits, regardless of others, or after `limitMs`. Never rejects.
   */
  async settled(partitions: readonly TopicPartition[], limitMs: number): Promise<void> {
    if (!this.#queue.waitsFor(partitions)) return;
    let timer: Timer | undefined;
    await new Promise<void>((resolve) => {
      this.#leaving.push({ partitions, resolve });
      timer = this.cluster.after(limitMs, resolve);
    });
    timer?.cancel();
  }

  /** Rejects pending commits. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#queue.close(this.#closedError());
    for (const { resolve } of this.#leaving.splice(0)) resolve();
  }

  async #send(batch: CommitBatch): Promise<void> {
    let errors: ReadonlyMap<string, KafkaError> | KafkaError;
    try {
      errors = await this.#commitToCurrentTopics(batch);
    } catch (reason) {
      errors = KafkaError.from(reason, 'DISCONNECTED', this.#about);
    }
    if (this.#isClosed) return;
    const membership = this.membership();
    const fenced =
      errors instanceof KafkaError
        ? this.#queue.failed(errors, membership, this.#nowMs())
        : this.#queue.onResponse(errors, membership, this.#nowMs());
    const all = errors instanceof KafkaError ? [errors] : [...errors.values()];
    if (all.some((error) => actionFor(error) === 'findCoordinator')) {
      this.cluster.forgetCoordinator('group', this.settings.groupId);
    }
    if (fenced !== undefined) this.fenced(batch.generation, fenced);
    this.pump();
  }

  #lastId(topic: string): Uuid | undefined {
    const topicId = this.cluster.image.topics.get(topic)?.topicId;
    if (topicId !== undefined) this.#lastIds.set(topic, topicId);
    return this.#lastIds.get(topic);
  }

  /** An offset of a deleted topic must not be committed to its successor: the group would skip that many records. */
  async #commitToCurrentTopics(batch: CommitBatch): Promise<ReadonlyMap<string, KafkaError>> {
    const isUnknown = (offset: GroupOffset): boolean => isBound(offset) && !this.cluster.image.topics.has(offset.topic);
    const unknown = batch.offsets.filter(isUnknown).map(({ topic }) => topic);
    if (unknown.length > 0) await this.cluster.refresh(unknown);
    const errors = new Map<string, KafkaError>();
    const offsets = batch.offsets.filter((offset) => {
      const error = this.#topicError(offset);
      if (error !== undefined) errors.set(nameOfPartition(offset), error);
      return error === undefined;
    });
    if (offsets.length === 0) return errors;
    for (const [name, error] of await this.#sendCommit({ ...batch, offsets })) errors.set(name, error);
    const rejected = offsets.filter((offset) => {
      return errors.get(nameOfPartition(offset))?.is('UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_ID') === true;
    });
    // The retry must know whether the topic is still the same.
    if (rejected.length > 0) await this.cluster.refresh(rejected.map(({ topic }) => topic));
    return errors;
  }

  #topicError(offset: GroupOffset): KafkaError | undefined {
    if (!isBound(offset)) return undefined;
    const topicId = this.cluster.image.topics.get(offset.topic)?.topicId;
    if (topicId === offset.topicId || topicId === ZERO_UUID) return undefined;
    const about = `${this.#about} of ${nameOfPartition(offset)}`;
    if (topicId === undefined)
      return new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', 'the topic does not exist', { about });
    const detail = `the topic was deleted and re-created, and offset ${offset.offset} belongs to the deleted one`;
    return new KafkaError('INCONSISTENT_TOPIC_ID', detail, { about });
  }

  async #sendCommit({
    memberId,
    generation,
    instanceId,
    offsets,
  }: CommitBatch): Promise<ReadonlyMap<string, KafkaError>> {
    const ids = await this.#topicIds(offsets);
    const { groupId } = this.settings;
    const topics = groupedByTopic(offsets);
    const { version, body } = await this.cluster.request(
      { kind: 'coordinator', type: 'group', key: groupId },
      OffsetCommit,
      (negotiated) => ({
        groupId,
        generationIdOrMemberEpoch: generation,
        memberId,
        ...(instanceId !== null && { groupInstanceId: instanceId }),
        topics: [...topics].map(([name, partitions]) =>
          negotiated > NAMES_UNTIL ? { topicId: ids?.get(name) ?? ZERO_UUID, partitions } : { name, partitions },
        ),
      }),
      {
        timeoutMs: REQUEST_TIMEOUT_MS,
        ...(ids === undefined && { versionMax: NAMES_UNTIL }),
        ...(instanceId !== null && { versionMin: STATIC_SINCE }),
      },
    );
    const nameById = new Map([...(ids ?? [])].map(([name, id]) => [id, name]));
    const errors = new Map<string, KafkaError>();
    for (const topic of body.topics) {
      const name = version > NAMES_UNTIL ? (nameById.get(topic.topicId) ?? '') : topic.name;
      for (const { partitionIndex, errorCode } of topic.partitions) {
        const error = KafkaError.ofCode(errorCode, `${this.#about} of ${name}/${partitionIndex}`);
        if (error !== undefined) errors.set(`${name}/${partitionIndex}`, error);
      }
    }
    return errors;
  }

  /** Returns undefined unless every topic ID is known, in which case the request uses names. */
  async #topicIds(offsets: readonly GroupOffset[]): Promise<ReadonlyMap<string, typeof ZERO_UUID> | undefined> {
    const ids = new Map<string, typeof ZERO_UUID>();
    for (const { topic } of offsets) {
      if (ids.has(topic)) continue;
      const image = this.cluster.image.topics.get(topic);
      if (image === undefined || image.topicId === ZERO_UUID) return undefined;
      ids.set(topic, image.topicId);
    }
    return ids;
  }

  #scheduleWake(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    const { wakeAtMs } = this.#queue;
    if (this.#isClosed || wakeAtMs === Infinity) return;
    this.#timer = this.cluster.after(Math.max(1, wakeAtMs - this.#nowMs()), () => this.pump());
  }

  #closedError(): KafkaError {
    return new KafkaError('CLOSED', 'the member has left its group', { about: this.#about });
  }

  get #about(): string {
    return `group ${this.settings.groupId}: commit`;
  }

  #nowMs(): number {
    return this.cluster.ports.clock.monotonicMs();
  }
}

function isBound({ topicId }: GroupOffset): boolean {
  return topicId !== undefined && topicId !== ZERO_UUID;
}

interface WirePartition {
  readonly partitionIndex: number;
  readonly committedOffset: number;
  readonly committedLeaderEpoch: number;
  readonly committedMetadata: string;
}

function groupedByTopic(offsets: readonly GroupOffset[]): ReadonlyMap<string, readonly WirePartition[]> {
  const topics = new Map<string, WirePartition[]>();
  for (const { topic, partition, offset, leaderEpoch = -1, metadata = '' } of offsets) {
    const wire: WirePartition = {
      partitionIndex: partition,
      committedOffset: offset,
      committedLeaderEpoch: leaderEpoch,
      committedMetadata: metadata,
    };
    topics.getOrInsert(topic, []).push(wire);
  }
  return topics;
}
