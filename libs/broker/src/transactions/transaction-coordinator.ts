import {
  ApiError,
  type Clock,
  type Compression,
  type Crc32c,
  type Logger,
  type NodeId,
  asError,
  printable,
} from '@trunkline/kernel';
import type {
  StoredTransaction,
  TransactionConfig,
  TransactionMemory,
  TransactionRequest,
  TransactionSuccess,
} from '@trunkline/broker-coordinator';
import {
  type MetadataManager,
  TRANSACTION_STATE_TOPIC,
  type TopicAutoCreation,
  transactionsAvailable,
} from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import type { ProducerIds } from './producer-ids.js';
import type { ReplicaManager } from '../replica/replica-manager.js';
import { RateLimitedLog } from '../core/rate-limited-log.js';
import { type ShardEndpoint, ShardHost } from '../groups/shard-host.js';
import { ConnectionFence } from './connection-fence.js';
import { HostedTransactionShard, type TransactionShardContext } from './hosted-transaction-shard.js';
import type { MarkerSender } from './marker-sender.js';
import { stalledIn } from './transaction-health.js';
import type { TransactionCounters, TransactionStats } from './transaction-stats.js';

export interface TransactionCoordinatorOptions {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly autoTopics: TopicAutoCreation;
  readonly replicas: ReplicaManager;
  readonly producerIds: ProducerIds;
  readonly sender: MarkerSender;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
  readonly compression: Compression;
  /** trunkline.transaction.state.max.bytes */
  readonly stateBytesMax: number;
}

const COMPLETION_WAIT_MS = 1_000;
const PROBLEMS_SHOWN_MAX = 5;
/** Health reports a lack of memory for this long after the latest rejected request. */
const OUT_OF_MEMORY_SHOWN_MS = 60_000;
const OUT_OF_MEMORY =
  'the memory for transactions is used up; reuse transactional ids, lower transactional.id.expiration.ms, ' +
  'or raise --max-old-space-size or trunkline.transaction.state.max.bytes';
/** The key of a record in the log has an int16 length. */
const ID_BYTES_MAX = 32_767;

/** The transactions that this node coordinates: one shard for each partition of `__transaction_state` that it leads. */
export class TransactionCoordinator {
  readonly memory: TransactionMemory;
  readonly fence: ConnectionFence;
  readonly #counters: TransactionCounters = { committed: 0, aborted: 0, timedOut: 0, markerRetries: 0 };
  readonly #config: TransactionConfig;
  readonly #host: ShardHost<HostedTransactionShard>;
  readonly #warnings: RateLimitedLog;
  #outOfMemoryMs = -Infinity;

