import { ApiError, type Clock, type Logger, type Timer, asError } from '@trunkline/kernel';
import { LoadedShard, type PendingRequest, type ShardEvents } from './loaded-shard.js';
import { LogKeeper } from './log-keeper.js';
import type { Now, RecordCodec, Reply, ShardLog, ShardMarker, StateMachine } from './state-machine.js';

/** Limits and timeouts of one shard's runtime. */
export interface ShardRuntimeConfig {
  /** offsets.commit.timeout.ms: how long an append may take before the requests that wait for it fail. */
  readonly commitTimeoutMs: number;
  /** Maximum number of pending requests per shard, including parked ones. */
  readonly requestsMax: number;
  /** The log size below which no snapshot is taken. */
  readonly snapshotBytesMin: number;
  /** The delay before a failed load is retried. */
  readonly reloadDelayMs: number;
}

export const DEFAULT_SHARD_RUNTIME_CONFIG: ShardRuntimeConfig = Object.freeze({
  commitTimeoutMs: 5_000,
  requestsMax: 50_000,
  snapshotBytesMin: 4 * 1024 * 1024,
  reloadDelayMs: 1_000,
});

export interface ShardRuntimeOptions<Input, Record, Machine extends StateMachine<Input, Record>> {
  /** For log lines: `__consumer_offsets-7`. */
  readonly name: string;
  readonly config: ShardRuntimeConfig;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly log: ShardLog;
  readonly codec: RecordCodec<Record>;
  /** Creates an empty state machine. Called for each load. */
  readonly create: () => Machine;
}

/**
 * Runs one shard's state machine over its log.
 *
 * No response is sent and no durable state is visible before its records are committed. If an append fails, the machine
 * is discarded with its unwritten state, all pending requests fail, and the shard is rebuilt from the log. A request
 * waits at most twice the commit timeout for the log, and until the machine's own deadlines for other members.
 */
export class ShardRuntime<Input, Record, Machine extends StateMachine<Input, Record>> {
  readonly #options: ShardRuntimeOptions<Input, Record, Machine>;
  readonly #requests = new Set<PendingRequest>();
  #machine: Machine | undefined;
  #shard: LoadedShard<Input, Record> | undefined;
  #unavailableError: ApiError = new ApiError('COORDINATOR_LOAD_IN_PROGRESS');
  /** The timer that retries a failed load, or that warns about a slow one. */
  #loading: Timer | undefined;
  #draining = false;
  #closed = false;

  constructor(options: ShardRuntimeOptions<Input, Record, Machine>) {
    this.#options = options;
  }

