import { invariant } from '@trunkline/kernel';
import {
  type MetadataImage,
  MetadataManager,
  TopicAutoCreation,
  readBootstrapRecords,
} from '@trunkline/broker-metadata';
import type { Voter } from '@trunkline/broker-raft';
import { AdminGate } from './core/admin-gate.js';
import { BackupSessions } from './backup/backup-sessions.js';
import { CallRouters } from './calls/call-routers.js';
import { resourceLimits } from './config/resource-limits.js';
import { JobSessions } from './job-requests/job-sessions.js';
import { MetadataEvents } from './metrics/metadata-events.js';
import { TrunklineConnections } from './server/trunkline-connections.js';
import { LogQueueRetention } from './log-queues/retention.js';
import { JobQueues } from './jobs/job-queues.js';
import { DataPath } from './node/data-path.js';
import type { FoundDirectory } from './directories/log-directory.js';
import { lockDirectory, ignoresCase, openDirectories } from './directories/open-directories.js';
import { checkPartitions, type MissingDirectory, requireMetadataDirectory } from './directories/partition-check.js';
import { ActiveController } from './node/active-controller.js';
import { ClusterLinks } from './node/cluster-links.js';
import { createTopicsViaController } from './node/create-topics-via-controller.js';
import { EnvelopeForwarding } from './node/envelope-forwarding.js';
import { joinMsMax, startPeriodicElections } from './node/join-cluster.js';
import { identityOf } from './node/identity.js';
import { type MetadataLogOptions, createMetadataLog, type NodeMetadataLog } from './node/create-metadata-log.js';
import { CloseStack } from './core/close-stack.js';
import type { BrokerComponents } from './components.js';
import type { AnyHandler } from './custom-handlers.js';
import { openCoordinators } from './open-coordinators.js';
import { SuspectedBrokers } from './node/suspected-brokers.js';
import { RoutedControllerChannel } from './peers/routed-controller-channel.js';
import { createAccessControl } from './access-control.js';
import { handleLocally } from './server/handle-locally.js';
import { BrokerMetrics } from './server/metrics.js';
import { Scheduler } from './server/scheduler.js';
import { StartFault } from './core/start-fault.js';
import type { BrokerOptions } from './broker-options.js';

type OpenOptions = BrokerOptions &
  Required<Pick<BrokerOptions, 'onDefect'>> &
  Pick<BrokerComponents, 'authentication' | 'device'>;

export interface OpenComponents {
  readonly components: BrokerComponents;
  readonly dataPath: DataPath;
  readonly links: ClusterLinks;
  /** Only for a single node. */
  readonly missing: readonly MissingDirectory[];
}

