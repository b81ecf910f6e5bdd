import { ExponentialBackoff, ZERO_UUID, sleep } from '@trunkline/kernel';
import { OffsetFetch } from '@trunkline/kafka-protocol';
import { retryPolicy } from '../../backoff.js';
import type { Cluster } from '../../cluster/cluster.js';
import { KafkaError } from '../../error.js';
import type { GroupSettings } from '../group-options.js';
import { actionFor } from '../membership.js';
import type { CommitMembership, CommittedOffset } from '../offsets.js';
import { type TopicPartition, indexesByTopic, nameOfPartition } from '../../topic-partition.js';

/** The timeout of one OffsetFetch request. */
const REQUEST_TIMEOUT_MS = 30_000;
/** The first version that accepts several groups. */
const GROUPS_SINCE = 8;
const NAMES_UNTIL = 9;
/** The first version that can wait for open transactions (KIP-447). */
const STABLE_SINCE = 7;

type Found = Map<string, CommittedOffset>;

/** A fenced member joins again, and then loses its partitions or can read their offsets. */
export function isTransientLookupError(error: KafkaError): boolean {
  return error.retriable || error.is('STALE_MEMBER_EPOCH', 'UNKNOWN_MEMBER_ID');
}

/** Reads a group's committed offsets. Lookups in the same tick share a request. */
export class CommittedOffsets {
  #wanted = new Map<string, TopicPartition>();
  #round: Promise<Found> | undefined;
  #isClosed = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly settings: GroupSettings,
    /** The member identity to send, so that the broker can detect a stale member; undefined to send none. */
    private readonly membership: () => CommitMembership | undefined,
  ) {}

  /**
   * Returns the committed offsets in the given order, with undefined where there is none. Retries for
   * `commitTimeoutMs`, also while transactions are open with `read_committed`, and then rejects with the last error.
   */
  async committed(partitions: readonly TopicPartition[]): Promise<(CommittedOffset | undefined)[]> {
    if (partitions.length === 0) return [];
    for (const partition of partitions) this.#wanted.set(nameOfPartition(partition), partition);
    this.#round ??= Promise.resolve().then(() => {
      const wanted = [...this.#wanted.values()];
      this.#wanted = new Map();
      this.#round = undefined;
      return this.#fetchWithRetries(wanted);
    });
    const found = await this.#round;
    return partitions.map((partition) => found.get(nameOfPartition(partition)));
  }

  close(): void {
    this.#isClosed = true;
  }

  async #fetchWithRetries(wanted: readonly TopicPartition[]): Promise<Found> {
    const { commitTimeoutMs } = this.settings;
    const backoff = new ExponentialBackoff(retryPolicy(this.settings));
    const { clock } = this.cluster.ports;
    const untilMs = clock.monotonicMs() + commitTimeoutMs;
    for (;;) {
      const error = await this.#fetch(wanted).catch((reason: unknown) =>
        KafkaError.from(reason, 'DISCONNECTED', this.#about),
      );
      if (!(error instanceof KafkaError)) return error;
      if (actionFor(error) === 'findCoordinator') this.cluster.forgetCoordinator('group', this.settings.groupId);
      const delayMs = backoff.next();
      if (!isTransientLookupError(error) || this.#isClosed || clock.monotonicMs() + delayMs > untilMs) throw error;
      await sleep(this.cluster, delayMs);
    }
  }

  async #fetch(wanted: readonly TopicPartition[]): Promise<Found> {
    const { groupId, isolationLevel } = this.settings;
    const requireStable = isolationLevel === 'read_committed';
    const byTopic = indexesByTopic(wanted);
    const ids = this.#topicIds(byTopic.keys());
    const membership = this.membership();
    const { version, body } = await this.cluster.request(
      { kind: 'coordinator', type: 'group', key: groupId },
      OffsetFetch,
      (negotiated) => {
        const topics = [...byTopic].map(([name, partitionIndexes]) =>
          negotiated > NAMES_UNTIL
            ? { topicId: ids?.get(name) ?? ZERO_UUID, partitionIndexes }
            : { name, partitionIndexes },
        );
        if (negotiated < GROUPS_SINCE) {
          const named = [...byTopic].map(([name, partitionIndexes]) => ({ name, partitionIndexes }));
          return { groupId, topics: named, requireStable };
        }
        const { memberId = null, generation: memberEpoch = -1 } = membership ?? {};
        return { groups: [{ groupId, memberId, memberEpoch, topics }], requireStable };
      },
      {
        timeoutMs: REQUEST_TIMEOUT_MS,
        ...(ids === undefined && { versionMax: NAMES_UNTIL }),
        ...(requireStable && { versionMin: STABLE_SINCE }),
      },
    );
    const nameById = new Map([...(ids ?? [])].map(([name, id]) => [id, name]));
    const group = body.groups[0];
    KafkaError.check(group?.errorCode ?? body.errorCode, this.#about);
    const found: Found = new Map();
    for (const topic of group?.topics ?? body.topics.map((plain) => ({ ...plain, topicId: ZERO_UUID }))) {
      const name = version > NAMES_UNTIL ? (nameById.get(topic.topicId) ?? '') : topic.name;
      for (const { partitionIndex, errorCode, committedOffset, committedLeaderEpoch, metadata } of topic.partitions) {
        KafkaError.check(errorCode, `${this.#about} of ${name}/${partitionIndex}`);
        if (committedOffset < 0n) continue;
        const partition = { topic: name, partition: partitionIndex };
        found.set(nameOfPartition(partition), {
          ...partition,
          offset: Number(committedOffset),
          leaderEpoch: committedLeaderEpoch,
          metadata: metadata ?? '',
        });
      }
    }
    return found;
  }

  /** Returns undefined unless every topic ID is known, in which case the request uses names. */
  #topicIds(names: Iterable<string>): ReadonlyMap<string, typeof ZERO_UUID> | undefined {
    const ids = new Map<string, typeof ZERO_UUID>();
    for (const name of names) {
      const image = this.cluster.image.topics.get(name);
      if (image === undefined || image.topicId === ZERO_UUID) return undefined;
      ids.set(name, image.topicId);
    }
    return ids;
  }

  get #about(): string {
    return `group ${this.settings.groupId}: committed offsets`;
  }
}
