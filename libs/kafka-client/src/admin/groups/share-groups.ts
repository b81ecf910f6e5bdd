import {
  AlterShareGroupOffsets,
  type Decoded,
  DeleteShareGroupOffsets,
  DescribeShareGroupOffsets,
} from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import type { TopicPartition } from '../../topic-partition.js';
import { type CallOptions, requireInteger } from '../admin-options.js';
import { type AdminScope, AdminCall } from '../core/admin-call.js';
import type { GroupOffsetsQuery } from './group-offsets.js';
import { GROUP, PARTITION, TOPIC, byTopic, lookup, toTopicPartition } from '../core/keys.js';
import { noValue, unlessNegative, toOptionalInteger } from '../core/numbers.js';
import { Outcomes, attempt } from '../core/outcome.js';
import { execute } from '../core/execute.js';
import { toCoordinators } from '../core/routes.js';

export interface ShareGroupOffset {
  /** Every record below this offset is complete. Undefined if the group has not consumed the partition. */
  readonly startOffset: number | undefined;
  readonly leaderEpoch: number | undefined;
  /** The number of records still to deliver. Undefined before Kafka 4.2. */
  readonly lag: number | undefined;
}

export type ShareGroupOffsets = Outcomes<TopicPartition, ShareGroupOffset>;

export interface ShareStartOffset extends TopicPartition {
  readonly startOffset: number;
}

interface ConversionOptions extends CallOptions {
  /** The share state is not deleted, so that it can still be read. */
  readonly keepState?: boolean;
}

/** Manages the start offsets of share groups (KIP-932). Requires Kafka 4.1. */
export class AdminShareGroups {
  readonly #scope: AdminScope;

  constructor(scope: AdminScope) {
    this.#scope = scope;
  }

