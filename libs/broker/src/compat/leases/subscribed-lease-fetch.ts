import { ApiError } from '@trunkline/kernel';
import type { LeaseFetchRequest, LeaseFetchResponse } from '@trunkline/protocol';
import type { SubscriptionContext } from '../../server/request-context.js';

type Topics = LeaseFetchResponse['topics'];

/**
 * The state of a subscription to LeaseFetch. Its `maxRecords` is a credit that all runs share. It only takes records:
 * the member attaches, renews and acknowledges with ordinary requests.
 */
export class SubscribedLeaseFetch {
  #leasedCount = 0;

  private constructor(private readonly subscription: SubscriptionContext) {}

  /** Throws ApiError INVALID_REQUEST if the request does more than take the records of one topic. */
  static of(subscription: SubscriptionContext, request: LeaseFetchRequest): SubscribedLeaseFetch {
    if (subscription.state instanceof SubscribedLeaseFetch) return subscription.state;
    if (request.leave || request.topics.length > 1 || request.topics[0]?.partitions.some(changesLeases) === true) {
      const why = 'a lease subscription must name one topic, and cannot attach, renew, acknowledge or leave';
      throw new ApiError('INVALID_REQUEST', why);
    }
    const created = new SubscribedLeaseFetch(subscription);
    subscription.state = created;
    return created;
  }

  /** The request of the next run, with the remaining credit. */
  next(request: LeaseFetchRequest): LeaseFetchRequest {
    const [topic] = request.topics;
    if (topic === undefined) return request;
    return { ...request, topics: [{ ...topic, maxRecords: Math.max(0, topic.maxRecords - this.#leasedCount) }] };
  }

  /**
   * Decides whether another run follows. The subscription ends when its credit is used, after an error or an empty wait,
   * and when there is a backlog, which larger requests serve better.
   */
  finish(run: LeaseFetchRequest, topics: Topics, leasedCount: number): void {
    this.#leasedCount += leasedCount;
    const isCaughtUp = topics[0]?.partitions.every(({ errorCode, hasMore }) => errorCode === 0 && !hasMore) === true;
    this.subscription.repeats = isCaughtUp && leasedCount > 0 && leasedCount < run.topics[0]!.maxRecords;
  }
}

function changesLeases(partition: LeaseFetchRequest['topics'][number]['partitions'][number]): boolean {
  const { held, renew, accepted, givenBack, released } = partition;
  return held !== null || renew || accepted.length + givenBack.length + released.length > 0;
}
