import { type Disk, asError, type Clock, type Random, type Logger } from '@trunkline/kernel';
import type { Endpoint, MetadataManager } from '@trunkline/broker-metadata';
import type { Authorizer } from '../authorization/authorizer.js';
import type { BrokerConfig } from '../config/broker-config.js';
import type { LogDirectories } from '../directories/log-directories.js';
import type { ControllerChannel } from '../peers/controller-channel.js';
import type { Peers } from '../peers/peers.js';
import { joinTimeoutError, startWaitWarnings } from '../quorum/quorum-wait.js';
import { reportLostReplicas } from '../replica/recovery/report-lost-replicas.js';
import type { ReplicaManager } from '../replica/replica-manager.js';
import type { BrokerMetrics } from '../server/metrics.js';
import type { ActiveController } from './active-controller.js';
import type { DataPath } from './data-path.js';
import { checkPartitions } from '../directories/partition-check.js';
import type { CloseStack } from '../core/close-stack.js';
import { warnOfTooFewReplicas } from '../metrics/too-few-replicas.js';
import { StartFault } from '../core/start-fault.js';
import { BrokerLifecycle } from './broker-lifecycle.js';
import { ClockSkewMonitor } from './clock-skew-monitor.js';
import type { ClusterLinks } from './cluster-links.js';
import { registerController } from './controller-registration.js';
import { ImpairmentMonitor } from './impairment-monitor.js';
import { PeriodicElections } from './periodic-elections.js';
import { surveyReplicaLogs } from './replica-log-survey.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: BrokerMetrics;
  readonly metadata: MetadataManager;
  readonly authorizer?: Authorizer;
  readonly peers: Peers;
  readonly controllerChannel: ControllerChannel;
  readonly directories: LogDirectories;
  readonly replicas: ReplicaManager;
}

export interface JoinClusterOptions {
  readonly components: Dependencies;
  readonly disk: Disk;
  readonly isDiskHung: () => boolean;
  readonly dataPath: DataPath;
  readonly links: ClusterLinks;
  readonly closeStack: CloseStack;
  /** The addresses at which nodes and clients reach this broker. */
  readonly endPoints: readonly Endpoint[];
  /** Called if the cluster rejects or replaces this node. */
  readonly onEnded: ((reason: StartFault) => void) | undefined;
}

/** Joins the cluster as a broker, a controller or both, according to `process.roles`. */
export async function joinCluster(options: JoinClusterOptions): Promise<void> {
  const { components, closeStack } = options;
  const { config, clock, logger, metrics, controllerChannel: channel } = components;
  const { nodeId, cluster } = config;
  const skewMsMax = config.integer('trunkline.clock.skew.max.ms');
  const monitor = new ClockSkewMonitor({
    nodeId,
    channel,
    clock,
    logger,
    metrics,
    skewMsMax,
    joinMsMax: joinMsMax(config),
  });
  closeStack.add(async () => monitor.close());
  await components.metadata.subscribe(warnOfTooFewReplicas(logger));
  const warnings = startWaitWarnings(components);
  const clockCheck = monitor.start().finally(() => warnings.cancel());
  closeStack.add(async () => warnings.cancel());
  if (!cluster.isBroker) {
    // A controller-only node does not wait for a leader, because the election may be waiting for this node.
    Promise.all([clockCheck, joinControllers(options)]).catch((reason: unknown) => shutDownWith(options, reason));
    return;
  }
  await clockCheck;
  if (monitor.timeout !== undefined) throw joinTimeoutError(nodeId, joinMsMax(config), monitor.timeout);
  await joinBrokers(options);
}

/** Registers as a controller if the node has that role. */
async function joinControllers(options: JoinClusterOptions): Promise<void> {
  const { components, endPoints, closeStack } = options;
  const { config, metadata, random, clock, logger, controllerChannel: channel } = components;
  const { isController, controllerListener } = config.cluster;
  if (!isController) return;
  const incarnationId = random.uuid();
  const { authorizer } = components;
  if (authorizer !== undefined) {
    // Every ACL that existed when this process started precedes its registration in the log.
    metadata.watchImage(({ controllers }) => {
      authorizer.isLoaded ||= controllers.get(config.nodeId)?.incarnationId === incarnationId;
    });
  }
  await registerController({
    nodeId: config.nodeId,
    incarnationId,
    endPoints: endPoints.filter(({ name }) => name === controllerListener),
    metadata,
    channel,
    clock,
    logger,
    isClosing: () => closeStack.isClosing,
    onReplaced: (reason) => shutDownWith(options, reason),
  });
}

function shutDownWith(options: JoinClusterOptions, reason: unknown): void {
  const problem = reason instanceof StartFault ? reason : new StartFault(asError(reason).message, { cause: reason });
  options.components.logger.error(`${problem.message}; shutting down`);
  shutDown(options, problem);
}

