import type { Request } from './request.js';

/** Any broker can serve these, and a second copy does no harm. */
const MOVABLE = new Set(['ApiVersions', 'Metadata', 'FindCoordinator', 'InitProducerId']);
const TO_LEADER = new Set(['Fetch', 'ListOffsets', 'OffsetForLeaderEpoch']);
const TO_COORDINATOR = new Set([
  'OffsetCommit',
  'OffsetFetch',
  'Heartbeat',
  'GroupHeartbeat',
  'ConsumerGroupHeartbeat',
  'ShareGroupHeartbeat',
  'InitProducerId',
  'AddPartitionsToTxn',
  'AddOffsetsToTxn',
  'TxnOffsetCommit',
  'EndTxn',
]);
/** A coordinator holds these during a rebalance, for an unknown time. */
const REBALANCING = new Set(['JoinGroup', 'SyncGroup', 'LeaveGroup']);
/** Repeating these may duplicate records or give up leases. */
const STATEFUL = new Set(['Produce', 'DedupeProduce', 'ShareFetch', 'ShareAcknowledge', 'JobExchange']);
const RESUMABLE = new Set(['JobExchange']);
const SHARE_SESSION = new Set(['ShareFetch', 'ShareAcknowledge']);
/** Kafka's default `group.initial.rebalance.delay.ms`. */
const REBALANCE_HOLD_MS = 3_000;

/** How long a healthy broker is expected to hold the request. */
export function holdMsOf({ api, body }: Request): number {
  if (api.name === 'JoinGroup') return REBALANCE_HOLD_MS;
  const { maxWaitMs } = body as { readonly maxWaitMs?: unknown };
  return typeof maxWaitMs === 'number' ? maxWaitMs : 0;
}

/** Whether it may go to another broker now: it is unsent, or a second copy does no harm. */
export const canMove = ({ api, mayMove, settled, version }: Request): boolean =>
  mayMove && !settled && (version < 0 || MOVABLE.has(api.name));

export const isForCoordinator = ({ api }: Request): boolean =>
  TO_COORDINATOR.has(api.name) || REBALANCING.has(api.name);

export const isForCalls = ({ api }: Request): boolean => api.name === 'OpenCalls';

export const isForShareSession = ({ api }: Request): boolean => SHARE_SESSION.has(api.name);

/** Whether sending it again costs nothing but the work. */
export const isRepeatable = ({ api: { name }, isIdempotent }: Request): boolean =>
  isIdempotent || MOVABLE.has(name) || TO_LEADER.has(name) || TO_COORDINATOR.has(name);

/** Whether a request's working connection may be replaced. The job store resumes on the next one. */
export const isInterruptible = (request: Request): boolean =>
  request.settled || isRepeatable(request) || REBALANCING.has(request.api.name) || RESUMABLE.has(request.api.name);

/** Whether its sender recovers from a lost connection by itself. After an admin request, the outcome would be unknown. */
export const isRecoverable = (request: Request): boolean =>
  isRepeatable(request) || REBALANCING.has(request.api.name) || STATEFUL.has(request.api.name);
