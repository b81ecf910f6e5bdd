import { ZERO_UUID } from '@trunkline/kernel';
import * as apis from '@trunkline/kafka-protocol';
import { batchOf } from '../data-fixture.js';
import type { FieldValues, Right } from './fixture.js';

/** A request, and the rights that it needs according to Apache Kafka. */
export interface Case {
  readonly api: apis.AnyApi;
  /** In the order in which they are checked. Any one right of a list is enough; the first names the error. */
  readonly needs: readonly (Right | readonly Right[])[];
  readonly label?: string;
  readonly values?: FieldValues;
  readonly versions?: readonly [first: number, last: number];
  /** The error, if it is not that of the missing right's resource type. */
  readonly error?: string;
  /** Apache Kafka serves it only on its controller listener. */
  readonly controller?: true;
}

const on = (api: apis.AnyApi, needs: Case['needs'], more: Omit<Case, 'api' | 'needs'> = {}): Case => ({
  api,
  needs,
  ...more,
});
/** The fixture generates no tagged fields. */
const TAGGED_JOB_CALLS = {
  changeFinished: { attemptId: ZERO_UUID, id: 'a', kind: 0 },
  listStates: { order: 0, states: [], kind: null, limit: 1, afterId: null, afterOffset: -1 },
  retryEach: { attemptId: ZERO_UUID, jobs: [] },
  eraseJobs: { attemptId: ZERO_UUID, tenant: 'a' },
  skipBacklog: { endOffset: -1 },
  disownDrained: { endOffset: -1 },
  countScope: { kind: null },
  purgeStates: { attemptId: ZERO_UUID, states: [0] },
  cleanScope: { attemptId: ZERO_UUID, state: 4, olderThanMs: 0, kind: null },
};
const jobCall = (name: apis.JobOperationName | undefined, needs: Case['needs'], label = `${name}`, values = {}) => {
  const others = apis.JOB_OPERATION_NAMES.filter((other) => other !== name).map((other) => [other, null]);
  return on(apis.JobExchange, needs, {
    label,
    values: { ...TAGGED_JOB_CALLS, ...Object.fromEntries(others), cancels: [], ...values },
  });
};
const MISSING = { name: 'm-missing', 'topicNames[]': 'm-missing', topicId: ZERO_UUID };
const NODE: Case['needs'] = ['Cluster:ClusterAction'];
const CONFIGS = [
  ['topic', 'Topic', { resourceType: 2, resourceName: 'm-topic' }],
  ['group', 'Group', { resourceType: 32, resourceName: 'm-group' }],
  ['broker', 'Cluster', { resourceType: 4, resourceName: '' }],
] as const;
const ACL = { resourceType: 2, resourceTypeFilter: 2, operation: 3, permissionType: 3, principal: 'User:x' };
const QUOTA = { entityType: 'user', key: 'producer_byte_rate', value: 1, validateOnly: true };
const TRANSACTIONAL = batchOf(['x'], { producerId: 7n, producerEpoch: 0, baseSequence: 0, isTransactional: true });
const METADATA_LOG = { topicName: '__cluster_metadata', name: '__cluster_metadata' };
const SHARE_SESSION = { shareSessionEpoch: 0, acknowledgementBatches: [], maxRecords: 1, batchSize: 1 };