  /**
   * The committed state, for reading. While the shard is not loaded it throws the ApiError that `submit` rejects with.
   */
  get machine(): Machine {
    if (this.#machine === undefined) throw this.#unavailableError;
    return this.#machine;
  }

  get isLoaded(): boolean {
    return this.#machine !== undefined;
  }

  /** Whether it serves requests, and no exclusive decision about this key waits for the log. */
  isSettled(key: string): boolean {
    return !this.#draining && this.#shard?.isChanging(key) === false;
  }

  get now(): Now {
    const { clock } = this.#options;
    return { wallMs: clock.nowMs(), monotonicMs: clock.monotonicMs() };
  }

  /** The number of pending requests. */
  get unanswered(): number {
    return this.#requests.size;
  }

  /**
   * Builds the state from the log. Resolves when the log has been read or reading has failed. A failed load is retried
   * after a delay.
   *
   * A new leader's log may end in records that are not committed and may never be. Until they are, the shard stays in
   * COORDINATOR_LOAD_IN_PROGRESS. The promise does not wait for that, because the commit depends on other replicas,
   * which may in turn depend on the caller.
   */
  async load(): Promise<void> {
    const { clock, codec, config, create, log } = this.#options;
    const machine = create();
    const keeper = new LogKeeper(log, codec, clock, config.snapshotBytesMin);
    try {
      await keeper.readAll(
        (record) => machine.replay(record),
        () => !this.#closed,
        (marker) => machine.replayMarker?.(marker),
      );
    } catch (reason) {
      this.#onLoadFailed(asError(reason));
      return;
    }
    if (this.#closed) return;
    const committed = log.whenCommitted();
    if (committed === undefined) this.#serve(machine, keeper);
    else void this.#serveWhen(committed, machine, keeper);
  }

  async #serveWhen(committed: Promise<void>, machine: Machine, keeper: LogKeeper<Record>): Promise<void> {
    const { clock, config, logger, name } = this.#options;
    const warning = clock.after(config.commitTimeoutMs, () => {
      logger.warn(`${name}: the coordinator is unavailable until enough in-sync replicas have the loaded records`);
    });
    this.#loading = warning;
    try {
      await committed;
    } catch (reason) {
      this.#onLoadFailed(asError(reason));
      return;
    } finally {
      warning.cancel();
    }
    if (!this.#closed) this.#serve(machine, keeper);
  }

  #onLoadFailed(reason: Error): void {
    if (this.#closed) return;
    const { clock, config, logger, name } = this.#options;
    // A shard that has lost leadership is about to be closed, which is not an error for the operator.
    const isExpected = reason instanceof ApiError && reason.code === 'NOT_LEADER_OR_FOLLOWER';
    logger[isExpected ? 'debug' : 'error'](`${name}: the coordinator's state could not be loaded`, {
      reason: reason.message,
    });
    this.#unavailableError = new ApiError('NOT_COORDINATOR', `${name} could not be loaded`);
    this.#loading = clock.after(config.reloadDelayMs, () => void this.load());
  }

  /** Starts serving. Every record that the machine has replayed is committed. */
  #serve(machine: Machine, keeper: LogKeeper<Record>): void {
    const { clock, config, logger, name } = this.#options;
    const events: ShardEvents = {
      timedOut: (isStuck) => this.#onCommitTimeout(isStuck),
      rejected: (request, reason) => this.#fail(request, toCoordinatorError(asError(reason))),
      failed: (reason, wasSnapshot) => this.#onAppendFailed(reason, wasSnapshot),
    };
    this.#machine = machine;
    this.#shard = new LoadedShard(machine, keeper, clock, config.commitTimeoutMs, events);
    logger.debug(`${name}: loaded`, { records: keeper.records, live: machine.entries });
  }

  /**
   * Submits a request and resolves with its response once all records that the response depends on are committed.
   *
   * @throws {ApiError} COORDINATOR_LOAD_IN_PROGRESS; COORDINATOR_NOT_AVAILABLE if too many requests are pending or the
   * append timed out, in which case the request may still take effect; NOT_COORDINATOR if the shard was closed or its
   * log failed.
   */
  submit<Result>(createInput: (reply: Reply<Result>) => Input): Promise<Result> {
    return this.#accept<Result>((shard, request, reply) => shard.submit({ input: createInput(reply), request }));
  }

  /**
   * Ends a producer's transaction in this shard. Resolves once the marker is committed and applied.
   *
   * @throws {ApiError} The errors of `submit`; INVALID_PRODUCER_EPOCH or TRANSACTION_COORDINATOR_FENCED from the log.
   */
  writeMarker(marker: ShardMarker): Promise<void> {
    return this.#accept<void>((shard, request, reply) => shard.submitMarker(marker, request, reply));
  }

  #accept<Result>(
    start: (shard: LoadedShard<Input, Record>, request: PendingRequest, reply: Reply<Result>) => void,
  ): Promise<Result> {
    const { config, name } = this.#options;
    const shard = this.#shard;
    if (shard === undefined || this.#draining) return Promise.reject(this.#unavailableError);
    if (this.#requests.size >= config.requestsMax) {
      return Promise.reject(
        new ApiError('COORDINATOR_NOT_AVAILABLE', `${name}: ${config.requestsMax} requests are already pending`),
      );
    }
    return new Promise((resolve, reject) => {
      const request: PendingRequest = { fail: reject, key: '', waitsForLog: false, settled: false };
      this.#requests.add(request);
      start(shard, request, (response) => {
        request.settled = true;
        this.#requests.delete(request);
        resolve(response);
      });
    });
  }

  /**
   * Stops accepting requests. Those that wait for other members fail with NOT_COORDINATOR; in-flight writes complete.
   */
  drain(): void {
    this.#draining = true;
    this.#unavailableError = new ApiError('NOT_COORDINATOR');
    for (const request of this.#requests) if (!request.waitsForLog) this.#fail(request, this.#unavailableError);
  }

  /** Stops accepting requests and fails the pending ones with NOT_COORDINATOR. Records not yet appended are dropped. */
  close(): void {
    this.#closed = true;
    this.#loading?.cancel();
    this.#unavailableError = new ApiError('NOT_COORDINATOR');
    this.#unload(this.#unavailableError);
  }

  #onCommitTimeout(isStuck: (key: string) => boolean): void {
    const { logger, name, config } = this.#options;
    logger.warn(`${name}: an append has not been committed in time`, { commitTimeoutMs: config.commitTimeoutMs });
    const reason = new ApiError(
      'COORDINATOR_NOT_AVAILABLE',
      `${name}: not committed within ${config.commitTimeoutMs} ms`,
    );
    for (const request of this.#requests) {
      if (request.waitsForLog || isStuck(request.key)) this.#fail(request, reason);
    }
  }

  #onAppendFailed(reason: unknown, wasSnapshot: boolean): void {
    const { clock, config, logger, name } = this.#options;
    const error = asError(reason);
    logger.error(`${name}: an append failed; reloading the shard`, { reason: error.message });
    this.#unavailableError = new ApiError('COORDINATOR_LOAD_IN_PROGRESS');
    this.#unload(toCoordinatorError(error));
    // The snapshot is due again as soon as the log is loaded, so a log that rejects it would be read in a tight loop.
    if (wasSnapshot) this.#loading = clock.after(config.reloadDelayMs, () => void this.load());
    else void this.load();
  }

