import { ZERO_UUID } from '@trunkline/kernel';
import type { Encodable, Fetch } from '@trunkline/kafka-protocol';
import type { ConnectionName } from '../../cluster/cluster.js';
import { type PartitionFetchRequest, FetchSession, SESSIONLESS_EPOCH, type SessionStep } from './fetch-session.js';
import type { FetchDependencies } from './fetch-dependencies.js';
import type { FetcherSettings } from '../fetcher-options.js';
import type { PartitionState } from './partition-state.js';
import type { FetchBudget } from './fetch-budget.js';

/** A fetch that is in flight or about to be sent. */
export interface LeaderFetch {
  readonly nodeId: number;
  readonly connection: ConnectionName;
  /** 0 is the main connection, which has the session. */
  readonly connectionIndex: number;
  /** The partitions that this fetch waits for. Its session may contain more. */
  readonly states: readonly PartitionState[];
  readonly step: SessionStep;
  readonly waitMs: number;
  readonly bytesMax: number;
  /** When the broker should respond at the latest. */
  readonly dueMs: number;
  /** Whether every topic ID is known, so that version 13 and later can be used. */
  readonly hasTopicIds: boolean;
  /** Whether the broker repeats this fetch, from the following offsets, until the subscription ends. */
  readonly isSubscription: boolean;
}

/** Collects the I/O for one broker's fetches. */
export interface FetchActions {
  readonly fetches: LeaderFetch[];
  /** Connections to close, or subscriptions to stop, before the fetches are sent. */
  readonly closes: ConnectionName[];
  /** Requests another `work` call by this time. */
  wakeAt(ms: number): void;
}

/** The number of connections besides the main one. */
const MAX_SIDE_CONNECTIONS = 2;
/** How many immediate empty responses in a row are tolerated before backing off. */
const MAX_EMPTY_RESPONSES = 2;
/** The minimum wait, in milliseconds, against which a response is judged to be immediate. */
const WAIT_MIN_MS = 20;
/** A partition waits for the main fetch if that is due within this time, or is overdue by less. */
const JOIN_MS = 10;

/**
 * The fetches to one broker. The main connection has the session and long-polls for all partitions with buffer space. A
 * partition that becomes fetchable during that poll does not wait: it is fetched on a side connection without a
 * session, for no longer than the main poll, and joins the next main fetch. If every side connection is busy, the last
 * is closed.
 *
 * In push mode, the main fetch is a subscription. When its partitions should change, it is stopped, and the next one
 * starts once it has ended.
 */
export class LeaderFetches {
  readonly states = new Set<PartitionState>();
  /** No request is sent before this time, after errors or throttling. */
  notBeforeMs = 0;
  failures = 0;
  /** Consecutive empty responses that arrived long before their wait time was over. */
  emptyResponses = 0;
  readonly session = new FetchSession();
  readonly #inFlight: (LeaderFetch | undefined)[] = [];
  /** Cached, because a newly built string must be hashed again for every map lookup. */
  readonly #connectionNames: ConnectionName[] = [];
  /** The subscription that has been asked to stop. */
  #stopping: LeaderFetch | undefined;

  constructor(
    readonly nodeId: number,
    private readonly connectionPrefix: string,
    private readonly settings: FetcherSettings,
    private readonly dependencies: FetchDependencies,
  ) {}

  /** Plans at most one fetch, for all fetchable partitions that are not in flight. */
  plan(nowMs: number, budget: FetchBudget, actions: FetchActions): void {
    const main = this.#inFlight[0];
    if (main?.isSubscription === true) return this.#reviewSubscription(main, nowMs, budget, actions);
    const wanted = this.#wanted(nowMs, budget, actions);
    if (wanted.size === 0) return;
    if (nowMs < this.notBeforeMs) {
      actions.wakeAt(this.notBeforeMs);
      return;
    }
    if (main === undefined) {
      const step = this.dependencies.canSubscribe?.(this.nodeId) === true ? undefined : this.#step(wanted);
      this.#send(0, wanted, step, this.settings.maxWaitMs, nowMs, budget, actions);
      return;
    }
    const leftMs = main.dueMs - nowMs;
    // Compare with the exact wake-up time: a difference could be rounded to "not yet" at that moment.
    const lateMs = main.dueMs + JOIN_MS;
    if (leftMs < JOIN_MS && nowMs < lateMs) {
      actions.wakeAt(lateMs);
      return;
    }
    const index = this.#sideConnection(wanted, budget, actions);
    const waitMs = leftMs > 0 ? Math.ceil(leftMs) : this.settings.maxWaitMs;
    this.#send(index, wanted, sessionless(wanted), waitMs, nowMs, budget, actions);
  }

