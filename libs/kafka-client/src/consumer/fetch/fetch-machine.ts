import { type Uuid, ZERO_UUID } from '@trunkline/kernel';
import { type Decoded, type Fetch, errorCode } from '@trunkline/kafka-protocol';
import type { BrokerNode, ClusterImage, ConnectionName } from '../../cluster/cluster.js';
import { KafkaError } from '../../error.js';
import { FetchError } from '../fetch-error.js';
import type { FetchEvent } from './fetch-event.js';
import type { FetchedPartition } from '../fetched-partition.js';
import type { FetcherSettings } from '../fetcher-options.js';
import { type FetchActions, type LeaderFetch, LeaderFetches } from './leader-fetches.js';
import { type BoundsLookup, OffsetValidator, type Validation } from './offset-validator.js';
import { PartitionState } from './partition-state.js';
import { fetchBudget } from './fetch-budget.js';
import { parseBatches } from './parse-batches.js';
import type { FetchDependencies } from './fetch-dependencies.js';

type FetchResponse = Decoded<(typeof Fetch)['response']>;
type FetchedTopic = FetchResponse['responses'][number];
type PartitionResponse = FetchedTopic['partitions'][number];

/** The I/O that the fetcher must perform now. */
export interface FetchWork {
  /** Connections to close, or subscriptions to stop, before anything is sent. */
  readonly closes: readonly ConnectionName[];
  readonly fetches: readonly LeaderFetch[];
  /** Positions to validate with a new leader (OffsetForLeaderEpoch), by broker. */
  readonly validations: readonly Validation[];
  /** Partitions whose log bounds are needed (ListOffsets). */
  readonly lookups: readonly BoundsLookup[];
  /** Topics that have partitions without a known leader. */
  readonly leaderless: readonly string[];
  /** When to call `work` again if nothing else happens; undefined if there is no need. */
  readonly wakeAtMs: number | undefined;
}

const OFFSET_OUT_OF_RANGE = errorCode('OFFSET_OUT_OF_RANGE');
const INVALID_FETCH_SESSION_EPOCH = errorCode('INVALID_FETCH_SESSION_EPOCH');
const LOST_SESSIONS: ReadonlySet<number> = new Set([
  errorCode('FETCH_SESSION_ID_NOT_FOUND'),
  errorCode('FETCH_SESSION_TOPIC_ID_ERROR'),
]);
/** How many leader changes in a row, without a successful response, are followed without backoff. */
const MAX_LEADER_HOPS = 3;
/** Longer throttle times are capped at this. */
const THROTTLE_MAX_MS = 60_000;

/**
 * Decides which fetches to send to which brokers and interprets the responses. It is pure: time is an argument, and
 * {@link Fetcher} does the I/O.
 *
 * Each input updates the state and may emit events. The caller drains them with `takeEvents` and then calls `work` for
 * the requests to send.
 */
export class FetchMachine {
  readonly #topics = new Map<string, Map<number, PartitionState>>();
  readonly #namesById = new Map<Uuid, string>();
  readonly #nodes = new Map<number, LeaderFetches>();
  readonly #validator: OffsetValidator;
  readonly #closes: ConnectionName[] = [];
  #events: FetchEvent[] = [];
  #count = 0;
  #bufferedBytes = 0;
  /** Whether the current response contained records, an error or a redirect. */
  #hadData = false;
  #brokers: ClusterImage['brokers'] = new Map();

  constructor(
    private readonly connectionPrefix: string,
    private readonly settings: FetcherSettings,
    private readonly dependencies: FetchDependencies,
  ) {
    this.#validator = new OffsetValidator(settings, dependencies, (event) => this.#events.push(event));
  }

  get bufferedBytes(): number {
    return this.#bufferedBytes;
  }

  stateOf(topic: string, partition: number): PartitionState | undefined {
    return this.#topics.get(topic)?.get(partition);
  }

