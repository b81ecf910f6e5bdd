import {
  ApiError,
  asError,
  type Clock,
  type Compression,
  type Crc32c,
  type Disk,
  type Logger,
  type Random,
  type Uuid,
} from '@trunkline/kernel';
import { type CleanStop, type LogCleaner, type LogIdentity, ProducerBudget } from '@trunkline/broker-log';
import { brokerConfigText, type MetadataManager, type ProducerIdBlock } from '@trunkline/broker-metadata';
import { AllocateProducerIds, errorName } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../config/broker-config.js';
import type { ResourceLimits } from '../config/resource-limits.js';
import { DirectoryAssignments } from '../directories/directory-assignments.js';
import { LogDirectories } from '../directories/log-directories.js';
import type { FoundDirectory } from '../directories/log-directory.js';
import type { MissingDirectory } from '../directories/partition-check.js';
import { CopyThrottle } from '../directories/copy-throttle.js';
import { Fetches } from '../fetch/fetches.js';
import { nearestReplica } from '../fetch/nearest-replica.js';
import { MemoryBudget } from '../server/memory-budget.js';
import { RateLimitedLog } from '../core/rate-limited-log.js';
import type { ControllerChannel } from '../peers/controller-channel.js';
import type { Peers } from '../peers/peers.js';
import { ProducerIds } from '../transactions/producer-ids.js';
import type { Partition } from '../replica/partition.js';
import { cleanerConfigOf, startLogCleaner } from '../replica/log-cleaning.js';
import { Purgatory } from '../replica/purgatory.js';
import { warnOfDoubtfulLeaders } from '../replica/recovery/doubtful-leaders.js';
import { keepCommitted } from '../replica/recovery/keep-committed.js';
import { LostRecords } from '../replica/recovery/lost-records.js';
import { ReplicaRecovery } from '../replica/recovery/replica-recovery.js';
import { ReplicaManager } from '../replica/replica-manager.js';
import { Replication, type ReplicationPeers } from '../replica/replication.js';
import { replicationSettings } from '../replica/replication-settings.js';
import { ReplicaFlows } from '../replica/throttle/replica-flows.js';
import { LateTransactions } from '../replica/transactions/late-transactions.js';
import { MarkerWriter } from '../replica/transactions/marker-writer.js';
import { UnsyncedTopics } from '../replica/unsynced-topics.js';
import { WatermarkCheckpoints } from '../replica/watermark-checkpoints.js';

export interface DataPathOptions {
  readonly config: BrokerConfig;
  readonly limits: ResourceLimits;
  readonly metadata: MetadataManager;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
  readonly compression: Compression;
  readonly peers: Peers;
  readonly controllerChannel: ControllerChannel;
  /** The directories of `log.dirs`, locked by this node. */
  readonly found: readonly FoundDirectory[];
  /** Called when all directories, or the metadata directory, have failed. `why` is meant for the operator. */
  readonly onAllLost: (why: string) => void;
}

const MOVE_RATE = 'replica.alter.log.dirs.io.max.bytes.per.second';

/**
 * How long a producer waits for a block of ids. It then tries another broker, which may be able to reach the
 * controller.
 */
const ALLOCATE_MS_MAX = 1_000;

function producerBudgetOf({ limits, logger, clock }: DataPathOptions): ProducerBudget {
  const log = new RateLimitedLog(logger, clock, 1);
  return new ProducerBudget(limits.producerEntriesMax, (count) => {
    log.warn(
      `the state of ${count} recently active producers was evicted, so their retries may be stored twice; ` +
        `reuse producers, or raise --max-old-space-size or trunkline.producer.state.max.entries (${limits.producerEntriesMax})`,
    );
  });
}

