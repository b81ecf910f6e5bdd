import type { Uuid } from '@trunkline/kernel';
import type { LeasedPartition, SentPartition } from './leased-partition.js';

/** A subscribed topic, and how many of its records the caller wants. */
export interface LeasedTopic {
  readonly name: string;
  partitions: readonly LeasedPartition[];
  demand: number;
  maxRunLength: number;
  /** The part of the demand that requests in flight may satisfy. */
  requested: number;
}

/** A topic's part of a request. */
export interface SentTopic {
  readonly topic: LeasedTopic;
  readonly topicId: Uuid;
  readonly maxRecords: number;
  readonly watch: boolean;
  readonly partitions: readonly SentPartition[];
}

export interface LeaseRequest {
  readonly nodeId: number;
  readonly sentAtMs: number;
  /** Whether the broker may hold it until it has something to report. */
  readonly waits: boolean;
  readonly leave: boolean;
  readonly topics: readonly SentTopic[];
}

/** What a request to one broker would contain for a topic. */
interface TopicPlan {
  readonly topic: LeasedTopic;
  readonly partitions: readonly LeasedPartition[];
  readonly maxRecords: number;
  readonly watch: boolean;
  readonly hasOneLeader: boolean;
  /** Whether it has something that must not wait. */
  readonly isUrgent: boolean;
}

/** Beyond this, acknowledgements accumulate and share a later request. */
const IN_FLIGHT_MAX = 3;

/**
 * Decides which requests a member sends. It is a pure state machine.
 *
 * Each broker has one request, so that a closed connection or a new leader is noticed immediately. A topic with
 * one leader waits there for records. With several leaders the member only watches them, and directs its demand to
 * those that have records, so that it never gets more than it asked for.
 */
export class LeaseRequests {
  readonly #inFlight = new Map<number, LeaseRequest[]>();
  #rotation = 0;

  constructor(private readonly topics: readonly LeasedTopic[]) {}

  /** Returns the requests that are due, and marks them as sent. */
  next(nowMs: number, leave: boolean): readonly LeaseRequest[] {
    const leaders = new Set<number>();
    for (const { partitions } of this.topics) for (const { nodeId } of partitions) if (nodeId >= 0) leaders.add(nodeId);
    const requests: LeaseRequest[] = [];
    for (const nodeId of rotated([...leaders], this.#rotation)) {
      const request = this.#requestFor(nodeId, nowMs, leave);
      if (request !== undefined) requests.push(request);
    }
    return requests;
  }

  /** Whether a request to this broker could be sent now. */
  hasCapacity(nodeId: number): boolean {
    return (this.#inFlight.get(nodeId)?.length ?? 0) < IN_FLIGHT_MAX;
  }

  /** Must be called when a request has its response or has failed. */
  ended(request: LeaseRequest): void {
    const others = this.#inFlight.get(request.nodeId)!.filter((other) => other !== request);
    if (others.length === 0) this.#inFlight.delete(request.nodeId);
    else this.#inFlight.set(request.nodeId, others);
    for (const { topic, maxRecords } of request.topics) topic.requested -= maxRecords;
  }

  #requestFor(nodeId: number, nowMs: number, leave: boolean): LeaseRequest | undefined {
    if (!this.hasCapacity(nodeId)) return undefined;
    const plans = this.topics.map((topic) => planFor(topic, nodeId, nowMs, leave)).filter((plan) => plan !== undefined);
    if (plans.length === 0) return undefined;
    const inFlight = this.#inFlight.get(nodeId) ?? [];
    const last = inFlight.at(-1);
    const isUrgent = plans.some((plan) => plan.isUrgent);
    if (leave ? last?.leave === true : !isUrgent && last !== undefined && !(last.waits && isOutdated(last, plans))) {
      return undefined;
    }
    // A pseudo-random step, because a fixed one could skip the same broker or partition every time.
    if (plans.some(({ maxRecords }) => maxRecords > 0)) this.#rotation = (this.#rotation * 48_271 + 1) % 2_147_483_647;
    const topics = plans.map(({ topic, partitions, maxRecords, watch }) => {
      topic.requested += maxRecords;
      const sent = rotated(partitions, this.#rotation).map((partition) => partition.send(nowMs));
      return { topic, topicId: partitions[0]!.topicId, maxRecords, watch, partitions: sent };
    });
    const request = { nodeId, sentAtMs: nowMs, waits: last === undefined && !isUrgent && !leave, leave, topics };
    this.#inFlight.set(nodeId, [...inFlight, request]);
    return request;
  }
}

function planFor(topic: LeasedTopic, nodeId: number, nowMs: number, leave: boolean): TopicPlan | undefined {
  const partitions = topic.partitions.filter((partition) => {
    if (partition.nodeId !== nodeId || partition.phase === 'attaching') return false;
    return partition.phase === 'attached' || (partition.dueAtMs <= nowMs && (!leave || partition.hasQueued));
  });
  if (partitions.length === 0) return undefined;
  const hasOneLeader = topic.partitions.every((partition) => partition.nodeId === nodeId);
  // An acknowledgement may make the next record of its key available.
  const mayHaveRecords = ({ hasMore, hasQueued }: LeasedPartition): boolean => hasMore || hasQueued;
  const isPromising = partitions.some(mayHaveRecords);
  const free = Math.max(0, topic.demand - topic.requested);
  let maxRecords = free;
  if (!hasOneLeader) {
    const sources = new Set(topic.partitions.filter(mayHaveRecords).map((partition) => partition.nodeId));
    maxRecords = isPromising ? Math.min(free, Math.ceil(topic.demand / sources.size)) : 0;
  }
  const isUrgent =
    (maxRecords > 0 && isPromising) || partitions.some(({ hasQueued, dueAtMs }) => hasQueued || dueAtMs <= nowMs);
  const watch = topic.demand > 0 && maxRecords === 0 && !isPromising;
  return { topic, partitions, maxRecords, watch, hasOneLeader, isUrgent };
}

/** Whether a waiting request asks for too much, or would miss records that are wanted now. */
function isOutdated(waiting: LeaseRequest, plans: readonly TopicPlan[]): boolean {
  return plans.some(({ topic, partitions, maxRecords, watch, hasOneLeader }) => {
    const sent = waiting.topics.find((one) => one.topic === topic);
    if (sent?.partitions.length !== partitions.length) return true;
    if (sent.maxRecords > 0) return sent.maxRecords > topic.demand || !hasOneLeader;
    return !sent.watch && (watch || maxRecords > 0);
  });
}

function rotated<Item>(items: readonly Item[], by: number): readonly Item[] {
  const at = by % items.length;
  return at > 0 ? [...items.slice(at), ...items.slice(0, at)] : items;
}
