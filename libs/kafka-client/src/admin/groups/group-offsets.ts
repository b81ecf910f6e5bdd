import { type Decoded, OffsetCommit, OffsetDelete, OffsetFetch } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import type { TopicPartition } from '../../topic-partition.js';
import { type CallOptions, requireInteger } from '../admin-options.js';
import type { AdminCall } from '../core/admin-call.js';
import { GROUP, PARTITION, byTopic, lookup, toTopicPartition } from '../core/keys.js';
import { noValue, unlessNegative, toSafeInteger } from '../core/numbers.js';
import { Outcomes, attempt } from '../core/outcome.js';
import { execute } from '../core/execute.js';
import { toCoordinators } from '../core/routes.js';

/** An offset to commit on behalf of a group. */
export interface NewGroupOffset extends TopicPartition {
  /** The offset of the next record to read. */
  readonly offset: number;
  /** The leader epoch of the last record read. Default: none. */
  readonly leaderEpoch?: number;
  /** An arbitrary string, by default up to 4,096 bytes [offset.metadata.max.bytes]. */
  readonly metadata?: string;
}

export interface CommittedGroupOffset {
  readonly offset: number;
  readonly leaderEpoch: number | undefined;
  readonly metadata: string;
}

export interface GroupOffsetsQuery {
  readonly groupId: string;
  /** Default: every partition that has a committed offset. */
  readonly partitions?: readonly TopicPartition[];
}

export interface ListGroupOffsetsOptions extends CallOptions {
  /**
   * Waits for offsets in open transactions, and fails with UNSTABLE_OFFSET_COMMIT at the deadline. Requires Kafka 2.5.
   * Default: false.
   */
  readonly requireStable?: boolean;
}

/** A requested partition without a committed offset has the value undefined. */
export type GroupOffsets = Outcomes<TopicPartition, CommittedGroupOffset | undefined>;

/** The last version that uses topic names. IDs would not work for the offsets of deleted topics. */
const LAST_NAMED_VERSION = 9;
/** The first version that accepts several groups. */
const BATCHED_VERSION = 8;
/** The first version that can request all partitions of a group. */
const ALL_PARTITIONS = 2;
const REQUIRE_STABLE = 7;

export function listGroupOffsets(
  call: AdminCall,
  queries: readonly GroupOffsetsQuery[],
  options: ListGroupOffsetsOptions,
): Promise<Outcomes<string, GroupOffsets>> {
  const requireStable = options.requireStable ?? false;
  const wantsAll = queries.some(({ partitions }) => partitions === undefined);
  const limits = {
    versionMax: LAST_NAMED_VERSION,
    versionMin: requireStable ? REQUIRE_STABLE : wantsAll ? ALL_PARTITIONS : 1,
  };
  const queryOf = lookup(GROUP_OF_QUERY, queries, (query) => query);
  const topicsOf = (groupId: string): RequestedTopics => requested(queryOf({ groupId }).partitions);
  return execute<string, GroupOffsets>(call, {
    kind: GROUP,
    keys: queries.map(({ groupId }) => groupId),
    retriedCodes: ['UNSTABLE_OFFSET_COMMIT'],
    route: toCoordinators(call, 'group', (groupId) => groupId),
    request: async ({ target, keys }, tracker) => {
      const stable = (version: number): object => (version >= REQUIRE_STABLE ? { requireStable } : {});
      const settle = (groupId: string, errorCode: number, topics: readonly FetchedTopic[]): void => {
        const unstable = errorCode === 0 ? unstableIn(topics, queryOf({ groupId }).partitions) : undefined;
        if (unstable !== undefined) tracker.reject(groupId, unstable);
        else tracker.complete(groupId, errorCode, null, () => offsetsIn(topics));
      };
      let remaining = [...keys];
      while (remaining.length > 0) {
        const groupIds = remaining;
        const [groupId] = groupIds as [string];
        const { version, body } = await call.request(
          target,
          OffsetFetch,
          (negotiated) =>
            negotiated >= BATCHED_VERSION
              ? { groups: groupIds.map((id) => ({ groupId: id, topics: topicsOf(id) })), requireStable }
              : { groupId, topics: topicsOf(groupId), ...stable(negotiated) },
          limits,
        );
        if (version < BATCHED_VERSION) settle(groupId, body.errorCode, body.topics);
        for (const group of body.groups) settle(group.groupId, group.errorCode, group.topics);
        remaining = version < BATCHED_VERSION ? groupIds.slice(1) : [];
      }
    },
  });
}