  /** Returns the start offsets of share groups, by default for every partition that they have consumed. */
  async describeOffsets(
    queries: readonly GroupOffsetsQuery[],
    options: CallOptions = {},
  ): Promise<Outcomes<string, ShareGroupOffsets>> {
    const call = new AdminCall(this.#scope, options);
    const queryOf = new Map(queries.map((query) => [query.groupId, query]));
    return execute<string, ShareGroupOffsets>(call, {
      kind: GROUP,
      keys: queries.map(({ groupId }) => groupId),
      route: toCoordinators(call, 'group', (groupId) => groupId),
      request: async ({ target, keys }, tracker) => {
        const groups = keys.map((groupId) => {
          const { partitions } = queryOf.get(groupId)!;
          const topics = partitions === undefined ? null : byTopic(partitions).map(indexes);
          return { groupId, topics };
        });
        const { body } = await call.request(target, DescribeShareGroupOffsets, { groups });
        for (const group of body.groups) {
          tracker.complete(group.groupId, group.errorCode, group.errorMessage, () => offsetsIn(group));
        }
      },
    });
  }

  /** Sets the start offsets of a share group that has no members, creating the group if needed. */
  async alterOffsets(
    groupId: string,
    offsets: readonly ShareStartOffset[],
    options: CallOptions = {},
  ): Promise<Outcomes<TopicPartition, void>> {
    const call = new AdminCall(this.#scope, options);
    for (const { startOffset } of offsets) requireInteger(startOffset, 'startOffset', 0, Number.MAX_SAFE_INTEGER);
    const startOf = lookup(PARTITION, offsets, ({ startOffset }) => startOffset);
    return execute<TopicPartition, void>(call, {
      kind: PARTITION,
      keys: offsets.map(toTopicPartition),
      route: toCoordinators(call, 'group', () => groupId),
      request: async ({ target, keys }, tracker) => {
        const topics = byTopic(keys).map(({ topic, partitions }) => ({
          topicName: topic,
          partitions: partitions.map((key) => ({ partitionIndex: key.partition, startOffset: startOf(key) })),
        }));
        const { body } = await call.request(target, AlterShareGroupOffsets, { groupId, topics });
        const rejection = KafkaError.ofCode(body.errorCode, GROUP.text(groupId), body.errorMessage);
        if (rejection !== undefined) return keys.forEach((key) => tracker.reject(key, rejection));
        for (const { topicName, partitions } of body.responses) {
          for (const { partitionIndex, errorCode, errorMessage } of partitions) {
            tracker.complete({ topic: topicName, partition: partitionIndex }, errorCode, errorMessage, noValue);
          }
        }
      },
    });
  }

  /**
   * Turns a share group into a classic group with these commits. Only Trunkline's broker does this.
   * Rejects with NON_EMPTY_GROUP, or with GROUP_ID_NOT_FOUND if there is no such share group.
   *
   * @internal
   */
  async convertToClassic(
    groupId: string,
    offsets: readonly (ShareStartOffset & { readonly metadata?: string })[],
    { keepState = false, ...options }: ConversionOptions = {},
  ): Promise<void> {
    const call = new AdminCall(this.#scope, options);
    for (const { startOffset } of offsets) requireInteger(startOffset, 'startOffset', 0, Number.MAX_SAFE_INTEGER);
    const topics = byTopic(offsets).map(({ topic, partitions }) => ({
      topicName: topic,
      partitions: partitions.map(({ partition, startOffset, metadata = '' }) => ({
        partitionIndex: partition,
        startOffset,
        trunklineMetadata: metadata,
      })),
    }));
    const outcomes = await execute<string, void>(call, {
      kind: GROUP,
      keys: [groupId],
      route: toCoordinators(call, 'group', () => groupId),
      request: async ({ target }, tracker) => {
        const { body } = await call.request(target, AlterShareGroupOffsets, {
          groupId,
          topics,
          trunklineConvertTo: 'classic',
          trunklineKeepState: keepState,
        });
        tracker.complete(groupId, body.errorCode, body.errorMessage, noValue);
      },
    });
    outcomes.check();
  }

  /** Deletes the offsets of a share group that has no members, by topic. */
  async deleteOffsets(
    groupId: string,
    topics: readonly string[],
    options: CallOptions = {},
  ): Promise<Outcomes<string, void>> {
    const call = new AdminCall(this.#scope, options);
    return execute<string, void>(call, {
      kind: TOPIC,
      keys: topics,
      route: toCoordinators(call, 'group', () => groupId),
      request: async ({ target, keys }, tracker) => {
        const request = { groupId, topics: keys.map((topicName) => ({ topicName })) };
        const { body } = await call.request(target, DeleteShareGroupOffsets, request);
        const rejection = KafkaError.ofCode(body.errorCode, GROUP.text(groupId), body.errorMessage);
        if (rejection !== undefined) return keys.forEach((key) => tracker.reject(key, rejection));
        for (const { topicName, errorCode, errorMessage } of body.responses) {
          tracker.complete(topicName, errorCode, errorMessage, noValue);
        }
      },
    });
  }
}

type Group = Decoded<typeof DescribeShareGroupOffsets.response>['groups'][number];

function indexes({ topic, partitions }: { topic: string; partitions: readonly TopicPartition[] }): {
  topicName: string;
  partitions: number[];
} {
  return { topicName: topic, partitions: partitions.map(({ partition }) => partition) };
}

function offsetsIn({ topics }: Group): ShareGroupOffsets {
  return new Outcomes(
    PARTITION,
    topics.flatMap(({ topicName, partitions }) =>
      partitions.map((reported) => {
        const key = { topic: topicName, partition: reported.partitionIndex };
        const outcome = attempt(() => {
          KafkaError.check(reported.errorCode, PARTITION.text(key), reported.errorMessage);
          return {
            startOffset: toOptionalInteger(reported.startOffset, 'the start offset'),
            leaderEpoch: unlessNegative(reported.leaderEpoch),
            lag: toOptionalInteger(reported.lag, 'the lag'),
          };
        });
        return [key, outcome] as const;
      }),
    ),
  );
}
