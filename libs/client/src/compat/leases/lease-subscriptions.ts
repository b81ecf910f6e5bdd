import type { Uuid } from '@trunkline/kernel';
import type { LeasedTopic } from './lease-requests.js';
import type { LeasedPartition } from './leased-partition.js';

/** A subscription through which one broker pushes leased records. */
export interface LeaseSubscription {
  readonly nodeId: number;
  readonly topicId: Uuid;
  /** The partitions, each with the attachment under which it is pushed. */
  readonly attachEpochs: ReadonlyMap<LeasedPartition, number>;
  readonly maxRunLength: number;
  /** The records that the broker may still push. */
  credit: number;
  hasResponded: boolean;
  isStopping: boolean;
}

export interface SubscriptionEffects {
  isAvailable(nodeId: number): boolean;
  /** Returns a function that asks the broker to end the subscription. */
  start(subscription: LeaseSubscription): () => void;
}

/** A caller's demand is 0 for a moment after each delivery, so surplus credit is taken back only after this time. */
const SURPLUS_MS = 1;
/** Of a larger demand only half becomes credit, so that the subscription outlasts its fluctuations. */
const FULL_CREDIT_MAX = 16;
/** A response with this many records spreads the cost of its request, which also carries the acknowledgements. */
const BULK_RECORDS = 8;
/** How long a broker is fetched from after its subscription has failed or was declined. */
const FALLBACK_MS = 5_000;

/**
 * Decides when a member that has caught up with a topic lets its leaders push records. It is a pure state machine.
 *
 * The demand is divided among the leaders as credit, and counts as requested. While a leader has a backlog, records arrive
 * in bulk, or the demand is too small to divide, there is no subscription and ordinary requests take the records.
 */
export class LeaseSubscriptions {
  /** When {@link update} must be called again, or Infinity. */
  dueAtMs = Infinity;
  readonly #open = new Map<number, { readonly subscription: LeaseSubscription; readonly stop: () => void }>();
  readonly #fallbackUntilMs = new Map<number, number>();
  /** The records since the latest update. */
  #arrivedCount = 0;
  /** Whether the latest records were many at once. */
  #isBulk = false;

  constructor(
    private readonly topic: LeasedTopic,
    private readonly effects: SubscriptionEffects,
  ) {}

  get size(): number {
    return this.#open.size;
  }

  /** Stops the subscriptions that are outdated, and starts those that are missing. */
  update(nowMs: number): void {
    const { topic } = this;
    if (this.#arrivedCount > 0) this.#isBulk = this.#arrivedCount >= BULK_RECORDS;
    this.#arrivedCount = 0;
    const hasBacklog =
      this.#isBulk || topic.partitions.some(({ hasMore, nodeId }) => hasMore && !this.#open.has(nodeId));
    let credit = 0;
    let hasSurplus = false;
    for (const { subscription } of this.#open.values()) {
      if (hasBacklog || !this.#isCurrent(subscription)) this.#stop(subscription);
      if (subscription.isStopping) continue;
      credit += subscription.credit;
      hasSurplus ||= credit > topic.demand || subscription.maxRunLength > 2 * topic.maxRunLength;
    }
    this.dueAtMs = hasSurplus ? Math.min(this.dueAtMs, nowMs + SURPLUS_MS) : Infinity;
    if (nowMs >= this.dueAtMs) this.stopAll();
    else if (!hasBacklog && topic.demand > topic.requested) this.#startMissing(nowMs);
  }

  stopAll(): void {
    this.dueAtMs = Infinity;
    for (const { subscription } of this.#open.values()) this.#stop(subscription);
  }

  /** Must be called for all records that arrive, whether pushed or fetched. */
  arrived(count: number): void {
    this.#arrivedCount += count;
  }

  /** Must be called for each pushed response, with the number of its records. */
  responded(subscription: LeaseSubscription, count: number): void {
    const used = Math.min(count, subscription.credit);
    subscription.hasResponded = true;
    subscription.credit -= used;
    this.topic.requested -= used;
  }

  /** Must be called after the last response. */
  ended(subscription: LeaseSubscription, hasFailed: boolean, nowMs: number): void {
    const { nodeId, credit, hasResponded, isStopping, attachEpochs } = subscription;
    this.#open.delete(nodeId);
    this.topic.pushingNodes.delete(nodeId);
    this.topic.requested -= credit;
    if (hasFailed || !(hasResponded || isStopping)) this.#fallbackUntilMs.set(nodeId, nowMs + FALLBACK_MS);
    if (!hasFailed) return;
    // A response may have been lost. Attaching again gives its records back.
    for (const [partition, epoch] of attachEpochs) if (partition.attachEpoch === epoch) partition.detach();
  }

  #isCurrent({ nodeId, attachEpochs }: LeaseSubscription): boolean {
    let count = 0;
    for (const partition of this.topic.partitions) {
      if (partition.nodeId !== nodeId) continue;
      if (attachEpochs.get(partition) !== partition.attachEpoch) return false;
      count += 1;
    }
    return count === attachEpochs.size;
  }

  #stop(subscription: LeaseSubscription): void {
    if (subscription.isStopping) return;
    subscription.isStopping = true;
    this.#open.get(subscription.nodeId)?.stop();
  }

  #startMissing(nowMs: number): void {
    const { topic } = this;
    if (topic.partitions.every(({ nodeId }) => this.#open.has(nodeId))) return;
    // The request that carries such an acknowledgement takes the next record in the same round trip.
    if (topic.partitions.some(({ opensRecords }) => opensRecords)) return;
    const leaders = new Set(topic.partitions.map(({ nodeId }) => nodeId));
    const share = Math.floor(topic.demand / leaders.size);
    for (const nodeId of leaders) {
      const wanted = share <= FULL_CREDIT_MAX ? share : Math.max(FULL_CREDIT_MAX, share >> 1);
      const credit = Math.min(wanted, topic.demand - topic.requested);
      if (credit > 0 && this.#mayStart(nodeId, nowMs)) this.#start(nodeId, credit);
    }
  }

  #mayStart(nodeId: number, nowMs: number): boolean {
    if (nodeId < 0 || this.#open.has(nodeId) || nowMs < (this.#fallbackUntilMs.get(nodeId) ?? 0)) return false;
    const isAttached = this.topic.partitions.every((one) => one.nodeId !== nodeId || one.phase === 'attached');
    return isAttached && this.effects.isAvailable(nodeId);
  }

  #start(nodeId: number, credit: number): void {
    const { topic } = this;
    const partitions = topic.partitions.filter((partition) => partition.nodeId === nodeId);
    const subscription: LeaseSubscription = {
      nodeId,
      topicId: partitions[0]!.topicId,
      attachEpochs: new Map(partitions.map((partition) => [partition, partition.attachEpoch])),
      maxRunLength: Math.min(credit, topic.maxRunLength),
      credit,
      hasResponded: false,
      isStopping: false,
    };
    topic.requested += credit;
    topic.pushingNodes.add(nodeId);
    this.#open.set(nodeId, { subscription, stop: this.effects.start(subscription) });
  }
}
