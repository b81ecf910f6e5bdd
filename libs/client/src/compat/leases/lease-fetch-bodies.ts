import type { Encodable, LeaseFetch } from '@trunkline/protocol';
import type { LeaseConsumerSettings } from './lease-options.js';
import type { LeaseRequest } from './lease-requests.js';
import type { LeaseSubscription } from './lease-subscriptions.js';

type Body = Encodable<(typeof LeaseFetch)['request']>;

interface Member {
  readonly memberId: string;
  readonly settings: LeaseConsumerSettings;
}

/** A LeaseFetch, and how long each of its responses may take. */
export interface TimedLeaseFetch {
  readonly body: Body;
  readonly timeoutMs: number;
}

const POLL_MS_MAX = 5_000;
/** A response is overdue after a third of the lease time, which leaves time to find a new leader, within these bounds. */
const RESPONSE_MS = { min: 5_000, max: 30_000 } as const;
const NO_OFFSETS = new Uint8Array(0);

export function leaseFetchOf(member: Member, request: LeaseRequest, startAtEarliest: boolean): TimedLeaseFetch {
  const topics = request.topics.map(({ topic: { maxRunLength }, topicId, maxRecords, watch, partitions }) => {
    return { topicId, maxRecords, maxRunLength, watch, partitions: partitions.map(({ body }) => body) };
  });
  return timed(member, request.waits, { startAtEarliest, leave: request.leave, topics });
}

/** A subscription only takes records, from partitions to which the member is attached. */
export function subscriptionOf(member: Member, subscription: LeaseSubscription): TimedLeaseFetch {
  const { topicId, credit: maxRecords, maxRunLength, attachEpochs } = subscription;
  const unchanged = { held: null, renew: false, accepted: NO_OFFSETS, givenBack: NO_OFFSETS, released: [] };
  const partitions = Array.from(attachEpochs, ([{ partition }, attachEpoch]) => ({
    partition,
    attachEpoch,
    ...unchanged,
  }));
  const topics = [{ topicId, maxRecords, maxRunLength, watch: false, partitions }];
  return timed(member, true, { startAtEarliest: true, leave: false, topics });
}

function timed(
  { memberId, settings: { groupId, order, leaseMs, disconnectGraceMs, maxBytes } }: Member,
  waits: boolean,
  { startAtEarliest, leave, topics }: Pick<Body, 'startAtEarliest' | 'leave' | 'topics'>,
): TimedLeaseFetch {
  const maxWaitMs = waits ? Math.min(POLL_MS_MAX, Math.floor(leaseMs / 4)) : 0;
  const keyOrder = order === 'key';
  return {
    body: {
      groupId,
      memberId,
      keyOrder,
      leaseMs,
      disconnectGraceMs,
      startAtEarliest,
      maxWaitMs,
      maxBytes,
      leave,
      topics,
    },
    timeoutMs: Math.ceil(maxWaitMs + Math.min(Math.max(leaseMs / 3, RESPONSE_MS.min), RESPONSE_MS.max)),
  };
}
