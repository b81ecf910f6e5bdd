import { type Timer, asError } from '@trunkline/kernel';
import { Fetch, OffsetForLeaderEpoch } from '@trunkline/kafka-protocol';
import type {
  BrokerResponse,
  RequestOptions,
  Cluster,
  ClusterImage,
  ClusterPush,
  ConnectionName,
  PushSubscription,
} from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import type { FetchEvent, MoveReason } from './fetch/fetch-event.js';
import { FetchMachine } from './fetch/fetch-machine.js';
import { SESSIONLESS_EPOCH } from './fetch/fetch-session.js';
import { fetchDependencies } from './fetch/fetch-dependencies.js';
import type { FetchedPartition } from './fetched-partition.js';
import { type FetcherOptions, type FetcherSettings, fetcherSettings } from './fetcher-options.js';
import { type LeaderFetch, fetchBody } from './fetch/leader-fetches.js';
import { offsetsFor } from './offsets.js';
import type { BoundsLookup, Validation } from './fetch/offset-validator.js';
import type { PartitionState } from './fetch/partition-state.js';

/** Receives what a {@link Fetcher} reads. It is called in the tick in which the data arrives and must not throw. */
export interface FetchSink {
  /** Receives fetched batches. Their bytes count as buffered until they are passed to {@link Fetcher.drained}. */
  records(fetched: FetchedPartition): void;
  /** The partition is stopped until it is sought or removed. Transient errors appear only in `lastErrorOf`. */
  failed(topic: string, partition: number, error: KafkaError): void;
  /** The reset policy moved a position that was no longer in the log. */
  moved?(topic: string, partition: number, from: number, to: number, reason: MoveReason): void;
}

/** A partition's log offsets from its last fetch response; -1 where unknown. */
export interface Watermarks {
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly logStartOffset: number;
}

/** The first Fetch version that uses topic IDs. */
const BY_ID_VERSION = 13;

/** A response of this size takes the sink longer to process than the next fetch takes to write. */
const AHEAD_BYTES = 64 * 1024;

/** Counts each cluster's fetchers, so that every fetcher gets its own connection names. */
const counts = new WeakMap<Cluster, number>();

/**
 * Prefetches partitions from their leaders, with long polls on dedicated connections and within byte limits. It follows
 * leader changes, validates positions and reports lost ones.
 *
 * Each partition's records arrive in order from the position, without duplicates or gaps, unless `moved` or `failed`
 * reports otherwise. There is no order across partitions. A fetch in flight may still be delivered after `pause`, but
 * never after `remove` or `seek`.
 */
export class Fetcher {
  readonly settings: FetcherSettings;
  readonly #machine: FetchMachine;
  readonly #unsubscribe: () => void;
  readonly #watches = new Map<string, { release(): void }>();
  readonly #connectionPrefix: string;
  /** By the connection name of their fetch, although they share one connection per broker. */
  readonly #subscriptions = new Map<ConnectionName, PushSubscription>();
  readonly #abort = new AbortController();
  #timer: Timer | undefined;
  #timerAtMs = Infinity;
  #isPumping = false;
  #isStopped = false;