  *states(): Generator<PartitionState, void, void> {
    for (const partitions of this.#topics.values()) yield* partitions.values();
  }

  topics(): Iterable<string> {
    return this.#topics.keys();
  }

  takeEvents(): readonly FetchEvent[] {
    const events = this.#events;
    this.#events = [];
    return events;
  }

  add(topic: string, partition: number, offset: number, offsetEpoch: number, image: ClusterImage): void {
    const state = new PartitionState(topic, partition, offset, offsetEpoch);
    this.#topics.getOrInsert(topic, new Map()).set(partition, state);
    this.#count += 1;
    this.#brokers = image.brokers;
    this.#applyMetadata(state, image);
  }

  remove(state: PartitionState): void {
    const partitions = this.#topics.get(state.topic);
    if (partitions?.get(state.partition) !== state) return;
    partitions.delete(state.partition);
    if (partitions.size === 0) this.#topics.delete(state.topic);
    this.#count -= 1;
    this.#bufferedBytes -= state.bufferedBytes;
    state.positionVersion += 1;
    state.fetch = undefined;
    this.#leave(state);
  }

  /** Removes every partition and returns the sessions that brokers still hold. */
  removeAll(): { readonly nodeId: number; readonly sessionId: number }[] {
    const sessions = [...this.#nodes.values()].map(({ nodeId, session }) => ({ nodeId, sessionId: session.id }));
    for (const state of this.states()) this.remove(state);
    return sessions.filter(({ sessionId }) => sessionId !== 0);
  }

  /** Whether an event still applies to the partition's current position. */
  isCurrent({ state, positionVersion }: { readonly state: PartitionState; readonly positionVersion: number }): boolean {
    return state.positionVersion === positionVersion;
  }

  /** Moves a position. The partition's buffered bytes no longer count, and the caller must discard those records. */
  seek(state: PartitionState, offset: number, offsetEpoch: number): void {
    this.#bufferedBytes -= state.bufferedBytes;
    state.bufferedBytes = 0;
    state.isFull = false;
    this.#validator.move(state, offset, offsetEpoch);
  }

  /** Releases buffered bytes. Returns true if that may make the partition fetchable again. */
  drained(state: PartitionState, bytes: number): boolean {
    const freed = Math.min(bytes, state.bufferedBytes);
    state.bufferedBytes -= freed;
    this.#bufferedBytes -= freed;
    return state.isFull;
  }

  image(image: ClusterImage): void {
    this.#brokers = image.brokers;
    for (const state of this.states()) this.#applyMetadata(state, image);
  }

  work(nowMs: number): FetchWork {
    const fetches: LeaderFetch[] = [];
    const closes = this.#closes.length === 0 ? [] : this.#closes.splice(0);
    let wakeAtMs = Infinity;
    const actions: FetchActions = {
      fetches,
      closes,
      wakeAt: (ms) => {
        if (ms < wakeAtMs) wakeAtMs = ms;
      },
    };
    const budget = fetchBudget(this.settings, this.#bufferedBytes, this.#count);
    for (const node of this.#nodes.values()) node.plan(nowMs, budget, actions);
    const { validations, lookups, leaderless } = this.#validator.work(nowMs, this.#topics, actions);
    return {
      closes,
      fetches,
      validations,
      lookups,
      leaderless,
      wakeAtMs: wakeAtMs === Infinity ? undefined : wakeAtMs,
    };
  }

  /** Handles a response, and returns whether it had records, an error or a redirect. A subscription stays in flight. */
  onResponse(request: LeaderFetch, version: number, response: FetchResponse, nowMs: number): boolean {
    const node = this.#nodes.get(request.nodeId);
    if (node?.isInFlight(request) !== true) return false;
    if (response.throttleTimeMs > 0) node.notBeforeMs = nowMs + Math.min(response.throttleTimeMs, THROTTLE_MAX_MS);
    if (response.errorCode !== 0) {
      this.#onErrorResponse(node, request, response.errorCode, nowMs);
      return true;
    }
    if (request.connectionIndex === 0 && !request.isSubscription) node.session.onResponse(response.sessionId);
    node.failures = 0;
    this.#hadData = false;
    const endpoints = endpointsOf(response);
    for (const topic of response.responses) {
      const name = version >= 13 ? this.#namesById.get(topic.topicId) : topic.topic;
      const partitions = name === undefined ? undefined : this.#topics.get(name);
      if (partitions === undefined) continue;
      for (const partition of topic.partitions) {
        const state = partitions.get(partition.partitionIndex);
        if (state === undefined || state.fetch !== request) continue;
        if (!request.isSubscription || partition.errorCode !== 0) state.fetch = undefined;
        this.#onPartition(state, partition, endpoints, nowMs);
      }
    }
    // In a session, a partition that the response omits is unchanged and has no error.
    for (const state of request.states) if (state.fetch === request) this.#clearError(state);
    if (this.#hadData) node.emptyResponses = 0;
    if (!request.isSubscription) node.ended(request, this.#hadData, nowMs);
    return this.#hadData;
  }

  /** Handles the regular end of a subscription. */
  ended(request: LeaderFetch, hadData: boolean, nowMs: number): void {
    const node = this.#nodes.get(request.nodeId);
    if (node?.isInFlight(request) === true) node.ended(request, hadData, nowMs);
  }

  /** Handles a fetch that got no response. */
  failed(request: LeaderFetch, error: KafkaError, nowMs: number): void {
    const node = this.#nodes.get(request.nodeId);
    if (node?.isInFlight(request) !== true) return;
    if (request.connectionIndex === 0) node.session.interrupted();
    this.#onBrokerError(node, request, error, nowMs);
    for (const state of request.states) {
      if (state.preferred === request.nodeId) {
        this.#prefer(state, -1);
        this.#validator.backOff(state, error, nowMs);
      } else this.#events.push({ kind: 'invalidateLeader', state });
    }
  }

  /** Handles the result of OffsetForLeaderEpoch. */
  validated(...parameters: Parameters<OffsetValidator['validated']>): void {
    this.#validator.validated(...parameters);
  }

  /** Handles the result of ListOffsets. */
  onBounds(...parameters: Parameters<OffsetValidator['onBounds']>): void {
    this.#validator.onBounds(...parameters);
  }

  /** Stops a partition until the next seek. */
  stop(state: PartitionState, error: KafkaError): void {
    this.#validator.stop(state, error);
  }

  /** Handles a top-level error code in a fetch response. */
  #onErrorResponse(node: LeaderFetches, request: LeaderFetch, code: number, nowMs: number): void {
    const isNew = request.step.sessionEpoch <= 0;
    const isSession = LOST_SESSIONS.has(code) || code === INVALID_FETCH_SESSION_EPOCH;
    if (LOST_SESSIONS.has(code)) node.session.lost();
    else if (request.connectionIndex === 0) node.session.interrupted();
    if (isSession && !isNew) node.settled(request);
    else this.#onBrokerError(node, request, KafkaError.ofCode(code, `broker ${node.nodeId}`)!, nowMs);
  }

  #onBrokerError(node: LeaderFetches, request: LeaderFetch, error: KafkaError, nowMs: number): void {
    node.failures += 1;
    node.notBeforeMs = nowMs + this.dependencies.delayMs(node.failures);
    for (const state of request.states) {
      if (state.fetch !== request) continue;
      if (state.lastError === undefined) state.failingSinceMs = nowMs;
      if (error.retriable) state.lastError = error;
      else this.#validator.rejected(state, error, nowMs);
    }
    node.settled(request);
  }

  #onPartition(state: PartitionState, response: PartitionResponse, endpoints: Endpoints, nowMs: number): void {
    this.#applyLeaderHint(state, response, endpoints);
    if (response.errorCode !== 0) {
      this.#hadData = true;
      this.#partitionFailed(state, response, nowMs);
      return;
    }
    state.highWatermark = Number(response.highWatermark);
    if (state.highWatermark >= 0) state.firstHighWatermark ??= state.highWatermark;
    state.lastStableOffset = Number(response.lastStableOffset);
    state.logStartOffset = Number(response.logStartOffset);
    const { preferredReadReplica } = response;
    if (preferredReadReplica >= 0 && preferredReadReplica !== state.source && this.#brokers.has(preferredReadReplica)) {
      this.#hadData = true;
      state.preferredUntilMs = nowMs + this.settings.preferredReplicaMaxAgeMs;
      this.#prefer(state, preferredReadReplica);
    } else {
      this.#clearError(state);
      // Without an epoch, a reader that has had no record yet could not detect a truncation.
      if (state.offsetEpoch < 0) state.offsetEpoch = state.leaderEpoch;
      if (state.preferred >= 0 && nowMs >= state.preferredUntilMs) this.#prefer(state, -1);
    }
    const { records } = response;
    if (records !== null && records.byteLength > 0) this.#deliver(state, records, response);
  }

  #deliver(state: PartitionState, bytes: Uint8Array, response: PartitionResponse): void {
    const { topic, partition, highWatermark, lastStableOffset, logStartOffset } = state;
    const isCommitted = this.settings.isolationLevel === 'read_committed';
    const { crc32c, codecs, decompressedBytesMax } = this.dependencies.parsing;
    const parsed = parseBatches(topic, partition, bytes, state.offset, {
      crc32c,
      codecs,
      decompressedBytesMax,
      aborted: isCommitted ? (response.abortedTransactions ?? []) : undefined,
    });
    const { batches, nextOffset, error } = parsed;
    if (nextOffset > state.offset) {
      this.#hadData = true;
      let sizeBytes = 0;
      for (const batch of batches) sizeBytes += batch.sizeBytes;
      state.offset = nextOffset;
      if (nextOffset >= state.knownUntil) state.offsetEpoch = parsed.leaderEpoch;
      state.bufferedBytes += sizeBytes;
      this.#bufferedBytes += sizeBytes;
      // Move it to the back, so that every partition gets served when responses are size-limited.
      const states = state.owner?.states;
      if (states !== undefined && states.size > 1 && states.delete(state)) states.add(state);
      const fetched: FetchedPartition = {
        topic,
        partition,
        batches,
        nextOffset,
        sizeBytes,
        highWatermark,
        lastStableOffset,
        logStartOffset,
      };
      this.#events.push({ kind: 'records', state, positionVersion: state.positionVersion, fetched });
    }
    if (error !== undefined) this.#validator.stop(state, error);
  }

  #clearError(state: PartitionState): void {
    state.failures = 0;
    state.leaderHops = 0;
    state.lastError = undefined;
    state.reportedCode = undefined;
    state.hasResponse = true;
  }

  /** Emits the response's leader hint, if it has a newer one (KIP-951). */
  #applyLeaderHint(state: PartitionState, response: PartitionResponse, endpoints: Endpoints): void {
    const { leaderId, leaderEpoch } = response.currentLeader;
    if (leaderId < 0 || leaderEpoch <= state.leaderEpoch) return;
    const leader = { nodeId: leaderId, epoch: leaderEpoch };
    const node = endpoints.get(leaderId);
    this.#events.push({ kind: 'leader', state, leader, ...(node !== undefined && { node }) });
  }