/** Wires together the components that store, serve and replicate records. */
export class DataPath {
  readonly replicas: ReplicaManager;
  readonly delayed: Purgatory;
  readonly fetches: Fetches;
  readonly markers: MarkerWriter;
  readonly lateTransactions: LateTransactions;
  readonly flows: ReplicaFlows;
  readonly producerIds: ProducerIds;
  readonly cleaner: LogCleaner;
  /** Undefined if the node is alone, because only elections depend on it. */
  readonly unsyncedTopics: UnsyncedTopics | undefined;
  /** Called when a directory fails, after it has been taken offline. */
  onDirectoryFailed: (() => void) | undefined;
  readonly #assignments: DirectoryAssignments;
  readonly #lostRecords: LostRecords;
  #checkpoints: WatermarkCheckpoints | undefined;
  #replication: Replication | undefined;
  #recovery: ReplicaRecovery | undefined;
  #closed = false;
  #ownEpoch: (() => bigint) | undefined;

  private constructor(
    private readonly options: DataPathOptions,
    readonly directories: LogDirectories,
  ) {
    const { config, metadata, clock, random, logger } = options;
    const { nodeId, statics } = config;
    const { lagMaxMs } = replicationSettings(config);
    const isHeld = !config.cluster.isAlone;
    // With several directories, opening is also what locates a replica and resumes its move.
    const lazyOpenThreshold =
      directories.all.length === 1 ? config.integer('trunkline.log.lazy.open.threshold') : Infinity;
    this.#lostRecords = new LostRecords({
      clock,
      logger,
      logDirs: config.logDirs,
      wasShutDownCleanly: directories.lastStop !== undefined,
      knownWatermark: (identity) => directories.knownWatermark(identity),
      knownEnd: (identity) => directories.knownEnd(identity),
      knownLastEpoch: (identity) => directories.knownLastEpoch(identity),
      wasUnsynced: (topicId) => this.unsyncedTopics?.has(topicId) === true,
      requestEpoch: config.cluster.isAlone ? (identity) => this.#requestEpoch(identity) : undefined,
    });
    this.replicas = new ReplicaManager({
      nodeId,
      clock,
      lagMaxMs,
      statics,
      logs: directories,
      logger,
      isHeld,
      lazyOpenThreshold,
      lostRecords: this.#lostRecords,
      keepCommitted: (partition, to) => keepCommitted(directories, this.#lostRecords, logger, partition, to),
      maySkipSync: (topicId) => this.unsyncedTopics?.maySkipSync(topicId) ?? true,
    });
    const dirs = (): readonly string[] => directories.online.map(({ path }) => path);
    const unsynced = { nodeId, statics, disk: options.disk, clock, logger, replicas: this.replicas, dirs };
    this.unsyncedTopics = config.cluster.isAlone ? undefined : new UnsyncedTopics(unsynced);
    this.#assignments = new DirectoryAssignments({
      nodeId,
      clock,
      controller: options.controllerChannel,
      brokerEpoch: () => this.#epoch,
      directoryOf: (identity) => directories.placed(identity)?.at.id,
    });
    directories.onPlaced = (identity, directory) => this.#assignments.placed(identity, directory);
    directories.onFailed = (directory, reason) => this.#directoryFailed(directory.path, reason);
    this.markers = new MarkerWriter(this.replicas, clock, options.crc32c);
    const timeoutMsMax = config.integer('transaction.max.timeout.ms');
    const partitions = (): Iterable<Partition> => this.replicas.partitions();
    this.lateTransactions = new LateTransactions({ clock, logger, timeoutMsMax, partitions });
    this.delayed = new Purgatory(clock);
    this.fetches = new Fetches({
      clock,
      random,
      replicas: this.replicas,
      delayed: this.delayed,
      bytesMax: config.integer('fetch.max.bytes'),
      memory: new MemoryBudget(config.limits.queuedResponseBytesMax),
      sessionSlotsMax: config.integer('max.incremental.fetch.session.cache.slots'),
      sessionPartitionsMax: options.limits.sessionPartitionsMax,
      parkedPartitionsMax: options.limits.parkedPartitionsMax,
      nearest: (...of) => nearestReplica(metadata.image, ...of),
    });
    this.flows = new ReplicaFlows(clock, statics, {
      windowMs: 1000 * config.integer('replication.quota.window.size.seconds'),
      count: config.integer('replication.quota.window.num'),
    });
    this.producerIds = new ProducerIds(() => this.#allocateProducerIds());
    this.cleaner = startLogCleaner(options, directories);
  }

  /** Opens the logs of the partitions that are assigned to this node, and subscribes to metadata changes. */
  static async open(options: DataPathOptions): Promise<DataPath> {
    const { config, metadata } = options;
    const { clock } = options;
    const bytesPerSecond = (): number =>
      Number(brokerConfigText(metadata.image.configs, config.statics, MOVE_RATE) ?? Infinity);
    const throttle = new CopyThrottle(clock, bytesPerSecond);
    const directories = await LogDirectories.open({
      ...options,
      producerBudget: producerBudgetOf(options),
      pace: (bytes) => throttle.take(bytes),
      config: {
        retentionCheckMs: config.integer('log.retention.check.interval.ms'),
        checkpointMs: config.integer('log.flush.offset.checkpoint.interval.ms'),
        strayRetentionMs: config.integer('trunkline.stray.retention.ms'),
        reserveBytes: config.integer('trunkline.disk.reserve.bytes'),
      },
    });
    const path = new DataPath(options, directories);
    await path.unsyncedTopics?.load();
    await metadata.subscribe(async (delta, image) => {
      path.flows.apply(delta, image);
      if (delta.changedConfigs.length > 0) path.cleaner.reconfigure(cleanerConfigOf(options, image));
      if (path.unsyncedTopics !== undefined) await path.unsyncedTopics.mark(delta, image);
      await path.replicas.apply(delta, image);
      path.unsyncedTopics?.unmarkRecovered();
      if (directories.all.length > 1) path.#assignments.compare(delta, image);
    });
    await metadata.subscribe(warnOfDoubtfulLeaders(path.replicas, options.logger));
    path.lateTransactions.start();
    return path;
  }

  /**
   * Logs the records that are missing since the previous run, and returns the replicas that no election may trust. Call
   * it once the logs are open.
   */
  findLosses(missing: readonly MissingDirectory[]): readonly LogIdentity[] {
    const { metadata } = this.options;
    // A sole replica that does not open loses nothing by waiting for its files.
    const unreadable = [...this.replicas.offline()].flatMap(({ identity, fault }) => {
      const { replicas = [] } = metadata.image.topics.byId(identity.topicId)?.partitions[identity.partition] ?? {};
      return fault !== 'shortage' && replicas.length > 1 ? [identity] : [];
    });
    const withoutStart = [...this.replicas.partitions()]
      .filter(({ log, isReplicated }) => log.hasLostStart === true && isReplicated)
      .map(({ topic, topicId, index }) => ({ topic, topicId, partition: index }));
    return [...this.#lostRecords.report(missing), ...unreadable, ...withoutStart];
  }

  /** Nothing may wait for the result, because a metadata change can itself be waiting for the log to open. */
  #requestEpoch({ topic, topicId, partition }: LogIdentity): void {
    const { metadata, config, logger } = this.options;
    metadata
      .submit((controller) => controller.startNewEpoch(config.nodeId, topicId, partition))
      .catch((reason: unknown) => {
        logger.error(`${topic}-${partition} stays offline until the broker restarts: ${asError(reason).message}`);
      });
  }

  /** Starts checkpointing the high watermarks of a single node. In a cluster, {@link replicate} does that. */
  startCheckpoints(): void {
    const { config, clock, logger } = this.options;
    const { checkpointMs } = replicationSettings(config);
    this.#checkpoints = new WatermarkCheckpoints({ replicas: this.replicas, clock, logger }, checkpointMs);
  }

  /**
   * Starts leading, replicating and proposing ISR changes under the broker's epoch (KIP-903). Call it once the broker
   * is registered and its metadata includes the registration: older metadata may describe a previous run whose records
   * are lost. Resolves when this node leads its partitions.
   */
  async replicate(cluster: ReplicationPeers): Promise<void> {
    const { config, clock, crc32c, logger } = this.options;
    const settings = replicationSettings(config);
    const { replicas, flows } = this;
    const { nodeId } = config;
    this.#ownEpoch = cluster.brokerEpoch;
    this.#replication = new Replication({
      ...cluster,
      nodeId,
      replicas,
      clock,
      crc32c,
      logger,
      settings,
      flow: flows.follower,
    });
    this.#checkpoints = this.#replication.checkpoints;
    // The previous run may have crashed between a follower's append and the checkpoint that must precede its next fetch.
    await this.#checkpoints.write();
    await replicas.release();
    this.unsyncedTopics?.onRegistered();
  }

  async #allocateProducerIds(): Promise<ProducerIdBlock> {
    const { config, controllerChannel } = this.options;
    const request = { brokerId: config.nodeId, brokerEpoch: this.#epoch };
    const response = await controllerChannel.request(AllocateProducerIds, request, ALLOCATE_MS_MAX);
    if (response.errorCode !== 0)
      throw new ApiError(errorName(response.errorCode), 'the controller did not allocate producer ids');
    return { first: response.producerIdStart, size: BigInt(response.producerIdLen) };
  }

  /**
   * The directories in which a log write has failed. As in Kafka, other replicas take over their partitions, and
   * nothing is replicated to them until the next start.
   */
  offlineDirs(): readonly Uuid[] {
    const { offlineIds, all } = this.directories;
    if (offlineIds.length === all.length) this.#replication?.close();
    return offlineIds;
  }

  #directoryFailed(path: string, reason: Error): void {
    this.onDirectoryFailed?.();
    const { online, all } = this.directories;
    const { config, onAllLost } = this.options;
    if (all.length === 1) return; // Its other logs may be healthy; the controller decides what to do.
    const why = online.length === 0 ? 'all data directories are offline' : 'it also holds the metadata';
    if (online.length === 0 || path === config.dataDir) {
      onAllLost(`the data directory ${path} has failed, and ${why}: ${reason.message}`);
    }
  }

  /** The clean shutdown that the directories prove for the previous run. Undefined if it was not clean. */
  get lastStop(): CleanStop | undefined {
    return this.directories.lastStop;
  }

  /** Prefers this run's own epoch to the metadata, where another process may have registered under the same id. */
  get #epoch(): bigint {
    const { metadata, config } = this.options;
    return this.#ownEpoch?.() ?? metadata.image.brokers.get(config.nodeId)?.epoch ?? -1n;
  }

  /**
   * Starts reporting to the controller which directory holds each replica, and which replicas need recovery. Call it
   * once the broker is registered.
   */
  startDirectoryReports(): void {
    if (this.#closed) return;
    this.#assignments.start();
    const { config, clock, logger, peers, controllerChannel: controller } = this.options;
    const { replicas, directories } = this;
    const node = { nodeId: config.nodeId, brokerEpoch: () => this.#epoch, peers, controller };
    this.#recovery = new ReplicaRecovery({ ...node, clock, logger, replicas, directories });
  }

  /**
   * Sets aside the data of replicas that are no longer assigned here, which a crash during deletion leaves behind. Call
   * it only once the metadata is up to date; before that every topic looks deleted. A failure is only logged, because
   * stray data blocks nothing.
   */
  async setAsideStrays(): Promise<void> {
    const { metadata, logger, config } = this.options;
    try {
      const isKnown = (topicId: string, partition: number): boolean => {
        const replicas = metadata.image.topics.byId(topicId as Uuid)?.partitions[partition]?.replicas;
        return replicas?.includes(config.nodeId) === true;
      };
      const strays = await this.directories.setAsideStrays(isKnown, [...this.replicas.unopened()]);
      for (const dir of strays)
        logger.warn('set aside a stray partition that is no longer assigned to this broker', { dir });
    } catch (reason) {
      logger.error(`could not scan for stray partitions: ${asError(reason).message}`);
    }
  }

  /** Completes waiting requests, flushes and closes the logs, and writes the clean-shutdown marker. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.replicas.stopOpening();
    this.lateTransactions.close();
    this.#recovery?.close();
    this.#replication?.close();
    this.#checkpoints?.close();
    this.#lostRecords.close();
    this.#assignments.close();
    this.delayed.close();
    this.replicas.close();
    await this.cleaner.close();
    await this.unsyncedTopics?.close();
    await this.#checkpoints?.write(true);
    // A cluster node opens no log until it has caught up with the metadata.
    const hasUnopenedLogs = this.replicas.image === undefined || this.replicas.unopenedCount > 0;
    await this.directories.close(Number(this.#epoch), hasUnopenedLogs);
  }
}
