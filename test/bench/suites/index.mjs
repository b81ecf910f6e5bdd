import { callOverloadSuite } from './call-overload.mjs';
import { callThroughputSuite } from './call-throughput.mjs';
import { callsSuite, transportSuite } from './calls.mjs';
import { clusterBackupSuite } from './cluster-backup.mjs';
import { clusterBootSuite } from './cluster-boot.mjs';
import { clusterEnqueueSuite, clusterJobFailoverSuite } from './cluster-jobs.mjs';
import { coldStartSuite } from './cold-start.mjs';
import { compactionSuite } from './compaction.mjs';
import { consoleSearchSuite } from './console-search.mjs';
import { combinedSuite } from './combined.mjs';
import { consoleOverviewSuite } from './console-overview.mjs';
import { cloudDiskSuite, localDiskSuite } from './disks.mjs';
import { eventKindsSuite } from './event-kinds.mjs';
import { eventsInFlightSuite } from './events-in-flight.mjs';
import { everydaySuite } from './everyday.mjs';
import { idleFleetSuite } from './idle-fleet.mjs';
import { inboxSuite } from './inbox.mjs';
import { appGrowthSuite, idleAppSuite, jobAppSuite } from './job-app.mjs';
import { backlogSuite, delayedGrowthSuite } from './job-backlog.mjs';
import { emptyJobsSuite, killedWorkerSuite, trackedJobsSuite } from './job-queues.mjs';
import { jobOperationsSuite } from './job-operations.mjs';
import { jobSetSuite } from './job-set.mjs';
import { jobWatchersSuite } from './job-watchers.mjs';
import { jobsInFlightSuite } from './jobs-in-flight.mjs';
import { storeListSuite, storeOutputSuite, storeStallsSuite } from './store-limits.mjs';
import { librdkafkaFailoverSuite } from './librdkafka-failover.mjs';
import { logThroughputSuite } from './log-throughput.mjs';
import { meteredRedisSuite } from './metered-redis.mjs';
import { networkSuite } from './network.mjs';
import { ormAdaptersSuite, outboxSuite } from './outbox.mjs';
import { jobLatencySuite } from './job-latency.mjs';
import { providerLimitsSuite } from './provider-limits.mjs';
import { recoveryCostSuite } from './recovery-cost.mjs';
import { redisCommandsSuite } from './redis-commands.mjs';
import { redisInstructionsSuite } from './redis-instructions.mjs';
import { releaseSuite } from './release.mjs';
import { replicaWaitSuite } from './replica-wait.mjs';
import { skippedKindSuite } from './skipped-kind.mjs';
import { smallContainerSuite } from './small-container.mjs';
import { largeQueriesSuite } from './sample-queries.mjs';
import { emailSampleSuite, querySampleSuite } from './samples.mjs';
import { aclsSuite, tlsSuite } from './security.mjs';
import { startUpSuite } from './start-up.mjs';
import { storedSchedulesSuite } from './stored-schedules.mjs';
import { tablesSuite } from './tables.mjs';
import { telemetrySuite } from './telemetry.mjs';
import { tenantLatencySuite, tenantThroughputSuite } from './tenants.mjs';
import { transactionsSuite } from './transactions.mjs';
import { timedJobsSuite } from './timed-jobs.mjs';

/** The suites that run by default. Three runs of them must fit in five minutes on two cores. */
export const HEADLINE = ['calls', 'job-latency', 'empty-jobs'];

/** The suites of `--jobs`. They take the options for job suites; see main.mjs. */
export const JOBS = [
  'job-app',
  'idle-app',
  'empty-jobs',
  'tracked-jobs',
  'timed-jobs',
  'backlog',
  'cluster-enqueue',
  'cluster-job-failover',
  'delayed-growth',
  'app-growth',
  'killed-worker',
  'tenant-latency',
  'tenant-throughput',
  'stored-schedules',
  'job-set',
  'job-watchers',
  'store-output',
  'store-stalls',
  'store-list',
];

/**
 * The suites that docs/performance.md needs, with the number of runs of each. With `options.documented`, a suite leaves
 * out the loads that the page does not show. Together they should take under 40 minutes on two cores.
 */
export const DOCUMENTED = {
  everyday: 5,
  'jobs-in-flight': 3,
  'job-operations': 3,
  'cold-start': 3,
  'events-in-flight': 3,
  calls: 5,
  'call-throughput': 3,
  'log-throughput': 3,
  'cluster-boot': 3,
  'killed-worker': 1,
  'librdkafka-failover': 2,
};

/** The suites by name. `--only` selects every suite whose name contains one of its values. */
export const suites = {
  everyday: everydaySuite,
  calls: callsSuite,
  transport: transportSuite,
  'call-throughput': callThroughputSuite,
  'call-overload': callOverloadSuite,
  'idle-fleet': idleFleetSuite,
  'idle-workers': redisCommandsSuite,
  'metered-redis': meteredRedisSuite,
  'skipped-kind': skippedKindSuite,
  'small-container': smallContainerSuite,
  'jobs-in-flight': jobsInFlightSuite,
  'job-operations': jobOperationsSuite,
  'events-in-flight': eventsInFlightSuite,
  'redis-instructions': redisInstructionsSuite,
  'start-up': startUpSuite,
  'cold-start': coldStartSuite,
  release: releaseSuite,
  'cloud-disk': cloudDiskSuite,
  'local-disk': localDiskSuite,
  'recovery-cost': recoveryCostSuite,
  'job-latency': jobLatencySuite,
  'timed-jobs': timedJobsSuite,
  'empty-jobs': emptyJobsSuite,
  'tracked-jobs': trackedJobsSuite,
  'killed-worker': killedWorkerSuite,
  backlog: backlogSuite,
  'job-app': jobAppSuite,
  'idle-app': idleAppSuite,
  'app-growth': appGrowthSuite,
  'delayed-growth': delayedGrowthSuite,
  'tenant-latency': tenantLatencySuite,
  'tenant-throughput': tenantThroughputSuite,
  'provider-limits': providerLimitsSuite,
  'stored-schedules': storedSchedulesSuite,
  'job-set': jobSetSuite,
  'job-watchers': jobWatchersSuite,
  'store-output': storeOutputSuite,
  'store-stalls': storeStallsSuite,
  'store-list': storeListSuite,
  'sample-query': querySampleSuite,
  'sample-query-large': largeQueriesSuite,
  'sample-email': emailSampleSuite,
  telemetry: telemetrySuite,
  inbox: inboxSuite,
  outbox: outboxSuite,
  'orm-adapters': ormAdaptersSuite,
  combined: combinedSuite,
  'event-kinds': eventKindsSuite,
  'replica-wait': replicaWaitSuite,
  'console-search': consoleSearchSuite,
  'log-throughput': logThroughputSuite,
  transactions: transactionsSuite,
  compaction: compactionSuite,
  tables: tablesSuite,
  tls: tlsSuite,
  acls: aclsSuite,
  'console-overview': consoleOverviewSuite,
  'cluster-boot': clusterBootSuite,
  'cluster-backup': clusterBackupSuite,
  'cluster-enqueue': clusterEnqueueSuite,
  'cluster-job-failover': clusterJobFailoverSuite,
  'librdkafka-failover': librdkafkaFailoverSuite,
  network: networkSuite,
};
