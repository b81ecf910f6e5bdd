import type { Clock } from '@trunkline/kernel';
import { logFaultOf, type LogCleaner } from '@trunkline/broker-log';
import type { MetadataManager, QuorumMetadataLog } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import type { DescriptorRetryDisk } from '../directories/descriptor-retry-disk.js';
import { type HangDetectingDisk, describeHang } from '../directories/hang-detecting-disk.js';
import type { LogDirectories } from '../directories/log-directories.js';
import type { SpaceRetryDisk } from '../directories/space-retry-disk.js';
import type { BrokerProblem } from '../core/broker-problem.js';
import type { JobQueues } from '../jobs/job-queues.js';
import type { GlobalLimits } from '../limits/global-limits.js';
import type { ReplicaManager } from '../replica/replica-manager.js';
import type { BrokerAuthentication } from '../server/authenticator.js';
import type { Shares } from '../share/shares.js';
import type { TransactionCoordinator } from '../transactions/transaction-coordinator.js';
import { clusterProblems } from './cluster-health.js';
import { describeLate, type LateTransactions } from '../replica/transactions/late-transactions.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly metadata: MetadataManager;
  readonly quorum: QuorumMetadataLog | undefined;
  readonly directories: LogDirectories;
  readonly cleaner?: LogCleaner;
  readonly replicas: ReplicaManager;
  readonly lateTransactions: LateTransactions;
  readonly shares: Shares;
  readonly jobs: JobQueues;
  readonly globalLimits: GlobalLimits;
  readonly transactions: TransactionCoordinator;
  readonly authentication?: BrokerAuthentication | undefined;
}

const PARTITIONS_SHOWN_MAX = 5;

/** The layers of a broker's disk that know why an operation has not returned. */
export interface Disks {
  readonly disk: Pick<DescriptorRetryDisk, 'isWaiting'>;
  readonly spaceDisk: Pick<SpaceRetryDisk, 'isWaiting'>;
  readonly device: Pick<HangDetectingDisk, 'hungPath'>;
}

/** The current problems of a broker. Visits every partition, so it is meant for probes and not for requests. */
export function problemsOf(
  components: Dependencies,
  { disk, spaceDisk, device: { hungPath } }: Disks,
): readonly BrokerProblem[] {
  const { metadata, directories, replicas } = components;
  const problems: BrokerProblem[] = [];
  const add = (severity: BrokerProblem['severity'], message: string): void => void problems.push({ severity, message });
  if (metadata.failure !== undefined) add('fatal', `the metadata cannot be changed: ${metadata.failure.message}`);
  if (disk.isWaiting) add('unavailable', 'out of file descriptors; disk operations wait');
  if (hungPath !== undefined) add('unavailable', describeHang(hungPath));
  if (spaceDisk.isWaiting) add('unavailable', 'the volume of the metadata log is full; metadata changes wait');
  for (const { path, logs, failure } of directories.all) {
    // With several data directories, a failed one is taken offline and the node continues on the others.
    if (logs === undefined || failure !== undefined) add('degraded', `the data directory ${path} is offline`);
    else if (logs.isFull) add('degraded', `the volume of ${path} is almost full; producers are rejected`);
    const open = failure === undefined ? [...(logs?.logs() ?? [])] : [];
    const failed = open.find((log) => log.failed !== undefined && logFaultOf(log.failed) === undefined);
    if (failed !== undefined) add('fatal', `${failed.dir} is closed until the next start: ${failed.failed?.message}`);
    for (const { identity, dir } of logs?.damagedCopies.all.slice(0, PARTITIONS_SHOWN_MAX) ?? []) {
      add('degraded', `${identity.topic}-${identity.partition} is being repaired; its damaged log is kept in ${dir}`);
    }
  }
  if (replicas.unopenedCount > 0) {
    add('degraded', `${replicas.unopenedCount} of the logs have not been opened and checked since the start`);
  }
  const offline = [...replicas.offline()];
  for (const { name, reason } of offline.filter(({ fault }) => fault === 'shortage').slice(0, PARTITIONS_SHOWN_MAX)) {
    add('unavailable', `${name} is closed until its disk accepts writes again: ${reason}`);
  }
  for (const { name, reason } of offline.filter(({ fault }) => fault !== 'shortage').slice(0, PARTITIONS_SHOWN_MAX)) {
    add('degraded', `${name} is offline: ${reason}`);
  }
  for (const { name, reason } of components.cleaner?.uncleanable.slice(0, PARTITIONS_SHOWN_MAX) ?? []) {
    add('degraded', `${name} cannot be compacted: ${reason}`);
  }
  const damaged = [...replicas.partitions()].filter(({ log }) => log.isDamaged === true);
  for (const { name } of damaged.slice(0, PARTITIONS_SHOWN_MAX)) {
    add('degraded', `${name} has damaged records; the broker's log names the file and position`);
  }
  const late = components.lateTransactions.find();
  for (const transaction of late.slice(0, PARTITIONS_SHOWN_MAX)) add('degraded', describeLate(transaction));
  for (const message of components.transactions.problems()) add('degraded', message);
  for (const message of components.shares.problems().slice(0, PARTITIONS_SHOWN_MAX)) add('degraded', message);
  for (const message of components.jobs.problems().slice(0, PARTITIONS_SHOWN_MAX)) add('degraded', message);
  for (const message of components.authentication?.problems() ?? []) add('degraded', message);
  for (const message of components.globalLimits.problems()) add('degraded', message);
  return [...problems, ...clusterProblems(components)];
}
