import { ApiError, type Clock } from '@trunkline/kernel';
import type { ElectLeaders as Election, ElectionOutcome, MetadataManager } from '@trunkline/broker-metadata';
import { ElectLeaders, type ElectLeadersRequest, type ResponseOf, errorCode } from '@trunkline/kafka-protocol';
import type { ActiveController } from '../../node/active-controller.js';
import { surveyReplicaLogs } from '../../node/replica-log-survey.js';
import type { Peers } from '../../peers/peers.js';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';
import { withTimeout } from '../../core/with-timeout.js';
import { CHANGED_MAX, requireAtMost } from './request-size.js';

interface Dependencies {
  readonly clock: Clock;
  readonly metadata: MetadataManager;
  readonly peers: Peers;
  readonly activeController: ActiveController;
}

type TopicResult = ResponseOf<typeof ElectLeaders>['replicaElectionResults'][number];

/** Earlier versions have only per-partition errors. */
const ERROR_SINCE = 1;
/** Indexed by Kafka's election type. */
const KINDS: readonly Election['type'][] = ['preferred', 'unclean'];

/**
 * ElectLeaders (43), v0 to v2: elects the preferred replica or, for a leaderless partition, the replica with the best
 * log (v1+; may lose records). A null list selects all partitions, and returns only those whose election succeeded or
 * failed.
 */
export const electLeaders = handler<typeof ElectLeaders, Dependencies>({
  api: ElectLeaders,
  handle: async ({ electionType, topicPartitions, timeoutMs }, { metadata, clock, peers, activeController }) => {
    const type = KINDS[electionType];
    if (type === undefined) throw new ApiError('INVALID_REQUEST', `Unknown election type ${electionType}`);
    requireAtMost(topicPartitions?.reduce((sum, { partitions }) => sum + partitions.length, 0) ?? 0, CHANGED_MAX);
    const partitions = topicPartitions ?? undefined;
    const survey = type === 'unclean' ? surveyReplicaLogs(metadata.image, peers) : Promise.resolve(undefined);
    const work = survey.then((logs) =>
      metadata.submit((controller) =>
        controller.electLeaders({ type, partitions, logs }, activeController.impairmentContext),
      ),
    );
    return {
      throttleTimeMs: 0,
      errorCode: 0,
      replicaElectionResults: grouped(await withTimeout(clock, timeoutMs, work)),
    };
  },
  failed: (request, error, { apiVersion }) => ({
    throttleTimeMs: 0,
    errorCode: apiVersion < ERROR_SINCE ? 0 : errorCode(error.code),
    replicaElectionResults: failedIn(request, error),
  }),
});

function grouped(outcomes: readonly ElectionOutcome[]): readonly TopicResult[] {
  return [...Map.groupBy(outcomes, ({ topic }) => topic)].map(([topic, ofTopic]) => ({
    topic,
    partitionResult: ofTopic.map(({ partitionIndex, error }) => ({
      partitionId: partitionIndex,
      ...adminError(error),
    })),
  }));
}

function failedIn({ topicPartitions }: ElectLeadersRequest, error: ApiError): readonly TopicResult[] {
  return (topicPartitions ?? []).map(({ topic, partitions }) => ({
    topic,
    partitionResult: partitions.map((partitionId) => ({ partitionId, ...adminError(error) })),
  }));
}