/** Shuts down only once, although a node may be replaced both as a broker and as a controller. */
function shutDown({ components: { logger }, closeStack, onEnded }: JoinClusterOptions, reason: StartFault): void {
  if (closeStack.isClosing) return;
  onEnded?.(reason);
  closeStack.close().catch((error: unknown) => logger.error(`shutdown failed: ${String(error)}`));
}

async function joinBrokers(options: JoinClusterOptions): Promise<void> {
  const { components, dataPath, links, endPoints, closeStack } = options;
  const { config, metadata, random, clock, logger, controllerChannel } = components;
  const retries = config.integer('controlled.shutdown.max.retries');
  const leaveMsMax = retries * config.integer('controlled.shutdown.retry.backoff.ms');
  let areLogsChecked = false;
  const lifecycle = new BrokerLifecycle({
    nodeId: config.nodeId,
    clusterId: metadata.image.clusterId,
    incarnationId: random.uuid(),
    rack: config.rack,
    logDirs: dataPath.directories.online.map(({ id }) => id),
    previousBrokerEpoch: BigInt(dataPath.lastStop?.brokerEpoch ?? -1),
    metadata,
    channel: controllerChannel,
    clock,
    logger,
    heartbeatMs: config.integer('broker.heartbeat.interval.ms'),
    sessionTimeoutMs: config.integer('broker.session.timeout.ms'),
    joinMsMax: joinMsMax(config),
    leaveMsMax: config.flag('controlled.shutdown.enable') ? leaveMsMax : 0,
    isDiskHung: options.isDiskHung,
    areLogsChecked: () => areLogsChecked,
    offlineLogDirs: () => dataPath.offlineDirs(),
    onEnded: (reason) => shutDown(options, reason),
  });
  // Reconnect with a heartbeat immediately, because the controller suspects brokers whose connection has closed.
  links.peers.onLost((id) => {
    if (id === metadata.role.leaderId) lifecycle.heartbeatNow();
  });
  dataPath.onDirectoryFailed = () => lifecycle.heartbeatNow();
  closeStack.add(() => lifecycle.shutDown());
  await lifecycle.register(endPoints);
  // Only after the broker registration: a duplicate process must not replace the live node's controller registration.
  await Promise.all([joinControllers(options), lifecycle.waitUntilCaughtUp()]);
  if (components.authorizer !== undefined) components.authorizer.isLoaded = true;
  await openLogs(options, lifecycle.epoch);
  areLogsChecked = true;
  lifecycle.heartbeatNow();
  await dataPath.replicate({ brokerEpoch: () => lifecycle.epoch, peers: links.peers, controller: controllerChannel });
  dataPath.startDirectoryReports();
  const { nodeId } = config;
  const sessionTimeoutMs = config.integer('broker.session.timeout.ms');
  const monitor = new ImpairmentMonitor({ ...components, nodeId, peers: links.peers, lifecycle, sessionTimeoutMs });
  closeStack.add(async () => monitor.close());
  await lifecycle.waitUntilUnfenced();
}

/** Opens the logs, and reports those that have lost records. */
async function openLogs(
  { components, disk, dataPath, closeStack }: JoinClusterOptions,
  brokerEpoch: bigint,
): Promise<void> {
  const { config, metadata, clock, controllerChannel: controller } = components;
  const missing = await checkPartitions({ config, disk }, metadata);
  await metadata.release();
  const isClosing = (): boolean => closeStack.isClosing;
  const report = { nodeId: config.nodeId, brokerEpoch, controller, clock, timeoutMs: joinMsMax(config), isClosing };
  await reportLostReplicas(report, dataPath.findLosses(missing));
}

/** How long this node may take from startup until it is unfenced. */
export function joinMsMax(config: BrokerConfig): number {
  return config.integer('initial.broker.registration.timeout.ms');
}

/** Starts the periodic leader elections. A single node does not need them. */
export function startPeriodicElections(
  config: BrokerConfig,
  metadata: MetadataManager,
  {
    clock,
    logger,
    peers,
    activeController,
  }: Pick<Dependencies, 'clock' | 'logger' | 'peers'> & { readonly activeController: ActiveController },
  closeStack: CloseStack,
): void {
  const balances = config.flag('auto.leader.rebalance.enable');
  const rounds = new PeriodicElections({
    metadata,
    clock,
    logger,
    balanceMs: balances ? config.integer('leader.imbalance.check.interval.seconds') * 1000 : Infinity,
    uncleanMs: config.integer('unclean.leader.election.interval.ms'),
    impairments: () => activeController.impairmentContext,
    liveness: () => activeController.livenessContext,
    surveyLogs: () => surveyReplicaLogs(metadata.image, peers),
  });
  closeStack.add(async () => rounds.close());
}
