import { AlterPartitionReassignments, ElectLeaders, ListPartitionReassignments } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import type { TopicPartition } from '../../topic-partition.js';
import type { CallOptions } from '../admin-options.js';
import type { AdminCall } from '../core/admin-call.js';
import { PARTITION, byTopic, lookup, toTopicPartition } from '../core/keys.js';
import { noValue } from '../core/numbers.js';
import { type Outcome, Outcomes, failed, succeeded } from '../core/outcome.js';
import { execute, executeOne } from '../core/execute.js';
import { toController } from '../core/routes.js';
import { enumTable } from '../core/enum-table.js';

const ELECTIONS = enumTable('the election type', { preferred: 0, unclean: 1 });
/** `preferred` elects the first replica. `unclean` elects any live replica and may lose records. */
export type ElectionType = (typeof ELECTIONS.all)[number];

/** The target replicas of a partition. null cancels a reassignment in progress. */
export interface Reassignment extends TopicPartition {
  readonly replicas: readonly number[] | null;
}

export interface ReassignOptions extends CallOptions {
  /** Whether the number of replicas may change. `false` requires Kafka 4.1. Default: true. */
  readonly allowReplicationFactorChange?: boolean;
}

/** A reassignment in progress. */
export interface OngoingReassignment {
  readonly replicas: readonly number[];
  readonly adding: readonly number[];
  readonly removing: readonly number[];
}

/** Elects leaders for the given partitions. For all partitions, those that need no election are omitted. */
export async function electLeaders(
  call: AdminCall,
  type: ElectionType,
  partitions: readonly TopicPartition[] | undefined,
): Promise<Outcomes<TopicPartition, void>> {
  if (partitions !== undefined && partitions.length === 0) return new Outcomes<TopicPartition, void>(PARTITION, []);
  const topicPartitions = partitions === undefined ? null : topicArray(partitions);
  return executeOne(call, 'the election', toController(call), async (target) => {
    const electionType = ELECTIONS.codeOf(type);
    const { body } = await call.request(
      target,
      ElectLeaders,
      (version) => ({ ...(version >= 1 && { electionType }), topicPartitions, timeoutMs: call.requestTimeoutMs }),
      { versionMin: type === 'preferred' ? 0 : 1 },
    );
    KafkaError.check(body.errorCode, 'the election');
    const reported = body.replicaElectionResults.flatMap(({ topic, partitionResult }) =>
      partitionResult.map(({ partitionId, errorCode, errorMessage }): readonly [TopicPartition, Outcome<void>] => {
        const key = { topic, partition: partitionId };
        const error = KafkaError.ofCode(errorCode, PARTITION.text(key), errorMessage);
        return [key, error === undefined ? succeeded(undefined) : failed(error)];
      }),
    );
    const outcomes = new Outcomes(PARTITION, reported);
    if (partitions === undefined) return outcomes;
    return new Outcomes(
      PARTITION,
      partitions.map((key) => [toTopicPartition(key), outcomes.get(key) ?? failed(omittedError(key))] as const),
    );
  });
}

export function alterReassignments(
  call: AdminCall,
  moves: readonly Reassignment[],
  options: ReassignOptions,
): Promise<Outcomes<TopicPartition, void>> {
  const { allowReplicationFactorChange = true } = options;
  const replicasOf = lookup(PARTITION, moves, ({ replicas }) => replicas);
  return execute<TopicPartition, void>(call, {
    kind: PARTITION,
    keys: moves.map(toTopicPartition),
    route: toController(call),
    request: async ({ target, keys }, tracker) => {
      const topics = byTopic(keys).map(({ topic, partitions }) => ({
        name: topic,
        partitions: partitions.map((key) => ({ partitionIndex: key.partition, replicas: replicasOf(key) })),
      }));
      const { body } = await call.request(
        target,
        AlterPartitionReassignments,
        { timeoutMs: call.requestTimeoutMs, allowReplicationFactorChange, topics },
        { versionMin: allowReplicationFactorChange ? 0 : 1 },
      );
      const rejection = KafkaError.ofCode(body.errorCode, 'the reassignments', body.errorMessage);
      if (rejection !== undefined) return keys.forEach((key) => tracker.reject(key, rejection));
      for (const { name, partitions } of body.responses) {
        for (const { partitionIndex, errorCode, errorMessage } of partitions) {
          tracker.complete({ topic: name, partition: partitionIndex }, errorCode, errorMessage, noValue);
        }
      }
    },
  });
}

/** Lists reassignments in progress. Other partitions are omitted. */
export function listReassignments(
  call: AdminCall,
  partitions: readonly TopicPartition[] | undefined,
): Promise<Outcomes<TopicPartition, OngoingReassignment>> {
  const topics =
    partitions === undefined
      ? null
      : topicArray(partitions).map(({ topic, partitions: indexes }) => ({ name: topic, partitionIndexes: indexes }));
  return executeOne(call, 'the reassignments', toController(call), async (target) => {
    const { body } = await call.request(target, ListPartitionReassignments, {
      timeoutMs: call.requestTimeoutMs,
      topics,
    });
    KafkaError.check(body.errorCode, 'the reassignments', body.errorMessage);
    return new Outcomes(
      PARTITION,
      body.topics.flatMap(({ name, partitions: moving }) =>
        moving.map(({ partitionIndex, replicas, addingReplicas, removingReplicas }) => {
          const value = { replicas, adding: addingReplicas, removing: removingReplicas };
          return [{ topic: name, partition: partitionIndex }, succeeded(value)] as const;
        }),
      ),
    );
  });
}

function topicArray(partitions: readonly TopicPartition[]): { topic: string; partitions: number[] }[] {
  return byTopic(partitions).map(({ topic, partitions: of }) => ({
    topic,
    partitions: of.map(({ partition }) => partition),
  }));
}

function omittedError(key: TopicPartition): KafkaError {
  return new KafkaError('PROTOCOL_VIOLATION', "the broker's response does not include this item", {
    about: PARTITION.text(key),
  });
}
