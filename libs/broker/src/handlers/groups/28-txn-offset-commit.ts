import type { CommitAnswer, CommittedOffset } from '@trunkline/broker-coordinator';
import { OFFSETS_TOPIC, type MetadataManager } from '@trunkline/broker-metadata';
import {
  TxnOffsetCommit,
  type TxnOffsetCommitRequest,
  type TxnOffsetCommitResponse,
  errorCode,
} from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { fenceQueueReader } from '../../groups/workers-group.js';
import type { TransactionVerifier } from '../../replica/transactions/transaction-verifier.js';
import { handler } from '../../server/handler.js';
import { partitionError } from '../../core/partition-error.js';
import type { TransactionCoordinator } from '../../transactions/transaction-coordinator.js';
import { isVerificationEnabled } from '../records/produce-verification.js';
import { knownOffsets } from './known-offsets.js';
import { requireGroupId } from './group-request.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly groups: GroupCoordinator;
  readonly transactions: TransactionCoordinator;
  readonly transactionVerifier: TransactionVerifier;
}

/** Older clients do not retry COORDINATOR_LOAD_IN_PROGRESS (KAFKA-7296). */
const LOAD_IN_PROGRESS_SINCE = 2;
/** From this version on, clients know TRANSACTION_ABORTABLE. */
const ABORTABLE_SINCE = 4;
/** From this version on, the request adds the group's partition to the transaction (KIP-890). */
const IMPLICIT_ADD_SINCE = 5;

/**
 * TxnOffsetCommit (28), v0 to v5: stores a group's offsets as part of a transaction. They are pending until the
 * transaction's marker reaches the group's partition of `__consumer_offsets`.
 *
 * The transaction coordinator first confirms that this partition is in the producer's open transaction, or adds it
 * (v5+). The member, generation and instance id (v3+) are checked if the request has any of them. An unknown partition
 * gets UNKNOWN_TOPIC_OR_PARTITION, whatever happens to the others.
 */
export const txnOffsetCommit = handler<typeof TxnOffsetCommit, Dependencies>({
  api: TxnOffsetCommit,
  async handle(request, components, { apiVersion, connectionId }) {
    const { topics } = components.metadata.image;
    const offsets = request.topics.flatMap(({ name, partitions }) => knownOffsets(partitions, topics.byName(name)));
    let errorOfNext: () => number = () => 0;
    try {
      fenceQueueReader(request.groupId, components.metadata.image, () => offsets.map(({ topic }) => topic));
      if (offsets.length > 0) {
        const submit = (): Promise<CommitAnswer> => commit(request, offsets, components, apiVersion);
        const response = await (apiVersion < IMPLICIT_ADD_SINCE
          ? guarded(request, components, connectionId, submit)
          : submit());
        const errors = response.offsets.values();
        errorOfNext = () => errorCode(errors.next().value ?? response.error);
      }
    } catch (reason) {
      const code = errorCode(errorForVersion(partitionError(reason).code, apiVersion));
      errorOfNext = () => code;
    }
    return respond(request, (topic, partition) =>
      topics.byName(topic)?.partitions[partition] === undefined
        ? errorCode('UNKNOWN_TOPIC_OR_PARTITION')
        : errorOfNext(),
    );
  },
  failed: (request, { code }, { apiVersion }) => respond(request, () => errorCode(errorForVersion(code, apiVersion))),
});

/** A late commit of an earlier transaction would join the current one. */
function guarded(
  { producerId, producerEpoch, groupId }: TxnOffsetCommitRequest,
  { groups, transactions }: Dependencies,
  connectionId: number,
  submit: () => Promise<CommitAnswer>,
): Promise<CommitAnswer> {
  requireGroupId(groupId);
  const { name: scope, leaderEpoch: coordinatorEpoch } = groups.partitionOf(groupId);
  return transactions.fence.guard({ producerId, producerEpoch, connectionId, scope, coordinatorEpoch }, submit);
}

async function commit(
  request: TxnOffsetCommitRequest,
  offsets: readonly CommittedOffset[],
  components: Dependencies,
  apiVersion: number,
): Promise<CommitAnswer> {
  const { transactionalId, groupId, producerId, producerEpoch, generationId, memberId, groupInstanceId } = request;
  const { groups, transactionVerifier } = components;
  requireGroupId(groupId);
  const shard = groups.shardOf(groupId);
  const { transactions, index: partition } = groups.partitionOf(groupId);
  const producer = { producerId, producerEpoch };
  const verifyOnly = apiVersion < IMPLICIT_ADD_SINCE;
  const write = { transactionalId, ...producer, topic: OFFSETS_TOPIC, partition, verifyOnly };
  // No marker could end a write without a producer id or epoch, so the coordinator always gets to reject it.
  const isVerified = !verifyOnly || producerId < 0n || producerEpoch < 0 || isVerificationEnabled(components);
  const guard = isVerified ? await transactions.verify(transactionVerifier, write) : undefined;
  // An offset that is written after its transaction's marker would stay pending, and block the group's consumers.
  const beforeAppend = (): void => {
    if (isVerified) transactions.checkWrite(producerId, producerEpoch, guard);
  };
  const committing = {
    groupId,
    generation: generationId,
    memberId,
    instanceId: groupInstanceId,
    unknownGroup: 'ILLEGAL_GENERATION' as const,
    retentionMs: -1,
    offsets,
    transaction: { producer, beforeAppend },
  };
  return shard.submit((reply) => ({ kind: 'commit', request: committing, reply }));
}

/** Replaces an error that clients of this version would treat as fatal, or do not know. */
function errorForVersion(code: string, apiVersion: number): string {
  if (code === 'TRANSACTION_ABORTABLE') return apiVersion < ABORTABLE_SINCE ? 'INVALID_TXN_STATE' : code;
  const meansRetry =
    code === 'COORDINATOR_LOAD_IN_PROGRESS' ||
    code === 'NETWORK_EXCEPTION' ||
    (code === 'CONCURRENT_TRANSACTIONS' && apiVersion < IMPLICIT_ADD_SINCE);
  if (!meansRetry) return code;
  return apiVersion < LOAD_IN_PROGRESS_SINCE ? 'COORDINATOR_NOT_AVAILABLE' : 'COORDINATOR_LOAD_IN_PROGRESS';
}

function respond(
  { topics }: TxnOffsetCommitRequest,
  codeOf: (topic: string, partition: number) => number,
): TxnOffsetCommitResponse {
  return {
    throttleTimeMs: 0,
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: codeOf(name, partitionIndex) })),
    })),
  };
}
