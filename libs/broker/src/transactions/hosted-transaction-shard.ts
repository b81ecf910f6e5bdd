import {
  ApiError,
  type Clock,
  type Compression,
  type Crc32c,
  type Logger,
  asError,
  printable,
} from '@trunkline/kernel';
import {
  DEFAULT_SHARD_RUNTIME_CONFIG,
  ShardRuntime,
  type StoredTransaction,
  type TransactionConfig,
  type TransactionInput,
  type TransactionMemory,
  type TransactionRecord,
  type TransactionRequest,
  type TransactionResult,
  TransactionShard,
  transactionRecordCodec,
} from '@trunkline/broker-coordinator';
import { PartitionShardLog } from '../groups/partition-shard-log.js';
import type { Partition } from '../replica/partition.js';
import type { RateLimitedLog } from '../core/rate-limited-log.js';
import type { HostedShard } from '../groups/shard-host.js';
import type { MarkerSender } from './marker-sender.js';
import { TransactionCompleter } from './transaction-completer.js';
import type { TransactionCounters } from './transaction-stats.js';

/** What all transaction shards of a node share. */
export interface TransactionShardContext {
  readonly config: TransactionConfig;
  readonly memory: TransactionMemory;
  readonly counters: TransactionCounters;
  readonly sender: MarkerSender;
  readonly warnings: RateLimitedLog;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
  readonly compression: Compression;
  readonly onOutOfMemory: (transactionalId: string) => void;
}

/** Runs the transactions of one partition of `__transaction_state` for one leader epoch. */
export class HostedTransactionShard implements HostedShard {
  readonly runtime: ShardRuntime<TransactionInput, TransactionRecord, TransactionShard>;
  readonly completer: TransactionCompleter;
  /** The monotonic start of the load in progress. It is meaningful only while the runtime is not loaded. */
  loadingSinceMs = 0;
  #machine: TransactionShard | undefined;

  constructor(
    readonly partition: Partition,
    readonly coordinatorEpoch: number,
    private readonly context: TransactionShardContext,
  ) {
    const { clock, logger, crc32c, compression } = context;
    this.completer = new TransactionCompleter({
      ...context,
      coordinatorEpoch,
      complete: async (transactionalId, prepared) => {
        this.#requireWritable();
        await this.runtime.submit<void>((reply) => ({ kind: 'markers-written', transactionalId, prepared, reply }));
      },
    });
    this.runtime = new ShardRuntime({
      name: partition.name,
      config: DEFAULT_SHARD_RUNTIME_CONFIG,
      clock,
      logger,
      log: new PartitionShardLog(partition, crc32c, compression),
      codec: transactionRecordCodec,
      create: () => this.#createMachine(),
    });
  }

  load(): Promise<void> {
    return this.runtime.load();
  }

  /** Throws or rejects with the errors of `ShardRuntime.submit`. */
  submit(transactionalId: string, request: TransactionRequest): Promise<TransactionResult> {
    if (request.kind !== 'add' || !request.verifyOnly) this.#requireWritable();
    return this.runtime.submit((reply) => ({ kind: 'request', transactionalId, request, reply }));
  }

  close(): void {
    this.runtime.close();
    this.#discardMachine();
  }

  /** A rejected append makes the runtime reload the log, which retrying clients must not be able to cause. */
  #requireWritable(): void {
    try {
      this.partition.mustHaveMinIsr();
    } catch (reason) {
      throw new ApiError('COORDINATOR_NOT_AVAILABLE', asError(reason).message, { cause: reason });
    }
  }

  #createMachine(): TransactionShard {
    const { config, memory, clock, onOutOfMemory } = this.context;
    if (this.#machine?.isLoaded !== false) this.loadingSinceMs = clock.monotonicMs();
    this.#discardMachine();
    this.#machine = new TransactionShard(config, memory, {
      prepared: (transactionalId, prepared) => this.completer.start(transactionalId, prepared),
      timedOut: (transactionalId, open) => this.#onTimedOut(transactionalId, open),
      outOfMemory: onOutOfMemory,
    });
    return this.#machine;
  }

  #discardMachine(): void {
    this.#machine?.release();
    this.completer.cancel();
  }

  #onTimedOut(transactionalId: string, { timeoutMs }: StoredTransaction): void {
    const { counters, warnings } = this.context;
    counters.timedOut += 1;
    const id = printable(transactionalId, 100);
    warnings.warn(`transaction "${id}" is aborted because it exceeded its transaction.timeout.ms of ${timeoutMs}`);
  }
}