  private constructor(private readonly options: TransactionCoordinatorOptions) {
    const { config, logger, clock } = options;
    this.memory = { bytesMax: options.stateBytesMax, idBytes: 0, partitionBytes: 0 };
    this.fence = new ConnectionFence(clock);
    this.#warnings = new RateLimitedLog(logger, clock, 5);
    this.#config = {
      timeoutCheckIntervalMs: config.integer('transaction.abort.timed.out.transaction.cleanup.interval.ms'),
      idExpirationMs: config.integer('transactional.id.expiration.ms'),
      expiryCheckIntervalMs: config.integer('transaction.remove.expired.transaction.cleanup.interval.ms'),
      completionWaitMs: COMPLETION_WAIT_MS,
    };
    const context: TransactionShardContext = {
      ...options,
      config: this.#config,
      memory: this.memory,
      counters: this.#counters,
      warnings: this.#warnings,
      onOutOfMemory: (transactionalId) => this.#onOutOfMemory(transactionalId),
    };
    this.#host = new ShardHost({
      ...options,
      topic: TRANSACTION_STATE_TOPIC,
      createTopic: () => this.#createTopic(),
      createShard: (partition, leaderEpoch) => new HostedTransactionShard(partition, leaderEpoch, context),
    });
  }

  /** Starts loading the shards that this node leads, and subscribes to metadata changes. */
  static async open(options: TransactionCoordinatorOptions): Promise<TransactionCoordinator> {
    const coordinator = new TransactionCoordinator(options);
    await coordinator.#host.open();
    return coordinator;
  }

  /** Returns the address of an id's coordinator. The first call creates `__transaction_state` and waits for it. */
  async find(transactionalId: string, listenerName: string): Promise<ShardEndpoint> {
    if (!transactionsAvailable(this.options.metadata.image)) {
      throw new ApiError('COORDINATOR_NOT_AVAILABLE', 'transactions are unavailable until every broker is upgraded');
    }
    return this.#host.find(transactionalId, listenerName);
  }

  /** The node that coordinates an id, or undefined if there is none at the moment. */
  leaderOf(transactionalId: string): NodeId | undefined {
    return this.#host.leaderOf(transactionalId);
  }

  /** Resolves once the request's effect is committed. Rejects with an ApiError that has Kafka's code. */
  async submit(transactionalId: string, request: TransactionRequest): Promise<TransactionSuccess> {
    const result = await this.#shardOf(transactionalId).submit(transactionalId, request);
    if (result.kind === 'ok') return result;
    if (result.kind === 'error') throw new ApiError(result.code);
    const unusedProducerId = await this.options.producerIds.next().catch((reason: unknown) => {
      throw new ApiError('COORDINATOR_LOAD_IN_PROGRESS', asError(reason).message, { cause: reason });
    });
    return this.submit(transactionalId, request.kind === 'add' ? request : { ...request, unusedProducerId });
  }

  /** Like `submit`, for a request of protocol version 1 that its producer sent over this connection. */
  async submitFenced(
    transactionalId: string,
    request: Exclude<TransactionRequest, { kind: 'init' }>,
    connectionId: number,
  ): Promise<TransactionSuccess> {
    const { coordinatorEpoch } = this.#shardOf(transactionalId);
    const { producerId, producerEpoch } = request;
    const fenced = { producerId, producerEpoch, connectionId, scope: 'transaction', coordinatorEpoch };
    return this.fence.guard(fenced, () => this.submit(transactionalId, request));
  }

  /** The committed state of an id. Throws an ApiError if it is unknown or this node cannot tell. */
  describe(transactionalId: string): StoredTransaction {
    const stored = this.#shardOf(transactionalId).runtime.machine.transactions.get(transactionalId);
    if (stored === undefined) throw new ApiError('TRANSACTIONAL_ID_NOT_FOUND');
    return stored;
  }

  /** Every id of this node. Throws COORDINATOR_LOAD_IN_PROGRESS while the list would be incomplete. */
  *list(): Generator<readonly [transactionalId: string, stored: StoredTransaction]> {
    for (const { runtime } of this.#host.shards()) {
      if (!runtime.isLoaded) throw new ApiError('COORDINATOR_LOAD_IN_PROGRESS');
      yield* runtime.machine.transactions;
    }
  }

  /** Visits every open transaction, so it is meant for scrapes. */
  stats(): TransactionStats {
    const nowMs = this.options.clock.nowMs();
    let [transactionalIds, open, completing, oldestOpenMs] = [0, 0, 0, 0];
    for (const { runtime, completer } of this.#host.shards()) {
      if (!runtime.isLoaded) continue;
      const { transactions, timeouts } = runtime.machine;
      transactionalIds += transactions.size;
      open += timeouts.size;
      completing += [...completer.completions].length;
      for (const id of timeouts.keys()) {
        const stored = transactions.get(id);
        if (stored?.state === 'Ongoing') oldestOpenMs = Math.max(oldestOpenMs, nowMs - stored.startedMs);
      }
    }
    const stateBytes = this.memory.idBytes + this.memory.partitionBytes;
    return { ...this.#counters, transactionalIds, open, completing, oldestOpenMs, stateBytes };
  }

  /** Describes a few of the things that cannot make progress. Visits every id, so it is meant for probes. */
  problems(): readonly string[] {
    const nowMs = this.options.clock.monotonicMs();
    const problems = nowMs - this.#outOfMemoryMs < OUT_OF_MEMORY_SHOWN_MS ? [OUT_OF_MEMORY] : [];
    for (const shard of this.#host.shards()) {
      for (const problem of stalledIn(shard, nowMs, this.#config.timeoutCheckIntervalMs)) {
        if (problems.push(problem) >= PROBLEMS_SHOWN_MAX) return problems;
      }
    }
    return problems;
  }

  /** Prepares for shutdown: requests that wait for a completion get NOT_COORDINATOR, and pending writes complete. */
  drain(): void {
    for (const { runtime } of this.#host.shards()) runtime.drain();
  }

  close(): void {
    this.#host.close();
  }

  /** Clients retry FindCoordinator without showing its message, so the reason for a failure goes into the log. */
  async #createTopic(): Promise<void> {
    try {
      await this.options.autoTopics.createTransactionStateTopic();
    } catch (reason) {
      const why = asError(reason).message;
      this.#warnings.warn(`transactions are unavailable because ${TRANSACTION_STATE_TOPIC} cannot be created: ${why}`);
      throw reason;
    }
  }

  #shardOf(transactionalId: string): HostedTransactionShard {
    if (transactionalId === '') throw new ApiError('INVALID_REQUEST', 'the transactional id is empty');
    const mayBeTooLong = 3 * transactionalId.length > ID_BYTES_MAX;
    if (mayBeTooLong && new TextEncoder().encode(transactionalId).byteLength > ID_BYTES_MAX) {
      throw new ApiError('INVALID_REQUEST', `the transactional id is longer than ${ID_BYTES_MAX} bytes`);
    }
    return this.#host.shardOf(transactionalId);
  }

  #onOutOfMemory(transactionalId: string): void {
    this.#outOfMemoryMs = this.options.clock.monotonicMs();
    const id = printable(transactionalId, 100);
    this.#warnings.warn(`a request of transaction "${id}" was rejected: ${OUT_OF_MEMORY}`, { ...this.memory });
  }
}
