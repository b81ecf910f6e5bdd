import { type Uuid } from '@trunkline/kernel';
import type { Encodable, ShareAcknowledge, ShareFetch } from '@trunkline/kafka-protocol';
import type { KafkaError } from '../error.js';
import { type AcknowledgementBatch, Acknowledgements, isRenewal } from './acknowledgements.js';
import type { SharePartition } from './share-record.js';

export type ShareFetchRequest = Encodable<(typeof ShareFetch)['request']>;
export type ShareAcknowledgeRequest = Encodable<(typeof ShareAcknowledge)['request']>;

/** The acknowledgements carried by one request. */
export type Sent = ReadonlyMap<SharePartition, readonly AcknowledgementBatch[]>;

/** The limits of one ShareFetch request, in the units of the options. */
export interface FetchLimits {
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly maxRecords: number;
  readonly batchSize: number;
  readonly shareAcquireMode: number;
}

interface Member {
  readonly groupId: string;
  readonly memberId: string;
}

const NEW_SESSION = 0;
const END_SESSION = -1;
const THROTTLE_MS_MAX = 60_000;
const EPOCH_MAX = 2_147_483_647;

/**
 * The share session with one leader (KIP-932): its epoch, the partitions that the broker has in it, and the
 * acknowledgements for the next request. Only one request is in flight at a time, because epochs are sequential.
 */
export class ShareSession {
  #epoch = NEW_SESSION;
  readonly #known = new Set<SharePartition>();
  #pending = new Map<SharePartition, Acknowledgements>();
  #sent: Sent | undefined;
  /** Distinguishes this session from earlier ones on any node, whose records are no longer held. */
  generation: number;
  /** The number of requests sent. Pending acknowledgements go with the next one. */
  requests = 0;
  /** The number of requests that have completed. */
  settledRequests = 0;
  /** The number of the request that retries acknowledgements after a transient error. */
  retryRequest = 0;
  readonly #attempts = new Map<SharePartition, number>();
  /** The ShareFetch and ShareAcknowledge version of the last response. */
  version = 0;
  /** Why the latest request failed. */
  lastError: KafkaError | undefined;
  /** While there is a `lastError`: when the uninterrupted errors began. */
  failingSinceMs = 0;
  /** No request is sent before this time. */
  notBeforeMs = 0;
  /** Consecutive failures and early empty responses. */
  emptyResponses = 0;
  /** Consecutive responses whose acquired offsets contained no readable record. */
  unreadableResponses = 0;
  /** When the last fetch was sent, and how long the broker may hold it. */
  sentAtMs = -Infinity;
  waitMs = 0;
  /** Whether the request in flight fetches records, and whether it closes the session. */
  fetchesRecords = false;
  isLast = false;
  /** The broker may hold a session and acquired records that the client does not know of, so it is closed first. */
  mustEnd = false;
  /** Set by a renewal or a commit, whose acknowledgements do not wait for a fetch. */
  flushes = false;
  /** The partitions to fetch from this leader. */
  wanted: ReadonlySet<SharePartition> = new Set();

  constructor(
    readonly nodeId: number,
    readonly nextGeneration: () => number,
  ) {
    this.generation = nextGeneration();
  }

