import { type Clock, type Disk, type Logger, asError } from '@trunkline/kernel';
import type { Endpoint, MetadataManager } from '@trunkline/metadata';
import type { BrokerConfig } from '../config.js';
import type { DataPath } from '../data-path.js';
import { checkPartitions } from '../directories/partition-check.js';
import type { Opened } from '../opened.js';
import type { Parts } from '../parts.js';
import { StartFault } from '../start-fault.js';
import { BrokerLife } from './broker-life.js';
import { ClockWatch } from './clock-watch.js';
import type { ClusterLinks } from './cluster-links.js';
import { registerController } from './controller-registration.js';
import { ControllerRounds } from './controller-rounds.js';

export interface JoinClusterOptions {
  readonly parts: Parts;
  readonly disk: Disk;
  readonly dataPath: DataPath;
  readonly links: ClusterLinks;
  readonly opened: Opened;
  /** The addresses at which nodes and clients reach this broker. */
  readonly endPoints: readonly Endpoint[];
  /** Called if the cluster rejects or replaces this node. */
  readonly onEnded: ((reason: StartFault) => void) | undefined;
}

/** Joins the cluster as a broker, a controller or both, according to `process.roles`. */
export async function joinCluster(options: JoinClusterOptions): Promise<void> {
  const { parts, opened } = options;
  const { config, clock, logger, metrics, controllerChannel: channel } = parts;
  const { nodeId, cluster } = config;
  const skewMsMax = config.integer('trunkline.clock.skew.max.ms');
  const watch = new ClockWatch({ nodeId, channel, clock, logger, metrics, skewMsMax, joinMsMax: joinMsMax(config) });
  opened.add(async () => watch.close());
  if (!cluster.isBroker) {
    // A controller-only node does not wait for a leader, because the election may be waiting for this node.
    Promise.all([watch.start(), joinControllers(options)]).catch((reason: unknown) => endWith(options, reason));
    return;
  }
  await watch.start();
  await joinBrokers(options);
}

/** Registers as a controller if the node has that role. */
async function joinControllers(options: JoinClusterOptions): Promise<void> {
  const { parts, endPoints, opened } = options;
  const { config, metadata, random, clock, logger, controllerChannel: channel } = parts;
  const { isController, controllerListener } = config.cluster;
  if (!isController) return;
  await registerController({
    nodeId: config.nodeId,
    incarnationId: random.uuid(),
    endPoints: endPoints.filter(({ name }) => name === controllerListener),
    metadata,
    channel,
    clock,
    logger,
    isClosing: () => opened.isClosing,
    onReplaced: (reason) => endWith(options, reason),
  });
}

function endWith(options: JoinClusterOptions, reason: unknown): void {
  const fault = reason instanceof StartFault ? reason : new StartFault(asError(reason).message, { cause: reason });
  options.parts.logger.error(`${fault.message}; shutting down`);
  end(options, fault);
}

/** Shuts down only once, although a node may be replaced both as a broker and as a controller. */
function end({ parts: { logger }, opened, onEnded }: JoinClusterOptions, reason: StartFault): void {
  if (opened.isClosing) return;
  onEnded?.(reason);
  opened.close().catch((error: unknown) => logger.error(`shutdown failed: ${String(error)}`));
}

async function joinBrokers(options: JoinClusterOptions): Promise<void> {
  const { parts, dataPath, links, endPoints, opened } = options;
  const { config, metadata, random, clock, logger, controllerChannel } = parts;
  const retries = config.integer('controlled.shutdown.max.retries');
  const leaveMsMax = retries * config.integer('controlled.shutdown.retry.backoff.ms');
  const life = new BrokerLife({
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
    offlineLogDirs: () => dataPath.offlineDirs(),
    onEnded: (reason) => end(options, reason),
  });
  // Reconnect with a heartbeat immediately, because the controller suspects brokers whose connection has closed.
  links.peers.onLost((id) => {
    if (id === metadata.role.leaderId) life.beatNow();
  });
  dataPath.onDirectoryFailed = () => life.beatNow();
  opened.add(() => life.leave());
  await life.register(endPoints);
  // Only after the broker registration: a duplicate process must not replace the live node's controller registration.
  await Promise.all([joinControllers(options), life.caughtUp()]);
  await checkPartitions({ config, disk: options.disk, logger }, metadata);
  await metadata.release();
  await dataPath.replicate({ brokerEpoch: () => life.epoch, peers: links.peers, controller: controllerChannel });
  dataPath.tellDirectories();
  await life.letIn();
}

/** How long this node may take from startup until it is unfenced. */
export function joinMsMax(config: BrokerConfig): number {
  return config.integer('initial.broker.registration.timeout.ms');
}

/** Starts the periodic leader elections. A single node does not need them. */
export function openRounds(
  config: BrokerConfig,
  metadata: MetadataManager,
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
  opened: Opened,
): void {
  const balances = config.flag('auto.leader.rebalance.enable');
  const rounds = new ControllerRounds({
    metadata,
    clock,
    logger,
    balanceMs: balances ? config.integer('leader.imbalance.check.interval.seconds') * 1000 : Infinity,
    uncleanMs: config.integer('unclean.leader.election.interval.ms'),
  });
  opened.add(async () => rounds.close());
}
