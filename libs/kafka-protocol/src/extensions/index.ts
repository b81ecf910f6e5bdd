import type { AnyApi } from '../api.js';
import { ReadShareProgress } from './30003-read-share-progress.js';
import { RatePermit } from './30010-rate-permit.js';
import { ConcurrencyPermits } from './30011-concurrency-permits.js';
import { DedupeProduce } from './30012-dedupe-produce.js';
import { OpenPush } from './30020-open-push.js';
import { PushControl } from './30021-push-control.js';
import { JobExchange } from './30030-job-exchange.js';
import { QueueMove } from './30032-queue-move.js';
import { BackupCut, BackupRead } from './30040-30041-backup.js';
import { ReportImpairments } from './30050-report-impairments.js';
import { DescribeReplicaLogs } from './30051-describe-replica-logs.js';
import { DecommissionNode } from './30052-decommission-node.js';
import { DescribeDisks } from './30053-describe-disks.js';
import { AcceptRelay, OpenRelay } from './30060-30061-relay.js';
import { GroupHeartbeat } from './30070-group-heartbeat.js';
import { OpenCalls } from './30080-open-calls.js';

export * from './30003-read-share-progress.js';
export * from './30010-rate-permit.js';
export * from './30011-concurrency-permits.js';
export * from './30012-dedupe-produce.js';
export * from './30020-open-push.js';
export * from './30021-push-control.js';
export * from './30030-job-exchange.js';
export * from './30032-queue-move.js';
export * from './30040-30041-backup.js';
export * from './30050-report-impairments.js';
export * from './30051-describe-replica-logs.js';
export * from './30052-decommission-node.js';
export * from './30053-describe-disks.js';
export * from './30060-30061-relay.js';
export * from './30070-group-heartbeat.js';
export * from './30080-open-calls.js';
export * from './lease-journal-records.js';
export * from './offset-ranges.js';
export * from './permit-records.js';
export * from './routed-member.js';

/** The APIs that Trunkline adds to Kafka's protocol. Their keys start at 30000, far above Kafka's. */
export const EXTENSION_APIS: readonly AnyApi[] = [
  ReadShareProgress,
  RatePermit,
  ConcurrencyPermits,
  DedupeProduce,
  OpenPush,
  PushControl,
  JobExchange,
  QueueMove,
  BackupCut,
  BackupRead,
  ReportImpairments,
  DescribeReplicaLogs,
  DecommissionNode,
  DescribeDisks,
  OpenRelay,
  AcceptRelay,
  GroupHeartbeat,
  OpenCalls,
];

/** ApiVersions lists the extensions only to a client with this software name, and to other nodes. */
export const EXTENSION_SOFTWARE_NAME = 'trunkline';