  get isOpen(): boolean {
    return this.#epoch !== NEW_SESSION;
  }
  get hasRequestInFlight(): boolean {
    return this.#sent !== undefined;
  }
  get hasPending(): boolean {
    return this.#pending.size > 0;
  }
  /** Whether the result of an acknowledgement is still to come. */
  get hasUnsettled(): boolean {
    return this.hasPending || (this.#sent?.size ?? 0) > 0;
  }
  /** Whether the latest request got no response. */
  get isSilent(): boolean {
    return this.lastError?.is('DISCONNECTED', 'UNREACHABLE', 'TIMED_OUT') === true;
  }

  /** Sends nothing before this time. */
  backOffUntil(untilMs: number): void {
    if (untilMs > this.notBeforeMs) this.notBeforeMs = untilMs;
  }

  /** Honours the broker's throttle time (KIP-219), for up to a minute. */
  throttle(throttleTimeMs: number, nowMs: number): void {
    if (throttleTimeMs > 0) this.backOffUntil(nowMs + Math.min(throttleTimeMs, THROTTLE_MS_MAX));
  }

  /** The partitions that a response may still name. */
  *mentioned(): Generator<SharePartition, void, void> {
    yield* this.#known;
    yield* this.#pending.keys();
    yield* this.#sent?.keys() ?? [];
  }

  /** Returns a partition's unsent acknowledgements. */
  pendingOf(partition: SharePartition): Acknowledgements {
    let pending = this.#pending.get(partition);
    if (pending === undefined) this.#pending.set(partition, (pending = new Acknowledgements()));
    return pending;
  }

  /** Requeues acknowledgements after a transient error. Returns the number of consecutive attempts. */
  restore(partition: SharePartition, batches: readonly AcknowledgementBatch[]): number {
    this.pendingOf(partition).restore(batches);
    this.retryRequest = this.requests + 1;
    this.flushes = true;
    const attempts = (this.#attempts.get(partition) ?? 0) + 1;
    this.#attempts.set(partition, attempts);
    return attempts;
  }

  attemptsOf(partition: SharePartition): number {
    return this.#attempts.get(partition) ?? 0;
  }

  forgetAttempts(partition: SharePartition): void {
    this.#attempts.delete(partition);
  }

  /** The number of the request whose response completes all acknowledgements made so far. */
  get completingRequest(): number {
    return this.hasPending ? this.requests + 1 : this.requests;
  }

  hasSettled(request: number): boolean {
    return this.settledRequests >= Math.max(request, this.retryRequest);
  }

  /** Builds a fetch for the wanted partitions. It carries pending acknowledgements and forgets unwanted partitions. */
  fetch(member: Member, limits: FetchLimits, nowMs: number): ShareFetchRequest {
    const sent = this.#send();
    this.fetchesRecords = true;
    this.isLast = false;
    this.sentAtMs = nowMs;
    this.waitMs = limits.maxWaitMs;
    const named = new Set(sent.keys());
    const forgotten = [...this.#known].filter((partition) => !this.wanted.has(partition));
    for (const partition of this.wanted) if (!this.#known.has(partition)) named.add(partition);
    for (const partition of forgotten) this.#known.delete(partition);
    for (const partition of this.wanted) this.#known.add(partition);
    for (const partition of sent.keys()) if (!this.wanted.has(partition)) forgotten.push(partition);
    return {
      ...member,
      shareSessionEpoch: this.#epoch,
      ...limits,
      topics: topicsOf(named, sent),
      forgottenTopicsData: byTopic(new Set(forgotten)).map(([topicId, partitions]) => ({
        topicId,
        partitions: partitions.map(({ partition }) => partition),
      })),
    };
  }

  /** Builds a ShareAcknowledge request. `last` closes the session, and the broker then releases its records. */
  acknowledge(member: Member, last: boolean): ShareAcknowledgeRequest {
    const sent = this.#send();
    this.isLast = last;
    if (last) this.mustEnd = false;
    return {
      ...member,
      shareSessionEpoch: last ? END_SESSION : this.#epoch,
      isRenewAck: [...sent.values()].some((batches) => batches.some(isRenewal)),
      topics: topicsOf(new Set(sent.keys()), sent),
    };
  }

  /** Completes the request in flight and returns the acknowledgements that it carried. */
  settled(isAccepted: boolean): Sent {
    const sent: Sent = this.#sent ?? new Map();
    this.#sent = undefined;
    this.fetchesRecords = false;
    this.settledRequests = this.requests;
    if (isAccepted) this.#epoch = this.#epoch === EPOCH_MAX ? 1 : this.#epoch + 1;
    return sent;
  }

  /** Starts a new session with the next fetch. Held records are lost, and the unsent acknowledgements are returned. */
  reset(): Sent {
    this.#epoch = NEW_SESSION;
    this.#known.clear();
    this.#attempts.clear();
    this.generation = this.nextGeneration();
    const lost = this.#send();
    this.settled(false);
    return lost;
  }

  #send(): Sent {
    const sent: Sent = new Map([...this.#pending].map(([partition, pending]) => [partition, pending.batches()]));
    this.#pending = new Map();
    this.#sent = sent;
    this.requests += 1;
    this.flushes = false;
    return sent;
  }
}

function topicsOf(named: ReadonlySet<SharePartition>, sent: Sent): ShareAcknowledgeRequest['topics'] {
  return byTopic(named).map(([topicId, partitions]) => ({
    topicId,
    partitions: partitions.map((each) => ({
      partitionIndex: each.partition,
      acknowledgementBatches: sent.get(each) ?? [],
    })),
  }));
}

function byTopic(partitions: ReadonlySet<SharePartition>): [Uuid, SharePartition[]][] {
  return [...Map.groupBy(partitions, ({ topicId }) => topicId)];
}
