// The public exports of the admin client.
export type { AclOperation, AclPatternType, AclPermission, AclResourceType } from './security/acl-enums.js';
export type { AclBinding, AclFilter, AdminAcls } from './security/acls.js';
export {
  ADMIN_DEFAULTS,
  type AdminOptions,
  type AdminSettings,
  type CallOptions,
  type ChangeOptions,
} from './admin-options.js';
export { Admin } from './admin.js';
export type {
  AdminClientQuotas,
  ClientQuota,
  DescribeQuotasOptions,
  QuotaChange,
  QuotaEntity,
  QuotaFilter,
} from './security/client-quotas.js';
export type { AdminCluster, NewRaftVoter, RaftVoter } from './cluster/admin-cluster.js';
export type {
  BrokerDescription,
  ClusterDescription,
  DescribeClusterOptions,
  QuorumDescription,
  QuorumNode,
  QuorumReplica,
} from './cluster/cluster-descriptions.js';
export type {
  AdminConfigs,
  ConfigChanges,
  ConfigEntry,
  ConfigReplacement,
  ConfigResource,
  ConfigResourceType,
  ConfigSource,
  ConfigSynonym,
  ConfigType,
  DescribeConfigsOptions,
} from './configs.js';
export type {
  AdminDelegationTokens,
  CreateTokenOptions,
  DelegationToken,
  Principal,
} from './security/delegation-tokens.js';
export type { FeatureDescription, FeatureUpdate, LevelRange } from './cluster/features.js';
export type {
  AssignedTopic,
  ClassicGroupDescription,
  ClassicGroupMember,
  ConsumerGroupDescription,
  ConsumerGroupMember,
  DescribeGroupsOptions,
  ShareGroupDescription,
  ShareGroupMember,
} from './groups/group-descriptions.js';
export type {
  CommittedGroupOffset,
  GroupOffsets,
  GroupOffsetsQuery,
  ListGroupOffsetsOptions,
  NewGroupOffset,
} from './groups/group-offsets.js';
export type { GroupState, GroupType } from './groups/group-enums.js';
export type {
  AdminGroups,
  GroupDescription,
  GroupListing,
  ListGroupsOptions,
  MemberToRemove,
  RemoveMembersOptions,
} from './groups/groups.js';
export type { TopicPartitionReplica } from './core/keys.js';
export type { DescribeLogDirsOptions, LogDir, LogDirReplica, ReplicaMove } from './cluster/log-dirs.js';
export type { AdminOffsets, ListedOffset, ListOffsetsOptions, OffsetQuery, OffsetQuerySpec } from './topics/offsets.js';
export { type KeyKind, type Outcome, Outcomes } from './core/outcome.js';
export type { ElectionType, OngoingReassignment, ReassignOptions, Reassignment } from './cluster/placement.js';
export type { DeletedRecords, RecordsBefore } from './topics/record-deletion.js';
export type {
  AdminScram,
  ScramChanges,
  ScramCredential,
  ScramDeletion,
  ScramMechanism,
  ScramUpsertion,
} from './security/scram.js';
export type { AdminShareGroups, ShareGroupOffset, ShareGroupOffsets, ShareStartOffset } from './groups/share-groups.js';
export * from './groups/streams-group.js';
export type { DescribeTopicsOptions, PartitionDescription, TopicDescription } from './topics/topic-descriptions.js';
export type {
  AdminTopics,
  CreatedTopic,
  ListTopicsOptions,
  NewPartitions,
  NewTopic,
  TopicListing,
} from './topics/topics.js';
export type {
  ActiveProducer,
  AdminTransactions,
  DescribeProducersOptions,
  FencedProducer,
  HangingTransaction,
  ListTransactionsOptions,
  TransactionDescription,
  TransactionListing,
  TransactionState,
} from './transactions.js';
export {
  type GroupPosition,
  type PartitionLag,
  type TypedGroup,
  groupLags,
  groupPositions,
  lagAt,
} from './reports/group-lags.js';
export { JOB_STORE_CONFIG, jobStoreTopics } from './reports/job-store-topics.js';
export { type DescribedMember, groupMembers } from './reports/group-members.js';
export { type OffsetTarget, offsetsAt, partitionOffsets } from './reports/partition-offsets.js';
export { type QuorumHealth, quorumHealth, quorumHealthOf } from './reports/quorum-health.js';