/** Commits offsets without being a member, which works only while the group is empty. */
export function alterGroupOffsets(
  call: AdminCall,
  groupId: string,
  offsets: readonly NewGroupOffset[],
): Promise<Outcomes<TopicPartition, void>> {
  const offsetOf = lookup(PARTITION, offsets, (given) => given);
  for (const { offset } of offsets) requireInteger(offset, 'the offset', 0, Number.MAX_SAFE_INTEGER);
  return execute<TopicPartition, void>(call, {
    kind: PARTITION,
    keys: offsets.map(toTopicPartition),
    route: toCoordinators(call, 'group', () => groupId),
    request: async ({ target, keys }, tracker) => {
      const topics = byTopic(keys).map(({ topic, partitions }) => ({
        name: topic,
        partitions: partitions.map((key) => ({
          partitionIndex: key.partition,
          committedOffset: offsetOf(key).offset,
          committedLeaderEpoch: offsetOf(key).leaderEpoch ?? -1,
          committedMetadata: offsetOf(key).metadata ?? '',
        })),
      }));
      const request = { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics };
      const { body } = await call.request(target, OffsetCommit, request, { versionMax: LAST_NAMED_VERSION });
      for (const { name, partitions } of body.topics) {
        for (const { partitionIndex, errorCode } of partitions) {
          tracker.complete(
            { topic: name, partition: partitionIndex },
            errorCode,
            null,
            noValue,
            COMMIT_ADVICE[errorCode],
          );
        }
      }
    },
  });
}

/** Deletes offsets. Fails with GROUP_SUBSCRIBED_TO_TOPIC while a member consumes the topic. */
export function deleteGroupOffsets(
  call: AdminCall,
  groupId: string,
  partitions: readonly TopicPartition[],
): Promise<Outcomes<TopicPartition, void>> {
  return execute<TopicPartition, void>(call, {
    kind: PARTITION,
    keys: partitions.map(toTopicPartition),
    route: toCoordinators(call, 'group', () => groupId),
    request: async ({ target, keys }, tracker) => {
      const topics = byTopic(keys).map(({ topic, partitions: of }) => ({
        name: topic,
        partitions: of.map(({ partition }) => ({ partitionIndex: partition })),
      }));
      const { body } = await call.request(target, OffsetDelete, { groupId, topics });
      const rejection = KafkaError.ofCode(body.errorCode, GROUP.text(groupId));
      if (rejection !== undefined) return keys.forEach((key) => tracker.reject(key, rejection));
      for (const { name, partitions: reported } of body.topics) {
        for (const { partitionIndex, errorCode } of reported) {
          tracker.complete({ topic: name, partition: partitionIndex }, errorCode, null, noValue);
        }
      }
    },
  });
}

const GROUP_NOT_EMPTY_ADVICE = "stop the group's members first, or commit as a member";
/** Advice by error code: UNKNOWN_MEMBER_ID and ILLEGAL_GENERATION. */
const COMMIT_ADVICE: Readonly<Record<number, string>> = { 25: GROUP_NOT_EMPTY_ADVICE, 22: GROUP_NOT_EMPTY_ADVICE };

const GROUP_OF_QUERY = {
  id: ({ groupId }: { readonly groupId: string }) => groupId,
  text: ({ groupId }: { readonly groupId: string }) => GROUP.text(groupId),
};

type RequestedTopics = { name: string; partitionIndexes: number[] }[] | null;

function requested(partitions: readonly TopicPartition[] | undefined): RequestedTopics {
  if (partitions === undefined) return null;
  return byTopic(partitions).map(({ topic, partitions: of }) => ({
    name: topic,
    partitionIndexes: of.map(({ partition }) => partition),
  }));
}

type FetchedTopic = Pick<Decoded<typeof OffsetFetch.response>['topics'][number], 'name' | 'partitions'>;

const UNSTABLE = 88;

/** Finds an offset that is pending in a transaction, which causes the whole group to be retried. */
function unstableIn(
  topics: readonly FetchedTopic[],
  partitions: readonly TopicPartition[] | undefined,
): KafkaError | undefined {
  if (partitions === undefined) return undefined;
  for (const { name, partitions: reported } of topics) {
    const found = reported.find(({ errorCode }) => errorCode === UNSTABLE);
    if (found !== undefined) {
      return KafkaError.ofCode(
        UNSTABLE,
        PARTITION.text({ topic: name, partition: found.partitionIndex }),
        'the offset is pending in an open transaction',
      );
    }
  }
  return undefined;
}

function offsetsIn(topics: readonly FetchedTopic[]): GroupOffsets {
  return new Outcomes(
    PARTITION,
    topics.flatMap(({ name, partitions }) =>
      partitions.map((reported) => {
        const key = { topic: name, partition: reported.partitionIndex };
        const outcome = attempt(() => {
          KafkaError.check(reported.errorCode, PARTITION.text(key));
          if (reported.committedOffset < 0n) return undefined;
          return {
            offset: toSafeInteger(reported.committedOffset, 'the committed offset'),
            leaderEpoch: unlessNegative(reported.committedLeaderEpoch),
            metadata: reported.metadata ?? '',
          };
        });
        return [key, outcome] as const;
      }),
    ),
  );
}
