type Range = readonly [first: number, last: number];

/**
 * The versions that Apache Kafka 4.3 advertises on a client listener, by API name.
 *
 * They differ from the schemas in two places. Produce is advertised from v0 although v0 to v2 are rejected, because
 * librdkafka before 2.11 otherwise disables compression. InitProducerId stops at v5 although v6 exists. APIs that
 * depend on a feature (share groups, streams groups) are listed; the broker decides whether to advertise
 * them.
 */
export const ADVERTISED_VERSIONS = {
  Produce: [0, 13],
  Fetch: [4, 18],
  ListOffsets: [1, 11],
  Metadata: [0, 13],
  OffsetCommit: [2, 10],
  OffsetFetch: [1, 10],
  FindCoordinator: [0, 6],
  JoinGroup: [0, 9],
  Heartbeat: [0, 4],
  LeaveGroup: [0, 5],
  SyncGroup: [0, 5],
  DescribeGroups: [0, 6],
  ListGroups: [0, 5],
  SaslHandshake: [0, 1],
  ApiVersions: [0, 4],
  CreateTopics: [2, 7],
  DeleteTopics: [1, 6],
  DeleteRecords: [0, 2],
  InitProducerId: [0, 5],
  OffsetForLeaderEpoch: [2, 4],
  AddPartitionsToTxn: [0, 5],
  AddOffsetsToTxn: [0, 4],
  EndTxn: [0, 5],
  WriteTxnMarkers: [1, 2],
  TxnOffsetCommit: [0, 5],
  DescribeAcls: [1, 3],
  CreateAcls: [1, 3],
  DeleteAcls: [1, 3],
  DescribeConfigs: [1, 4],
  AlterConfigs: [0, 2],
  AlterReplicaLogDirs: [1, 2],
  DescribeLogDirs: [1, 5],
  SaslAuthenticate: [0, 2],
  CreatePartitions: [0, 3],
  CreateDelegationToken: [1, 3],
  RenewDelegationToken: [1, 2],
  ExpireDelegationToken: [1, 2],
  DescribeDelegationToken: [1, 3],
  DeleteGroups: [0, 2],
  ElectLeaders: [0, 2],
  IncrementalAlterConfigs: [0, 1],
  AlterPartitionReassignments: [0, 1],
  ListPartitionReassignments: [0, 0],
  OffsetDelete: [0, 0],
  DescribeClientQuotas: [0, 1],
  AlterClientQuotas: [0, 1],
  DescribeUserScramCredentials: [0, 0],
  AlterUserScramCredentials: [0, 0],
  DescribeQuorum: [0, 2],
  UpdateFeatures: [0, 2],
  DescribeCluster: [0, 2],
  DescribeProducers: [0, 0],
  UnregisterBroker: [0, 0],
  DescribeTransactions: [0, 0],
  ListTransactions: [0, 2],
  ConsumerGroupHeartbeat: [0, 1],
  ConsumerGroupDescribe: [0, 1],
  ListConfigResources: [0, 1],
  DescribeTopicPartitions: [0, 0],
  ShareGroupHeartbeat: [1, 1],
  ShareGroupDescribe: [1, 1],
  ShareFetch: [1, 2],
  ShareAcknowledge: [1, 2],
  AddRaftVoter: [0, 1],
  RemoveRaftVoter: [0, 0],
  InitializeShareGroupState: [0, 0],
  ReadShareGroupState: [0, 0],
  WriteShareGroupState: [0, 1],
  DeleteShareGroupState: [0, 0],
  ReadShareGroupStateSummary: [0, 1],
  StreamsGroupDescribe: [0, 0],
  DescribeShareGroupOffsets: [0, 1],
  AlterShareGroupOffsets: [0, 0],
  DeleteShareGroupOffsets: [0, 0],
} as const satisfies Record<string, Range>;

const advertised: ReadonlyMap<string, Range> = new Map(Object.entries(ADVERTISED_VERSIONS));

/** Returns the range that a broker advertises to clients, or undefined for an API that is internal to the cluster. */
export function advertisedVersions(api: { readonly name: string }): Range | undefined {
  return advertised.get(api.name);
}
