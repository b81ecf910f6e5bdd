import type { AnyHandler } from './custom-handlers.js';
import { produce } from './handlers/records/00-produce.js';
import { fetch } from './handlers/records/01-fetch.js';
import { listOffsets } from './handlers/records/02-list-offsets.js';
import { metadata } from './handlers/discovery/03-metadata.js';
import { offsetCommit } from './handlers/groups/08-offset-commit.js';
import { offsetFetch } from './handlers/groups/09-offset-fetch.js';
import { findCoordinator } from './handlers/groups/10-find-coordinator.js';
import { joinGroup } from './handlers/groups/11-join-group.js';
import { heartbeat } from './handlers/groups/12-heartbeat.js';
import { leaveGroup } from './handlers/groups/13-leave-group.js';
import { syncGroup } from './handlers/groups/14-sync-group.js';
import { describeGroups } from './handlers/groups/15-describe-groups.js';
import { listGroups } from './handlers/groups/16-list-groups.js';
import { withApiVersions } from './handlers/discovery/18-api-versions.js';
import { createTopics } from './handlers/admin/19-create-topics.js';
import { deleteTopics } from './handlers/admin/20-delete-topics.js';
import { deleteRecords } from './handlers/records/21-delete-records.js';
import { initProducerId } from './handlers/records/22-init-producer-id.js';
import { offsetForLeaderEpoch } from './handlers/records/23-offset-for-leader-epoch.js';
import { txnOffsetCommit } from './handlers/groups/28-txn-offset-commit.js';
import { writeTxnMarkers } from './handlers/records/27-write-txn-markers.js';
import { describeConfigs } from './handlers/admin/32-describe-configs.js';
import { alterConfigs } from './handlers/admin/33-alter-configs.js';
import { alterReplicaLogDirs } from './handlers/admin/34-alter-replica-log-dirs.js';
import { describeDisks } from './handlers/admin/30053-describe-disks.js';
import { describeLogDirs } from './handlers/admin/35-describe-log-dirs.js';
import { createPartitions } from './handlers/admin/37-create-partitions.js';
import { deleteGroups } from './handlers/groups/42-delete-groups.js';
import { electLeaders } from './handlers/admin/43-elect-leaders.js';
import { incrementalAlterConfigs } from './handlers/admin/44-incremental-alter-configs.js';
import { alterPartitionReassignments } from './handlers/admin/45-alter-partition-reassignments.js';
import { listPartitionReassignments } from './handlers/admin/46-list-partition-reassignments.js';
import { offsetDelete } from './handlers/groups/47-offset-delete.js';
import { vote } from './handlers/quorum/52-vote.js';
import { beginQuorumEpoch } from './handlers/quorum/53-begin-quorum-epoch.js';
import { endQuorumEpoch } from './handlers/quorum/54-end-quorum-epoch.js';
import { describeQuorum } from './handlers/quorum/55-describe-quorum.js';
import { alterPartition } from './handlers/controller/56-alter-partition.js';
import { updateFeatures } from './handlers/admin/57-update-features.js';
import { envelope } from './handlers/controller/58-envelope.js';
import { fetchSnapshot } from './handlers/quorum/59-fetch-snapshot.js';
import { describeCluster } from './handlers/discovery/60-describe-cluster.js';
import { describeProducers } from './handlers/records/61-describe-producers.js';
import { brokerRegistration } from './handlers/controller/62-broker-registration.js';
import { brokerHeartbeat } from './handlers/controller/63-broker-heartbeat.js';
import { unregisterBroker } from './handlers/controller/64-unregister-broker.js';
import { allocateProducerIds } from './handlers/controller/67-allocate-producer-ids.js';
import { consumerGroupHeartbeat } from './handlers/groups/68-consumer-group-heartbeat.js';
import { consumerGroupDescribe } from './handlers/groups/69-consumer-group-describe.js';
import { controllerRegistration } from './handlers/controller/70-controller-registration.js';
import { assignReplicasToDirs } from './handlers/controller/73-assign-replicas-to-dirs.js';
import { reportImpairments } from './handlers/controller/30050-report-impairments.js';
import { describeReplicaLogs } from './handlers/controller/30051-describe-replica-logs.js';
import { decommissionNode } from './handlers/controller/30052-decommission-node.js';
import { listConfigResources } from './handlers/admin/74-list-config-resources.js';
import { describeTopicPartitions } from './handlers/discovery/75-describe-topic-partitions.js';
import { addRaftVoter } from './handlers/quorum/80-add-raft-voter.js';
import { removeRaftVoter } from './handlers/quorum/81-remove-raft-voter.js';
import { updateRaftVoter } from './handlers/quorum/82-update-raft-voter.js';
import { rejectedOnSingleNode } from './handlers/quorum/single-node-voters.js';
import { withLoggerLevels } from './handlers/admin/broker-loggers.js';
import { addPartitionsToTxn } from './handlers/transactions/24-add-partitions-to-txn.js';
import { addOffsetsToTxn } from './handlers/transactions/25-add-offsets-to-txn.js';
import { endTxn } from './handlers/transactions/26-end-txn.js';
import { describeTransactions } from './handlers/transactions/65-describe-transactions.js';
import { listTransactions } from './handlers/transactions/66-list-transactions.js';
import { rememberingConnection } from './handlers/discovery/deleting-connections.js';
import { shareGroupHeartbeat } from './handlers/share/76-share-group-heartbeat.js';
import { shareGroupDescribe } from './handlers/share/77-share-group-describe.js';
import { shareFetch } from './handlers/share/78-share-fetch.js';
import { shareAcknowledge } from './handlers/share/79-share-acknowledge.js';
import { shareGroupStateHandlers } from './handlers/share/83-87-share-group-state.js';
import { describeShareGroupOffsets } from './handlers/share/90-describe-share-group-offsets.js';
import { alterShareGroupOffsets } from './handlers/share/91-alter-share-group-offsets.js';
import { deleteShareGroupOffsets } from './handlers/share/92-delete-share-group-offsets.js';
import { createAcls, deleteAcls, describeAcls } from './handlers/security/29-31-acls.js';
import { alterClientQuotas, describeClientQuotas } from './handlers/security/48-49-client-quotas.js';
import { requireRules } from './handlers/authorization/guarded-handlers.js';
import { readShareProgress } from './handlers/share/30003-read-share-progress.js';
import { withMutationQuota } from './quotas/mutation-quota.js';
import { saslAuthenticate, saslHandshake } from './handlers/security/17-36-sasl.js';
import { delegationTokenHandlers } from './handlers/security/38-41-delegation-tokens.js';
import {
  alterUserScramCredentials,
  describeUserScramCredentials,
} from './handlers/security/50-51-scram-credentials.js';
import { concurrencyPermits, ratePermit } from './handlers/limits/30010-30011-permits.js';
import { dedupeProduce } from './handlers/limits/30012-dedupe-produce.js';
import { jobExchange } from './handlers/jobs/30030-job-exchange.js';
import { queueMove } from './handlers/jobs/30032-queue-move.js';
import { backupCut, backupRead } from './handlers/backup/30040-30041-backup.js';
import { rejectingForeignNodes } from './recovery/foreign-nodes.js';
import { afterLogsOpen } from './handlers/after-logs-open.js';
import { openPush, pushControl } from './handlers/push/30020-30021-push.js';
import { acceptRelay, openRelay } from './handlers/relay/30060-30061-relay.js';
import { groupHeartbeat } from './handlers/groups/30070-group-heartbeat.js';
import { openCalls } from './handlers/calls/30080-open-calls.js';
import { forwarded } from './handlers/controller/forwarded.js';