  /** Marks a fetch as finished, with or without a response. */
  settled(request: LeaderFetch): void {
    if (this.#inFlight[request.connectionIndex] === request) this.#inFlight[request.connectionIndex] = undefined;
    for (const state of request.states) if (state.fetch === request) state.fetch = undefined;
  }

  /** Handles the regular end of a fetch. A subscription that the broker ended without data counts as an empty response. */
  ended(request: LeaderFetch, hadData: boolean, nowMs: number): void {
    this.settled(request);
    if (!hadData && this.#stopping !== request) this.onEmptyResponse(request, nowMs);
  }

  /** Backs off from a broker that repeatedly returns empty responses immediately instead of holding the fetch. */
  onEmptyResponse(request: LeaderFetch, nowMs: number): void {
    const sentMs = request.dueMs - request.waitMs;
    if (nowMs - sentMs >= Math.max(request.waitMs, WAIT_MIN_MS) / 2) this.emptyResponses = 0;
    else this.emptyResponses += 1;
    if (this.emptyResponses <= MAX_EMPTY_RESPONSES) return;
    this.notBeforeMs = Math.max(
      this.notBeforeMs,
      nowMs + this.dependencies.delayMs(this.emptyResponses - MAX_EMPTY_RESPONSES),
    );
  }

  isInFlight(request: LeaderFetch): boolean {
    return this.#inFlight[request.connectionIndex] === request;
  }

  /** Abandons all fetches in flight and returns the connections to close. */
  abortAll(): ConnectionName[] {
    const connections: ConnectionName[] = [];
    for (const request of this.#inFlight) {
      if (request === undefined) continue;
      connections.push(request.connection);
      this.settled(request);
    }
    return connections;
  }

  /** Stops the subscription if one of its partitions must no longer be fetched, or another one should be. */
  #reviewSubscription(main: LeaderFetch, nowMs: number, budget: FetchBudget, actions: FetchActions): void {
    if (this.#stopping === main) return;
    let kept = 0;
    let isIncomplete = false;
    for (const state of this.states) {
      if (!isFetchable(state, budget)) continue;
      if (state.fetch === main) kept += 1;
      else if (state.notBeforeMs > nowMs) actions.wakeAt(state.notBeforeMs);
      else if (state.fetch === undefined) isIncomplete = true;
    }
    if (kept === main.states.length && !isIncomplete) return;
    this.#stopping = main;
    actions.closes.push(main.connection);
  }

  #wanted(nowMs: number, budget: FetchBudget, actions: FetchActions): Map<PartitionState, PartitionFetchRequest> {
    const wanted = new Map<PartitionState, PartitionFetchRequest>();
    for (const state of this.states) {
      if (state.fetch !== undefined || !isFetchable(state, budget)) continue;
      if (state.notBeforeMs > nowMs) actions.wakeAt(state.notBeforeMs);
      else wanted.set(state, toPartitionRequest(state, budget.partitionBytesMax));
    }
    return wanted;
  }

  /** Returns a free side connection. If there is none, closes the last one and adds its partitions to `wanted`. */
  #sideConnection(
    wanted: Map<PartitionState, PartitionFetchRequest>,
    budget: FetchBudget,
    actions: FetchActions,
  ): number {
    for (let index = 1; index <= MAX_SIDE_CONNECTIONS; index++) if (this.#inFlight[index] === undefined) return index;
    const closed = this.#inFlight[MAX_SIDE_CONNECTIONS]!;
    for (const state of closed.states) {
      if (state.fetch === closed) wanted.set(state, toPartitionRequest(state, budget.partitionBytesMax));
    }
    this.settled(closed);
    actions.closes.push(closed.connection);
    return MAX_SIDE_CONNECTIONS;
  }

  #step(wanted: ReadonlyMap<PartitionState, PartitionFetchRequest>): SessionStep {
    return this.dependencies.isSessionless === true ? sessionless(wanted) : this.session.step(wanted);
  }