  #unload(reason: ApiError): void {
    this.#shard?.stop();
    this.#shard = undefined;
    this.#machine = undefined;
    for (const request of this.#requests) this.#fail(request, reason);
  }

  #fail(request: PendingRequest, reason: ApiError): void {
    request.settled = true;
    this.#requests.delete(request);
    request.fail(reason);
  }
}

const NOT_AVAILABLE_CAUSES = new Set([
  'UNKNOWN_TOPIC_OR_PARTITION',
  'NOT_ENOUGH_REPLICAS',
  'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
  'REQUEST_TIMED_OUT',
  'THROTTLING_QUOTA_EXCEEDED',
]);
const NOT_COORDINATOR_CAUSES = new Set(['NOT_LEADER_OR_FOLLOWER', 'KAFKA_STORAGE_ERROR']);
/** Errors about the producer of a transactional record or marker, which its sender handles. */
const PRODUCER_CAUSES = new Set(['INVALID_PRODUCER_EPOCH', 'INVALID_TXN_STATE', 'TRANSACTION_COORDINATOR_FENCED']);

/** Maps a log error to a coordinator error, because group clients do not expect partition error codes. */
function toCoordinatorError(reason: Error): ApiError {
  const code = reason instanceof ApiError ? reason.code : '';
  if (reason instanceof ApiError && PRODUCER_CAUSES.has(code)) return reason;
  if (NOT_AVAILABLE_CAUSES.has(code)) return new ApiError('COORDINATOR_NOT_AVAILABLE', reason.message);
  if (NOT_COORDINATOR_CAUSES.has(code)) return new ApiError('NOT_COORDINATOR', reason.message);
  return new ApiError('UNKNOWN_SERVER_ERROR', reason.message);
}