/**
 * Every API that this broker serves. ApiVersions is derived from it, so the advertised and served APIs cannot differ.
 * Each needs a rule in `handlers/authorization/rules`, or this module fails to load.
 */
export const HANDLERS: readonly AnyHandler[] = withApiVersions(
  withEnvelope([
    produce,
    fetch,
    listOffsets,
    metadata,
    offsetCommit,
    offsetFetch,
    findCoordinator,
    joinGroup,
    heartbeat,
    leaveGroup,
    syncGroup,
    describeGroups,
    listGroups,
    consumerGroupHeartbeat,
    consumerGroupDescribe,
    forwarded(withMutationQuota(createTopics)),
    rememberingConnection(forwarded(withMutationQuota(deleteTopics))),
    deleteRecords,
    initProducerId,
    offsetForLeaderEpoch,
    addPartitionsToTxn,
    addOffsetsToTxn,
    endTxn,
    describeTransactions,
    listTransactions,
    writeTxnMarkers,
    txnOffsetCommit,
    describeAcls,
    forwarded(createAcls),
    forwarded(deleteAcls),
    describeClientQuotas,
    forwarded(alterClientQuotas),
    describeConfigs,
    forwarded(alterConfigs),
    alterReplicaLogDirs,
    describeLogDirs,
    forwarded(withMutationQuota(createPartitions)),
    deleteGroups,
    withLoggerLevels(forwarded(incrementalAlterConfigs)),
    offsetDelete,
    describeCluster,
    describeProducers,
    listConfigResources,
    describeTopicPartitions,
    alterPartition,
    brokerRegistration,
    brokerHeartbeat,
    controllerRegistration,
    forwarded(unregisterBroker),
    allocateProducerIds,
    forwarded(electLeaders),
    forwarded(alterPartitionReassignments),
    listPartitionReassignments,
    forwarded(updateFeatures),
    assignReplicasToDirs,
    vote,
    beginQuorumEpoch,
    endQuorumEpoch,
    forwarded(describeQuorum),
    fetchSnapshot,
    forwarded(rejectedOnSingleNode(addRaftVoter)),
    forwarded(rejectedOnSingleNode(removeRaftVoter)),
    updateRaftVoter,
    saslHandshake,
    saslAuthenticate,
    ...delegationTokenHandlers,
    describeUserScramCredentials,
    forwarded(alterUserScramCredentials),
    shareGroupHeartbeat,
    shareGroupDescribe,
    shareFetch,
    shareAcknowledge,
    ...shareGroupStateHandlers,
    describeShareGroupOffsets,
    alterShareGroupOffsets,
    deleteShareGroupOffsets,
    ratePermit,
    concurrencyPermits,
    dedupeProduce,
    readShareProgress,
    openPush,
    pushControl,
    jobExchange,
    backupCut,
    backupRead,
    queueMove,
    reportImpairments,
    describeReplicaLogs,
    forwarded(decommissionNode),
    describeDisks,
    openRelay,
    acceptRelay,
    groupHeartbeat,
    openCalls,
  ]),
);

function withEnvelope(handlers: readonly AnyHandler[]): readonly AnyHandler[] {
  return requireRules([...handlers.map(afterLogsOpen), envelope(handlers)].map(rejectingForeignNodes));
}
