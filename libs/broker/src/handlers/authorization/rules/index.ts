import * as apis from '@trunkline/kafka-protocol';
import { type Rule, clusterAction, onCluster, unrestricted } from '../rule.js';
import { ADMIN_RULES } from './admin.js';
import { DISCOVERY_RULES } from './discovery.js';
import { EXTENSION_RULES } from './extensions.js';
import { GROUP_RULES } from './groups.js';
import { OFFSET_FETCH_RULE } from './offset-fetch.js';
import { RECORD_RULES } from './records.js';
import { SHARE_GROUP_RULES } from './share-groups.js';
import { TRANSACTION_RULES } from './transactions.js';

const ALL_RULES: readonly Rule[] = [
  ...RECORD_RULES,
  ...DISCOVERY_RULES,
  ...GROUP_RULES,
  OFFSET_FETCH_RULE,
  ...SHARE_GROUP_RULES,
  ...TRANSACTION_RULES,
  ...ADMIN_RULES,
  ...EXTENSION_RULES,

  unrestricted(apis.ApiVersions),
  unrestricted(apis.SaslHandshake),
  unrestricted(apis.SaslAuthenticate),
  // Each run of a subscription is judged by the rule of its own API.
  unrestricted(apis.OpenPush),
  unrestricted(apis.PushControl),
  // The other broker judges each relayed request.
  unrestricted(apis.OpenRelay),
  // Delegation tokens are not supported, so these four always fail.
  unrestricted(apis.CreateDelegationToken),
  unrestricted(apis.RenewDelegationToken),
  unrestricted(apis.ExpireDelegationToken),
  unrestricted(apis.DescribeDelegationToken),

  onCluster('Describe', apis.DescribeAcls),
  onCluster('Describe', apis.DescribeLogDirs),
  onCluster('Describe', apis.DescribeQuorum),
  onCluster('Describe', apis.DescribeUserScramCredentials),
  onCluster('Describe', apis.ListPartitionReassignments),
  onCluster('DescribeConfigs', apis.DescribeClientQuotas),
  onCluster('DescribeConfigs', apis.ListConfigResources),
  onCluster('AlterConfigs', apis.AlterClientQuotas),
  onCluster('Alter', apis.AddRaftVoter),
  onCluster('Alter', apis.AlterPartitionReassignments),
  onCluster('Alter', apis.AlterReplicaLogDirs),
  onCluster('Alter', apis.AlterUserScramCredentials),
  onCluster('Alter', apis.CreateAcls),
  onCluster('Alter', apis.DeleteAcls),
  onCluster('Alter', apis.ElectLeaders),
  onCluster('Alter', apis.RemoveRaftVoter),
  onCluster('Alter', apis.UnregisterBroker),
  onCluster('Alter', apis.UpdateFeatures),

  clusterAction(apis.AcceptRelay),
  clusterAction(apis.AllocateProducerIds),
  clusterAction(apis.AlterPartition),
  clusterAction(apis.AssignReplicasToDirs),
  clusterAction(apis.BeginQuorumEpoch),
  clusterAction(apis.BrokerHeartbeat),
  clusterAction(apis.BrokerRegistration),
  clusterAction(apis.ControllerRegistration),
  clusterAction(apis.DeleteShareGroupState),
  clusterAction(apis.EndQuorumEpoch),
  clusterAction(apis.Envelope),
  clusterAction(apis.FetchSnapshot),
  clusterAction(apis.InitializeShareGroupState),
  clusterAction(apis.ReadShareGroupState),
  clusterAction(apis.ReadShareGroupStateSummary),
  clusterAction(apis.UpdateRaftVoter),
  clusterAction(apis.Vote),
  clusterAction(apis.WriteShareGroupState),
];

/** The rule of every API, by its key. A handler cannot be listed without one. */
export const RULES: ReadonlyMap<number, Rule> = new Map(ALL_RULES.map((one) => [one.api.key, one]));