  /** Short-lived fetchers with a `maxWaitMs` of 0 can use a `sharedConnection`, which stays open, instead of their own. */
  constructor(
    private readonly cluster: Cluster,
    options: FetcherOptions,
    private readonly sink: FetchSink,
    private readonly sharedConnection?: ConnectionName,
  ) {
    this.settings = fetcherSettings(options);
    const count = (counts.get(cluster) ?? 0) + 1;
    counts.set(cluster, count);
    this.#connectionPrefix = `fetch-${count}`;
    this.#machine = new FetchMachine(this.#connectionPrefix, this.settings, {
      ...fetchDependencies(cluster.ports, this.settings),
      canSubscribe: (nodeId) => this.settings.push === true && cluster.push?.isAvailable(nodeId) === true,
      isSessionless: sharedConnection !== undefined,
    });
    this.#unsubscribe = cluster.onImage((image) => this.#imageChanged(image));
  }

  /** The bytes delivered to the sink and not yet drained. */
  get bufferedBytes(): number {
    return this.#machine.bufferedBytes;
  }

  /**
   * Starts fetching a partition at an offset. If `leaderEpoch` of the preceding record is known, as it is for a
   * committed offset, the position is validated first. Throws MISUSE if the partition was already added, and CLOSED
   * after `stop`.
   */
  add(topic: string, partition: number, offset: number, leaderEpoch = -1): void {
    const about = `topic ${topic}/${partition}`;
    if (this.#isStopped) throw new KafkaError('CLOSED', 'the fetcher is stopped', { about });
    checkOffset(offset, about);
    if (this.#machine.stateOf(topic, partition) !== undefined) {
      throw new KafkaError('MISUSE', 'the partition is already being fetched', {
        about,
        advice: 'seek, or remove it first',
      });
    }
    if (!this.#watches.has(topic)) this.#watches.set(topic, this.cluster.watch([topic]));
    this.#machine.add(topic, partition, offset, leaderEpoch, this.cluster.image);
    this.#pumpSoon();
  }

  /** Stops fetching a partition. None of its records are delivered after this call. */
  remove(topic: string, partition: number): void {
    const state = this.#machine.stateOf(topic, partition);
    if (state === undefined) return;
    this.#machine.remove(state);
    if (![...this.#machine.topics()].includes(topic)) {
      this.#watches.get(topic)?.release();
      this.#watches.delete(topic);
    }
    this.#pumpSoon();
  }

  /** Pauses a partition. A fetch in flight may still be delivered. */
  pause(topic: string, partition: number): void {
    this.#stateOf(topic, partition).isPaused = true;
  }

  resume(topic: string, partition: number): void {
    const state = this.#stateOf(topic, partition);
    if (!state.isPaused) return;
    state.isPaused = false;
    this.#pumpSoon();
  }

  /** Moves to an offset and restarts a failed partition. Its buffered records count as drained, so discard them. */
  seek(topic: string, partition: number, offset: number, leaderEpoch = -1): void {
    checkOffset(offset, `topic ${topic}/${partition}`);
    this.#machine.seek(this.#stateOf(topic, partition), offset, leaderEpoch);
    this.#pumpSoon();
  }

  /**
   * Call after `add` or `seek` if their leader epoch also covers the records up to `offset`, beyond the position. A
   * truncation below `offset` is then reported too.
   */
  validateUntil(topic: string, partition: number, offset: number): void {
    this.#stateOf(topic, partition).knownUntil = offset;
  }

  /** The leader epoch to commit with any offset up to the position; -1 if unknown. Undefined if it was not added. */
  positionEpoch(topic: string, partition: number): number | undefined {
    return this.#machine.stateOf(topic, partition)?.offsetEpoch;
  }

  /** The next fetch offset, which follows the delivered records. Undefined if the partition was not added. */
  position(topic: string, partition: number): number | undefined {
    return this.#machine.stateOf(topic, partition)?.offset;
  }

  /** Releases bytes that the caller has processed. Release each `FetchedPartition.sizeBytes` at once or in parts. */
  drained(topic: string, partition: number, bytes: number): void {
    const state = this.#machine.stateOf(topic, partition);
    if (state !== undefined && this.#machine.drained(state, bytes)) this.#pumpSoon();
  }

  /** Whether the partition is omitted from fetches because its buffer is full. */
  isFull(topic: string, partition: number): boolean {
    return this.#machine.stateOf(topic, partition)?.isFull ?? false;
  }

  watermarks(topic: string, partition: number): Watermarks | undefined {
    return this.#machine.stateOf(topic, partition);
  }

  /** @internal The end of the log in the partition's first fetch response, which may have had no records. */
  firstHighWatermark(topic: string, partition: number): number | undefined {
    return this.#machine.stateOf(topic, partition)?.firstHighWatermark;
  }

  /** The error that is keeping a partition from being fetched, if any. Retriable errors clear by themselves. */
  lastErrorOf(topic: string, partition: number): KafkaError | undefined {
    return this.#machine.stateOf(topic, partition)?.lastError;
  }

  /** Whether a fetch of the partition has succeeded since its last seek, even one without records. */
  hasResponse(topic: string, partition: number): boolean {
    return this.#machine.stateOf(topic, partition)?.hasResponse ?? false;
  }

  /** The current error of any partition; undefined while all are healthy. */
  get lastError(): KafkaError | undefined {
    for (const { lastError } of this.#machine.states()) if (lastError !== undefined) return lastError;
    return undefined;
  }

  /** @internal Like {@link lastError}, but without a brief change of leader. */
  get failure(): KafkaError | undefined {
    for (const { lastError, failingSinceMs } of this.#machine.states())
      if (lastError?.isFailureAfter(this.#now() - failingSinceMs) === true) return lastError;
    return undefined;
  }

  /** Stops fetching and closes the fetcher's connections. Nothing is delivered after this call. */
  stop(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#abort.abort();
    this.#timer?.cancel();
    this.#unsubscribe();
    for (const watch of this.#watches.values()) watch.release();
    this.#watches.clear();
    const sessions = this.#machine.removeAll();
    for (const connection of this.#machine.work(0).closes) this.#close(connection);
    for (const { nodeId, sessionId } of sessions) this.#endSession(nodeId, sessionId);
  }

  #stateOf(topic: string, partition: number): PartitionState {
    const state = this.#machine.stateOf(topic, partition);
    if (state !== undefined) return state;
    throw new KafkaError('MISUSE', 'the partition is not being fetched', {
      about: `topic ${topic}/${partition}`,
      advice: 'add it first',
    });
  }

  #now(): number {
    return this.cluster.ports.clock.monotonicMs();
  }

  #imageChanged(image: ClusterImage): void {
    this.#machine.image(image);
    this.#pumpSoon();
  }

  /** Runs once at the end of this tick, so that partitions added together share a fetch. */
  #pumpSoon(): void {
    if (this.#isPumping || this.#isStopped) return;
    this.#isPumping = true;
    queueMicrotask(() => {
      this.#isPumping = false;
      this.#pump();
    });
  }

  #pump(): void {
    this.#dispatchEvents();
    this.#perform();
  }

  #perform(): void {
    if (this.#isStopped) return;
    const nowMs = this.#now();
    const { closes, fetches, validations, lookups, leaderless, wakeAtMs } = this.#machine.work(nowMs);
    for (const connection of closes) this.#close(connection);
    for (const request of fetches) this.#send(request);
    for (const validation of validations) void this.#validate(validation);
    for (const lookup of lookups) void this.#lookUpBounds(lookup);
    if (leaderless.length > 0) void this.cluster.refresh(leaderless).catch(() => {}); // Retried after the backoff.
    this.#wakeAt(wakeAtMs, nowMs);
  }

  #wakeAt(wakeAtMs: number | undefined, nowMs: number): void {
    if (wakeAtMs === undefined || wakeAtMs === this.#timerAtMs) return;
    this.#timer?.cancel();
    this.#timerAtMs = wakeAtMs;
    this.#timer = this.cluster.after(Math.max(0, wakeAtMs - nowMs), () => {
      this.#timerAtMs = Infinity;
      this.#pump();
    });
  }

  #send(request: LeaderFetch): void {
    const options: RequestOptions = {
      connectionName: this.sharedConnection ?? request.connection,
      timeoutMs: request.waitMs + this.settings.requestTimeoutMs,
      ...(!request.hasTopicIds && { versionMax: BY_ID_VERSION - 1 }),
    };
    if (request.isSubscription) return this.#subscribe(this.cluster.push!, request, options);
    this.cluster.send(request.nodeId, Fetch, fetchBody(request, this.settings), options, (error, response) => {
      if (!this.#isStopped) this.#onResponse(request, error, response);
    });
  }

  #subscribe(push: ClusterPush, request: LeaderFetch, options: RequestOptions): void {
    let hadData = false;
    const subscription = push.subscribe(request.nodeId, Fetch, fetchBody(request, this.settings), options, {
      response: (response) => {
        if (!this.#isStopped && this.#onResponse(request, undefined, response)) hadData = true;
      },
      ended: (error) => {
        if (this.#subscriptions.get(request.connection) === subscription)
          this.#subscriptions.delete(request.connection);
        if (this.#isStopped) return;
        if (error !== undefined) return void this.#onResponse(request, error, undefined);
        this.#machine.ended(request, hadData, this.#now());
        this.#pump();
      },
    });
    this.#subscriptions.set(request.connection, subscription);
  }

  #close(connection: ConnectionName): void {
    this.#subscriptions.get(connection)?.stop();
    this.cluster.closeConnections(connection);
  }

  /** Returns whether the response had records, an error or a redirect. */
  #onResponse(
    request: LeaderFetch,
    error: Error | undefined,
    response: BrokerResponse<typeof Fetch> | undefined,
  ): boolean {
    const nowMs = this.#now();
    let hadData = false;
    const before = this.#machine.bufferedBytes;
    if (response !== undefined) hadData = this.#machine.onResponse(request, response.version, response.body, nowMs);
    else this.#machine.failed(request, KafkaError.from(error, 'DISCONNECTED', `broker ${request.nodeId}`), nowMs);
    // For a large response, send the next fetch first, so that the broker works while the sink does.
    if (this.#machine.bufferedBytes - before >= AHEAD_BYTES) this.#perform();
    this.#pump();
    return hadData;
  }

  /** Dispatches the machine's events, including those emitted meanwhile. */
  #dispatchEvents(): void {
    for (let events = this.#machine.takeEvents(); events.length > 0; events = this.#machine.takeEvents()) {
      for (const event of events) if (!this.#isStopped) this.#dispatchEvent(event);
    }
  }

  #dispatchEvent(event: FetchEvent): void {
    const { state } = event;
    const { topic, partition } = state;
    if (event.kind === 'invalidateLeader') this.cluster.invalidateLeader(topic, partition);
    else if (event.kind === 'leader') this.cluster.learnLeader(topic, partition, event.leader, event.node);
    else if (this.#machine.isCurrent(event)) {
      if (event.kind === 'failed') this.sink.failed(topic, partition, event.error);
      else if (event.kind === 'moved') this.sink.moved?.(topic, partition, event.from, event.to, event.reason);
      else this.#deliver(state, event.fetched);
    }
  }

  /** A sink that throws has lost the records that it was given, so its partition is stopped. The others continue. */
  #deliver(state: PartitionState, fetched: FetchedPartition): void {
    this.#observe(fetched);
    try {
      this.sink.records(fetched);
    } catch (reason) {
      const { topic, partition } = fetched;
      const detail = `the fetch sink threw: ${asError(reason).message}`;
      this.#machine.stop(
        state,
        new KafkaError('MISUSE', detail, { about: `topic ${topic}/${partition}`, cause: reason }),
      );
    }
  }

  #observe({ topic, partition, batches, sizeBytes }: FetchedPartition): void {
    const { observer } = this.cluster;
    if (observer.recordsFetched === undefined || batches.length === 0) return;
    const records = batches.reduce((sum, { batch }) => sum + batch.recordCount, 0);
    observer.recordsFetched(topic, partition, records, sizeBytes);
  }

  async #validate({ nodeId, positions }: Validation): Promise<void> {
    const topics = new Map<string, { partition: number; currentLeaderEpoch: number; leaderEpoch: number }[]>();
    for (const { state, leaderEpoch } of positions) {
      const row = {
        partition: state.partition,
        currentLeaderEpoch: leaderEpoch,
        leaderEpoch: state.offsetEpoch,
      };
      topics.getOrInsert(state.topic, []).push(row);
    }
    const body = { topics: [...topics].map(([topic, partitions]) => ({ topic, partitions })) };
    const timeoutMs = this.settings.requestTimeoutMs;
    try {
      const response = await this.cluster.request({ kind: 'node', nodeId }, OffsetForLeaderEpoch, body, {
        timeoutMs,
        signal: this.#abort.signal,
      });
      const ends = new Map(
        response.body.topics.flatMap(({ topic, partitions }) =>
          partitions.map((end) => [`${topic}/${end.partition}`, end]),
        ),
      );
      for (const position of positions) {
        const name = `${position.state.topic}/${position.state.partition}`;
        const missing = new KafkaError('PROTOCOL_VIOLATION', "the broker's response does not include this partition", {
          about: `topic ${name}`,
        });
        this.#machine.validated(position, ends.get(name) ?? missing, this.#now());
      }
    } catch (reason) {
      const error = KafkaError.from(reason, 'DISCONNECTED', `broker ${nodeId}`);
      for (const position of positions) this.#machine.validated(position, error, this.#now());
    }
    this.#pumpSoon();
  }

  async #lookUpBounds(lookup: BoundsLookup): Promise<void> {
    const { isolationLevel, requestTimeoutMs: timeoutMs } = this.settings;
    const partitions = [lookup.state];
    const options = { isolationLevel, timeoutMs, signal: this.#abort.signal };
    try {
      const [[start], [end]] = await Promise.all([
        offsetsFor(this.cluster, partitions, 'earliest', options),
        offsetsFor(this.cluster, partitions, 'latest', options),
      ]);
      const error = start?.error ?? end?.error;
      const bounds = { startOffset: start?.offset ?? 0, endOffset: end?.offset ?? 0 };
      this.#machine.onBounds(lookup, error ?? bounds, this.#now());
    } catch (reason) {
      this.#machine.onBounds(lookup, KafkaError.from(reason, 'DISCONNECTED'), this.#now());
    }
    this.#pumpSoon();
  }

  /** Lets the broker free the session. This is best effort. */
  #endSession(nodeId: number, sessionId: number): void {
    const body = { maxWaitMs: 0, minBytes: 0, sessionId, sessionEpoch: SESSIONLESS_EPOCH, topics: [] };
    void this.cluster
      .request({ kind: 'node', nodeId }, Fetch, body, { timeoutMs: this.settings.requestTimeoutMs })
      .catch(() => {});
  }
}

function checkOffset(offset: number, about: string): void {
  if (Number.isSafeInteger(offset) && offset >= 0) return;
  throw new KafkaError('MISUSE', `invalid offset: ${offset}`, { about, advice: 'use a non-negative integer' });
}