/** At least one case for every API that the broker serves. */
export const CASES: readonly Case[] = [
  on(apis.Produce, ['Topic:Write'], { values: { transactionalId: null } }),
  on(apis.Produce, ['TransactionalId:Write', 'Topic:Write'], {
    label: 'in a transaction',
    values: { records: TRANSACTIONAL },
  }),
  on(apis.Fetch, ['Topic:Read']),
  on(apis.Fetch, NODE, {
    label: 'as a replica',
    values: { replicaId: 99, replicaState: { replicaId: 99, replicaEpoch: 1 } },
    error: 'TOPIC_AUTHORIZATION_FAILED',
  }),
  on(apis.Fetch, NODE, {
    label: 'of the metadata log',
    values: { topicId: 'AAAAAAAAAAAAAAAAAAAAAQ', clusterId: 'x' },
    versions: [13, 18],
    controller: true,
  }),
  on(apis.ListOffsets, ['Topic:Describe'], { values: { replicaId: -1, timestamp: -1 } }),
  on(apis.Metadata, ['Topic:Describe'], { values: { topicId: ZERO_UUID } }),
  on(apis.Metadata, ['Topic:Describe'], { label: 'by id', values: { name: null }, versions: [12, 13] }),
  on(apis.Metadata, ['Topic:Describe'], { label: 'of a missing topic', values: MISSING }),
  on(apis.DescribeTopicPartitions, ['Topic:Describe'], { values: { cursor: null } }),
  on(apis.DescribeCluster, []),
  on(apis.DescribeCluster, ['Cluster:Alter'], {
    label: 'controllers',
    values: { endpointType: 2 },
    versions: [1, 2],
    controller: true,
  }),
  on(apis.OffsetForLeaderEpoch, [['Topic:Describe', 'Cluster:ClusterAction']]),
  on(apis.DeleteRecords, ['Topic:Delete']),
  on(apis.DescribeProducers, ['Topic:Read']),

  on(apis.FindCoordinator, ['Group:Describe'], { values: { key: 'm-group', 'coordinatorKeys[]': 'm-group' } }),
  on(apis.FindCoordinator, ['TransactionalId:Describe'], {
    label: 'of a transaction',
    values: { keyType: 1, key: 'm-txn', 'coordinatorKeys[]': 'm-txn' },
    versions: [1, 6],
  }),
  on(apis.FindCoordinator, NODE, { label: 'of share state', values: { keyType: 2 }, versions: [6, 6] }),
  ...[apis.JoinGroup, apis.SyncGroup, apis.Heartbeat, apis.GroupHeartbeat, apis.LeaveGroup].map((api) =>
    on(api, ['Group:Read'], { values: { protocolType: 'x', protocolName: 'x' } }),
  ),
  on(apis.OffsetCommit, ['Group:Read', 'Topic:Read']),
  on(apis.OffsetFetch, ['Group:Describe', 'Topic:Describe']),
  on(apis.OffsetDelete, ['Group:Delete', 'Topic:Read']),
  on(apis.DescribeGroups, ['Group:Describe'], { values: { groups: ['m-group'] } }),
  on(apis.ConsumerGroupDescribe, ['Group:Describe']),
  on(apis.ListGroups, []),
  on(apis.DeleteGroups, ['Group:Delete'], { values: { 'groupsNames[]': 'm-missing' } }),
  on(apis.ConsumerGroupHeartbeat, ['Group:Read', 'Topic:Describe'], { values: { memberEpoch: 5 } }),

  on(apis.ShareGroupHeartbeat, ['Group:Read', 'Topic:Describe'], { values: { memberEpoch: 5, groupId: 'm-share' } }),
  on(apis.ShareGroupDescribe, ['Group:Describe']),
  on(apis.ShareFetch, ['Group:Read', 'Topic:Read'], { values: { ...SHARE_SESSION, groupId: 'm-share' } }),
  on(apis.ShareAcknowledge, ['Group:Read'], { values: { shareSessionEpoch: 5, groupId: 'm-share', memberId: 'none' } }),
  on(apis.DescribeShareGroupOffsets, ['Group:Describe', 'Topic:Describe'], { values: { groupId: 'm-idle' } }),
  on(apis.AlterShareGroupOffsets, ['Group:Read', 'Topic:Read'], { values: { groupId: 'm-idle' } }),
  on(apis.DeleteShareGroupOffsets, ['Group:Delete', 'Topic:Read'], { values: { groupId: 'm-idle' } }),
  on(apis.ReadShareProgress, ['Group:Read', 'Topic:Read'], { values: { groupId: 'm-progress' } }),
  on(apis.RatePermit, ['Group:Read']),
  on(apis.ConcurrencyPermits, ['Group:Read']),
  on(apis.DedupeProduce, ['Topic:Write']),
  ...(
    [
      'join',
      'claim',
      'settle',
      'renew',
      'progress',
      'mark',
      'adopt',
      'checkpoint',
      'emit',
      'cleanScope',
      'purgeStates',
      'changeTenant',
      'tenantDefaults',
      'disown',
      'skipBacklog',
      'release',
    ] as const
  ).map((name) => jobCall(name, ['Group:Read', 'Topic:Read'])),
  ...(['hold', 'take', 'disownDrained'] as const).map((name) =>
    jobCall(name, ['Group:Read', 'Topic:Read', 'Topic:Write']),
  ),
  jobCall('change', ['Topic:Write']),
  jobCall('changeFinished', ['Topic:Write']),
  jobCall('retryEach', ['Topic:Write']),
  jobCall('eraseJobs', ['Topic:Write']),
  jobCall('cancelSet', ['Topic:Write']),
  jobCall('read', ['Topic:Read']),
  jobCall('lookup', ['Topic:Read'], 'lookup with its record', { withRecord: true }),
  jobCall('listStates', ['Topic:Read'], 'listStates with records', {
    listStates: { ...TAGGED_JOB_CALLS.listStates, withRecords: true },
  }),
  jobCall('lookup', [['Topic:Read', 'Topic:Write']]),
  ...(['listStates', 'countScope', 'watchJob', 'updates', 'admissions', 'tenants', 'sets'] as const).map((name) =>
    jobCall(name, [['Topic:Read', 'Topic:Write']]),
  ),
  jobCall('stats', ['Topic:Describe'], 'stats', { keys: [] }),
  jobCall('stats', ['Topic:Read'], 'stats with keys', { keys: [Uint8Array.of(1)] }),
  jobCall(undefined, ['Topic:Describe'], 'without an operation'),
  jobCall('watchQueue', ['Topic:Describe']),
  jobCall('stage', ['Topic:Describe']),
  on(apis.OpenCalls, []),
  on(apis.QueueMove, NODE),
  on(apis.ReportImpairments, NODE),
  on(apis.DescribeReplicaLogs, NODE),
  on(apis.DecommissionNode, ['Cluster:Describe'], { label: 'describe', values: { step: 0 } }),
  on(apis.DecommissionNode, ['Cluster:Alter'], { label: 'cancel', values: { step: 2 } }),
  on(apis.DescribeDisks, ['Cluster:Describe']),
  on(apis.OpenRelay, []),
  on(apis.AcceptRelay, NODE),
  on(apis.BackupCut, NODE),
  on(apis.BackupRead, NODE),

  on(apis.InitProducerId, [['Cluster:IdempotentWrite', 'Topic:Write']], { values: { transactionalId: null } }),
  on(apis.InitProducerId, ['TransactionalId:Write'], { label: 'transactional' }),
  on(apis.AddPartitionsToTxn, ['TransactionalId:Write', 'Topic:Write'], { versions: [0, 3] }),
  on(apis.AddPartitionsToTxn, NODE, { label: 'from a broker', versions: [4, 5] }),
  on(apis.AddOffsetsToTxn, ['TransactionalId:Write', 'Group:Read']),
  on(apis.EndTxn, ['TransactionalId:Write']),
  on(apis.TxnOffsetCommit, ['TransactionalId:Write', 'Group:Read', 'Topic:Read']),
  on(apis.WriteTxnMarkers, [['Cluster:ClusterAction', 'Cluster:Alter']], { values: MISSING }),
  on(apis.DescribeTransactions, ['TransactionalId:Describe']),
  on(apis.ListTransactions, []),

  on(apis.CreateTopics, [['Topic:Create', 'Cluster:Create']]),
  on(apis.DeleteTopics, [['Topic:Describe', 'Cluster:Delete']], { label: 'of a missing topic', values: MISSING }),
  on(apis.CreatePartitions, ['Topic:Alter']),
  ...CONFIGS.flatMap(([label, type, resource]) => {
    const values = { ...resource, configs: [], validateOnly: true };
    return [
      on(apis.DescribeConfigs, [`${type}:DescribeConfigs`], { label, values }),
      on(apis.AlterConfigs, [`${type}:AlterConfigs`], { label, values }),
      on(apis.IncrementalAlterConfigs, [`${type}:AlterConfigs`], { label, values }),
    ];
  }),
  on(apis.IncrementalAlterConfigs, ['Cluster:AlterConfigs'], {
    label: 'logger',
    values: { resourceType: 8, resourceName: '1', configs: [], validateOnly: true },
  }),
  on(apis.ListConfigResources, ['Cluster:DescribeConfigs'], { values: { 'resourceTypes[]': 16 } }),
  on(apis.DescribeClientQuotas, ['Cluster:DescribeConfigs'], { values: QUOTA }),
  on(apis.AlterClientQuotas, ['Cluster:AlterConfigs'], { values: QUOTA }),
  on(apis.DescribeAcls, ['Cluster:Describe'], { values: ACL }),
  on(apis.CreateAcls, ['Cluster:Alter'], { values: ACL }),
  on(apis.DeleteAcls, ['Cluster:Alter'], { values: ACL }),
  on(apis.DescribeUserScramCredentials, ['Cluster:Describe']),
  on(apis.AlterUserScramCredentials, ['Cluster:Alter']),
  on(apis.DescribeLogDirs, ['Cluster:Describe'], { versions: [3, 5] }), // Earlier versions have no error field.
  on(apis.AlterReplicaLogDirs, ['Cluster:Alter']),
  on(apis.ElectLeaders, ['Cluster:Alter']),
  on(apis.AlterPartitionReassignments, ['Cluster:Alter'], { values: { replicas: null } }),
  on(apis.ListPartitionReassignments, ['Cluster:Describe']),
  on(apis.UpdateFeatures, ['Cluster:Alter'], { values: { maxVersionLevel: 1 } }),
  on(apis.UnregisterBroker, ['Cluster:Alter']),
  on(apis.DescribeQuorum, ['Cluster:Describe'], { values: METADATA_LOG }),
  on(apis.AddRaftVoter, ['Cluster:Alter']),
  on(apis.RemoveRaftVoter, ['Cluster:Alter']),

  ...[apis.ApiVersions, apis.CreateDelegationToken, apis.RenewDelegationToken].map((api) => on(api, [])),
  ...[apis.ExpireDelegationToken, apis.DescribeDelegationToken].map((api) => on(api, [])),
  ...[
    apis.InitializeShareGroupState,
    apis.ReadShareGroupState,
    apis.WriteShareGroupState,
    apis.DeleteShareGroupState,
    apis.ReadShareGroupStateSummary,
  ].map((api) => on(api, NODE, { values: { groupId: 'm-state' } })),
  ...[
    apis.Vote,
    apis.BeginQuorumEpoch,
    apis.EndQuorumEpoch,
    apis.FetchSnapshot,
    apis.UpdateRaftVoter,
    apis.AlterPartition,
    apis.BrokerRegistration,
    apis.BrokerHeartbeat,
    apis.ControllerRegistration,
    apis.AllocateProducerIds,
    apis.AssignReplicasToDirs,
    apis.Envelope,
  ].map((api) => on(api, NODE, { values: { ...METADATA_LOG, clusterId: 'x' }, controller: true })),
];