  #partitionFailed(state: PartitionState, response: PartitionResponse, nowMs: number): void {
    const { topic, partition, offset: position } = state;
    const wasFollower = state.preferred >= 0;
    if (wasFollower) this.#prefer(state, -1);
    if (response.errorCode === OFFSET_OUT_OF_RANGE) {
      // A follower may lag or have a later start offset, so only the leader's OFFSET_OUT_OF_RANGE counts.
      if (!wasFollower) this.#validator.lookUpBounds(state, nowMs);
      return;
    }
    const known = KafkaError.ofCode(response.errorCode, `topic ${topic}/${partition}`)!;
    if (known.is('CORRUPT_MESSAGE') || (!known.retriable && !known.is('UNKNOWN_SERVER_ERROR'))) {
      const error = new FetchError(
        known.code,
        { topic, partition, position },
        `cannot be fetched at offset ${position}`,
      );
      if (known.is('TOPIC_AUTHORIZATION_FAILED')) this.#validator.rejected(state, error, nowMs);
      else this.#validator.stop(state, error);
      return;
    }
    this.#validator.backOff(state, known, nowMs);
    const hasNewLeader = response.currentLeader.leaderId >= 0 && response.currentLeader.leaderEpoch > state.leaderEpoch;
    if (!hasNewLeader) this.#events.push({ kind: 'invalidateLeader', state });
  }

  #prefer(state: PartitionState, nodeId: number): void {
    state.preferred = nodeId;
    this.#assignSource(state);
  }

  #applyMetadata(state: PartitionState, image: ClusterImage): void {
    const topic = image.topics.get(state.topic);
    const reported = topic?.partitions[state.partition];
    const topicId = topic?.topicId ?? ZERO_UUID;
    const isRecreated = topicId !== ZERO_UUID && state.topicId !== ZERO_UUID && topicId !== state.topicId;
    if (topicId !== ZERO_UUID) {
      state.topicId = topicId;
      this.#namesById.set(topicId, state.topic);
    }
    if (isRecreated) {
      state.leaderEpoch = -1;
      this.#validator.topicRecreated(state);
    }
    const leader = reported?.leader ?? -1;
    const leaderEpoch = reported?.leaderEpoch ?? state.leaderEpoch;
    if (leaderEpoch < state.leaderEpoch && leaderEpoch >= 0) return; // Stale metadata from a lagging broker.
    const isNewEpoch = leaderEpoch !== state.leaderEpoch;
    const isPreferredRemoved = state.preferred >= 0 && !image.brokers.has(state.preferred);
    if (leader === state.leader && !isNewEpoch && !isPreferredRemoved) return;
    state.preferred = -1;
    // A new leader is tried immediately, but only a few times in a row.
    if ((leader !== state.leader || isNewEpoch) && leader >= 0 && ++state.leaderHops <= MAX_LEADER_HOPS)
      state.notBeforeMs = 0;
    state.leader = leader;
    state.leaderEpoch = leaderEpoch;
    if (isNewEpoch) this.#validator.newEpoch(state);
    this.#assignSource(state);
  }

  /** Moves the partition to its current source broker. A fetch in flight to another broker is then ignored. */
  #assignSource(state: PartitionState): void {
    const { source } = state;
    if (state.owner?.nodeId === source) return;
    this.#leave(state);
    if (source < 0) return;
    const node = this.#nodes.getOrInsertComputed(
      source,
      () => new LeaderFetches(source, this.connectionPrefix, this.settings, this.dependencies),
    );
    node.states.add(state);
    state.owner = node;
  }

  #leave(state: PartitionState): void {
    const node = state.owner;
    state.fetch = undefined;
    state.owner = undefined;
    node?.states.delete(state);
    if (node === undefined || node.states.size > 0) return;
    this.#closes.push(...node.abortAll());
    this.#nodes.delete(node.nodeId);
  }
}

type Endpoints = ReadonlyMap<number, BrokerNode>;
const NO_ENDPOINTS: Endpoints = new Map();

function endpointsOf({ nodeEndpoints }: FetchResponse): Endpoints {
  if (nodeEndpoints.length === 0) return NO_ENDPOINTS;
  return new Map(
    nodeEndpoints.map(({ nodeId, host, port, rack }) => [nodeId, { nodeId, host, port, rack: rack ?? undefined }]),
  );
}
