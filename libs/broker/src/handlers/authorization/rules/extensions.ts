import {
  BackupCut,
  BackupRead,
  ConcurrencyPermits,
  DECOMMISSION_STEPS,
  DecommissionNode,
  DedupeProduce,
  DescribeDisks,
  DescribeReplicaLogs,
  JobExchange,
  OpenCalls,
  QueueMove,
  ReportImpairments,
  RatePermit,
  ReadShareProgress,
} from '@trunkline/kafka-protocol';
import { enforceNamedTopics } from '../../../authorization/named-topics.js';
import { type Rule, clusterAction, requires, rule } from '../rule.js';

/** The rules of the APIs that only this broker has. Each needs the rights of the Kafka API that is closest to it. */
export const EXTENSION_RULES: readonly Rule[] = [
  requires(ReadShareProgress, ({ groupId, topic }, access) => {
    access.enforce('Read', 'Group', groupId);
    access.enforce('Read', 'Topic', topic);
  }),

  requires(RatePermit, ({ groupId }, access) => access.enforce('Read', 'Group', groupId)),
  requires(ConcurrencyPermits, ({ groupId }, access) => access.enforce('Read', 'Group', groupId)),
  requires(DedupeProduce, ({ topic, records }, access) => {
    access.enforce('Write', 'Topic', topic);
    for (const { headers } of records) enforceNamedTopics(access, topic, headers);
  }),

  // Calls outlive their request, so the session judges each with `requireJobRights`, and again after a wait.
  rule(JobExchange, (request, call) => call.handle(request)),
  // The session judges each frame, and its responders again when the ACLs change.
  rule(OpenCalls, (request, call) => call.handle(request)),
  // Every sender and worker needs these two counts, and they have no right in common.
  clusterAction(QueueMove),
  clusterAction(ReportImpairments),
  clusterAction(DescribeReplicaLogs),
  requires(DescribeDisks, (_request, access) => access.enforce('Describe', 'Cluster')),
  // Like DescribeLogDirs, the response names topics on which the client may have no rights.
  requires(DecommissionNode, ({ step }, access) =>
    access.enforce(DECOMMISSION_STEPS[step] === 'describe' ? 'Describe' : 'Alter', 'Cluster'),
  ),

  // A backup reads what a follower reads: every log, and the metadata with its credentials.
  clusterAction(BackupCut),
  clusterAction(BackupRead),
];