  /** Without a `step`, it starts a subscription. */
  #send(
    connectionIndex: number,
    wanted: ReadonlyMap<PartitionState, PartitionFetchRequest>,
    step: SessionStep | undefined,
    waitMs: number,
    nowMs: number,
    budget: FetchBudget,
    actions: FetchActions,
  ): void {
    let hasTopicIds = true;
    for (const { topicId } of wanted.values()) if (topicId === ZERO_UUID) hasTopicIds = false;
    const request: LeaderFetch = {
      nodeId: this.nodeId,
      connection: (this.#connectionNames[connectionIndex] ??=
        `${this.connectionPrefix}.${this.nodeId}.${connectionIndex}`),
      connectionIndex,
      states: [...wanted.keys()],
      step: step ?? sessionless(wanted),
      waitMs,
      bytesMax: budget.bytesMax,
      dueMs: nowMs + waitMs,
      hasTopicIds,
      isSubscription: step === undefined,
    };
    for (const state of request.states) state.fetch = request;
    this.#inFlight[connectionIndex] = request;
    actions.fetches.push(request);
  }
}

function sessionless(wanted: ReadonlyMap<PartitionState, PartitionFetchRequest>): SessionStep {
  return { sessionId: 0, sessionEpoch: SESSIONLESS_EPOCH, changed: [...wanted.values()], forgotten: [] };
}

function isFetchable(state: PartitionState, budget: FetchBudget): boolean {
  return state.phase === 'fetching' && !state.isPaused && !isFull(state, budget.partitionLimitBytes);
}

function isFull(state: PartitionState, limitBytes: number): boolean {
  const { bufferedBytes } = state;
  if (bufferedBytes >= limitBytes) state.isFull = true;
  else if (bufferedBytes <= limitBytes / 2) state.isFull = false;
  return state.isFull;
}

function toPartitionRequest(
  { topic, topicId, partition, offset, leaderEpoch }: PartitionState,
  bytesMax: number,
): PartitionFetchRequest {
  return { topic, topicId, partition, offset, leaderEpoch, bytesMax };
}

type FetchBody = Encodable<typeof Fetch.request>;
type FetchTopic = FetchBody['topics'][number];
const READ_COMMITTED = 1;

/** Builds a Fetch body for any version. Topics carry both name and ID, and each version encodes the one it uses. */
export function fetchBody(request: LeaderFetch, settings: FetcherSettings): FetchBody {
  const { sessionId, sessionEpoch, changed, forgotten } = request.step;
  return {
    maxWaitMs: request.waitMs,
    minBytes: settings.minBytes,
    maxBytes: request.bytesMax,
    isolationLevel: settings.isolationLevel === 'read_committed' ? READ_COMMITTED : 0,
    sessionId,
    sessionEpoch,
    topics: topicsOf(changed),
    ...(forgotten.length > 0 && { forgottenTopicsData: forgottenTopics(forgotten) }),
    ...(settings.clientRack !== '' && { rackId: settings.clientRack }),
  };
}

function topicsOf(changed: readonly PartitionFetchRequest[]): FetchTopic[] {
  const topics = new Map<
    string,
    { topic: string; topicId: PartitionFetchRequest['topicId']; partitions: FetchTopic['partitions'][number][] }
  >();
  for (const { topic, topicId, partition, offset, leaderEpoch, bytesMax } of changed) {
    const group = topics.getOrInsert(topic, { topic, topicId, partitions: [] });
    group.partitions.push({
      partition,
      currentLeaderEpoch: leaderEpoch,
      fetchOffset: offset,
      partitionMaxBytes: bytesMax,
    });
  }
  return [...topics.values()];
}

function forgottenTopics(forgotten: readonly PartitionFetchRequest[]): NonNullable<FetchBody['forgottenTopicsData']> {
  // Keyed by ID, because a re-created topic must be forgotten under its old ID.
  const topics = new Map<string, { topic: string; topicId: PartitionFetchRequest['topicId']; partitions: number[] }>();
  for (const { topic, topicId, partition } of forgotten) {
    const key = topicId === ZERO_UUID ? topic : topicId;
    const group = topics.get(key);
    if (group === undefined) topics.set(key, { topic, topicId, partitions: [partition] });
    else group.partitions.push(partition);
  }
  return [...topics.values()];
}