/** Opens the directories, and creates and connects every component. `closeStack` closes them. */
export async function openComponents(
  options: OpenOptions,
  handlers: readonly AnyHandler[],
  closeStack: CloseStack,
): Promise<OpenComponents> {
  const { config, disk, network, clock, random, logger, crc32c, compression, authentication, device } = options;
  const { dataDir: dir, nodeId, cluster } = config;
  await lockDirectory(disk, dir, closeStack);
  const here: { metadata?: MetadataManager; components?: BrokerComponents } = {};
  const image = (): MetadataImage | undefined => here.metadata?.image;
  const voters = (): readonly Voter[] => here.components?.quorum?.status.voters ?? [];
  const links = new ClusterLinks({ nodeId, cluster, network, clock, random, image, voters });
  const { peers, relays } = links;
  closeStack.add(async () => peers.close());
  const fetchClusterId = (): Promise<string> => links.clusterId(joinMsMax(config));
  const identity = await identityOf({ ...options, peers, clusterId: options.clusterId, fetchClusterId });
  const { directoryId } = identity;
  const found = await openDirectories({ config, disk, random, logger, identity, closeStack });
  const { metadata, quorum } = await openMetadata({ ...options, identity, peers }, found, closeStack);
  here.metadata = metadata;
  const missing = cluster.isAlone ? await checkPartitions(options, metadata) : []; // A cluster node catches up first.
  const controllerChannel = new RoutedControllerChannel({
    nodeId,
    metadata,
    peers,
    voters: () => cluster.voters.map((voter) => voter.nodeId),
    local: (api, request) =>
      handleLocally(handlers, defined(here.components, 'the components have been created'), api, request),
    clock,
    random,
  });
  const activeController = createActiveController(options, metadata, links, voters);
  closeStack.add(async () => activeController.close());
  if (!cluster.isAlone) startPeriodicElections(config, metadata, { ...options, peers, activeController }, closeStack);
  const forwarding = new EnvelopeForwarding(controllerChannel);
  const adminGate = new AdminGate(clock);
  const createTopics = createTopicsViaController(metadata, activeController, forwarding, adminGate);
  const autoTopics = new TopicAutoCreation({ manager: metadata, statics: config.statics, clock, logger, createTopics });
  const onAllLost = (why: string): void => shutDown(why, options, closeStack);
  const limits = resourceLimits(config, options.resources);
  const dataPath = await DataPath.open({ ...options, limits, metadata, peers, controllerChannel, found, onAllLost });
  closeStack.add(() => dataPath.close());
  const { replicas, directories, delayed, fetches, markers, lateTransactions, flows, producerIds, cleaner } = dataPath;
  const scheduler = new Scheduler(clock, options.defer ?? queueMicrotask);
  const platform = { config, clock, random, logger, crc32c, compression, scheduler };
  const coordinating = { ...platform, metadata, autoTopics, replicas, peers, markers, producerIds };
  const coordinators = await openCoordinators(coordinating, options, closeStack);
  const jobs = new JobQueues({ ...coordinating, forwarding, directories, bytesMax: limits.jobStoreBytesMax });
  closeStack.add(async () => jobs.close());
  const jobSessions = new JobSessions(logger, options.onDefect, options.resources);
  const access = createAccessControl({ ...platform, metadata });
  const suspects = new SuspectedBrokers({ metadata, peers, clock });
  const node = { ...access, ...coordinators, peers, suspects, controllerChannel, activeController, forwarding, quorum };
  const data = { directoryId, directories, replicas, delayed, fetches, markers, lateTransactions, flows, producerIds };
  const stores = {
    unsyncedTopics: dataPath.unsyncedTopics,
    jobs,
    jobSessions,
    calls: await CallRouters.open(coordinating),
    trunklineConnections: new TrunklineConnections(),
  };
  const backups = new BackupSessions({ ...coordinating, cleaner, adminGate });
  const services = { ...node, ...data, ...stores, cleaner, backups, adminGate, relays, authentication, device };
  const events = new MetadataEvents(nodeId);
  await metadata.subscribe((delta) => events.apply(delta));
  here.components = { ...platform, metrics: new BrokerMetrics(), events, metadata, autoTopics, ...services };
  const retention = new LogQueueRetention(here.components);
  closeStack.add(async () => retention.close());
  return { components: here.components, dataPath, links, missing };
}

function createActiveController(
  { config, clock, logger }: BrokerOptions,
  metadata: MetadataManager,
  links: ClusterLinks,
  voters: () => readonly Voter[],
): ActiveController {
  return new ActiveController({
    nodeId: config.nodeId,
    metadata,
    addressOf: links.brokerAddress,
    voters: () => voters().map(({ id }) => id),
    probe: links.probe,
    clock,
    logger,
    sessionTimeoutMs: config.integer('broker.session.timeout.ms'),
    heartbeatMs: config.integer('broker.heartbeat.interval.ms'),
    isAlone: config.cluster.isAlone,
  });
}

function shutDown(why: string, { logger, onEnded }: BrokerOptions, closeStack: CloseStack): void {
  logger.error(`${why}; shutting down`);
  onEnded?.(new StartFault(why));
  closeStack.close().catch((error: unknown) => logger.error(`shutdown failed: ${String(error)}`));
}

async function openMetadata(
  options: MetadataLogOptions,
  found: readonly FoundDirectory[],
  closeStack: CloseStack,
): Promise<{ readonly metadata: MetadataManager; readonly quorum: NodeMetadataLog['quorum'] }> {
  const { config, disk, random, identity } = options;
  await requireMetadataDirectory(options);
  const { log, quorum, close } = await createMetadataLog(options);
  closeStack.add(async () => close());
  const metadata = await MetadataManager.open({
    clock: options.clock,
    random,
    statics: config.statics,
    log,
    clusterId: identity.clusterId,
    isHeld: !config.cluster.isAlone,
    ignoresCase: await ignoresCase(disk, found),
    bootstrapRecords: await readBootstrapRecords(disk, config.dataDir, options.crc32c),
    bytesBetweenSnapshots: config.integer('metadata.log.max.record.bytes.between.snapshots'),
  });
  closeStack.add(() => metadata.close());
  return { metadata, quorum };
}

function defined<T>(part: T | undefined, claim: string): T {
  invariant(part !== undefined, claim);
  return part;
}
