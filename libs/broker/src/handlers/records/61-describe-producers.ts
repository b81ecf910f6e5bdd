import { ApiError } from '@trunkline/kernel';
import { topicNameFault } from '@trunkline/broker-metadata';
import { DescribeProducers, type DescribeProducersResponse, errorCode } from '@trunkline/kafka-protocol';
import type { ReplicaManager } from '../../replica/replica-manager.js';
import { handler } from '../../server/handler.js';
import { partitionError } from '../../core/partition-error.js';
import { ResponseBudget } from '../response-budget.js';

interface Dependencies {
  readonly replicas: ReplicaManager;
}

/** The heap that one producer of the response takes while it is built. */
const PRODUCER_BYTES = 200;

type PartitionResult = DescribeProducersResponse['topics'][number]['partitions'][number];

/**
 * DescribeProducers (61), v0: returns the producers that a partition has state for, with their last sequence and the
 * start of any open transaction. Only the partition's leader serves it.
 */
export const describeProducers = handler<typeof DescribeProducers, Dependencies>({
  api: DescribeProducers,
  handle(request, { replicas }) {
    const budget = new ResponseBudget();
    const topics = request.topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((index) => describeOne(replicas, name, index, budget)),
    }));
    return { throttleTimeMs: 0, topics };
  },
  failed: (request, error) => ({
    throttleTimeMs: 0,
    topics: request.topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((index) => errorResult(index, error.code, error.message)),
    })),
  }),
});

function describeOne(
  replicas: ReplicaManager,
  topic: string,
  partitionIndex: number,
  budget: ResponseBudget,
): PartitionResult {
  try {
    const problem = topicNameFault(topic);
    if (problem !== undefined) throw new ApiError('INVALID_TOPIC_EXCEPTION', problem);
    const partition = replicas.mustFind(topic, partitionIndex);
    partition.mustLead();
    const producers = budget.take(
      partition,
      () => partition.log.activeProducers(),
      ({ length }) => length * PRODUCER_BYTES,
    );
    const activeProducers = producers.map(({ lastTimestampMs, ...producer }) => ({
      ...producer,
      lastTimestamp: lastTimestampMs,
    }));
    return { partitionIndex, errorCode: 0, activeProducers };
  } catch (reason) {
    const { code, message } = partitionError(reason);
    return errorResult(partitionIndex, code, message);
  }
}

function errorResult(partitionIndex: number, code: string, errorMessage: string): PartitionResult {
  return { partitionIndex, errorCode: errorCode(code), errorMessage, activeProducers: [] };
}
