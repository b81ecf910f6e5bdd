import type { Inbox } from '../calls/inbox.js';
import { codecProblem } from '../core/contracts/contract-codecs.js';
import type { Contract } from '../core/contracts/contract.js';
import type { SubscriptionStatus } from '../core/engine.js';
import type { BusHealth, HandlerHealth } from '../core/monitoring/health.js';

type Counts = Pick<BusHealth, 'pendingRequests' | 'openStreams' | 'lateReplies'>;

/** The bus is `up` when it is running and each of its components is either consuming or deliberately paused. */
export function healthOf(
  state: BusHealth['state'],
  handlers: readonly { health(): HandlerHealth }[],
  internal: readonly { status(): Pick<SubscriptionStatus, 'state' | 'reason'> }[],
  replyInbox: Inbox,
  counts: Counts,
  stalledRelays: ReadonlyMap<object, string>,
): BusHealth {
  const lanes = handlers.map((handler) => handler.health());
  const inbox = replyInbox.isOpened ? { ...replyInbox.status(), partition: replyInbox.partition } : undefined;
  const inactive = internal.map((component) => component.status()).find(isInactive);
  const [stalled] = stalledRelays.values();
  const reason = inactive
    ? `the bus's internal subscriptions are ${inactive.state}: ${inactive.reason ?? 'no reason known'}`
    : stalled;
  const isStuck = reason !== undefined || lanes.some(isInactive) || (inbox !== undefined && isInactive(inbox));
  const details = { ...(inbox !== undefined && { inbox }), ...(reason !== undefined && { reason }) };
  return { status: state === 'running' && !isStuck ? 'up' : 'down', state, lanes, ...details, ...counts };
}

function isInactive({ state }: Pick<HandlerHealth, 'state'>): boolean {
  return state !== 'running' && state !== 'paused';
}

/** A running bus is also `down` while a service that one of its codecs depends on is unavailable. */
export function withCodecProblem(health: BusHealth, contracts: readonly Contract[]): BusHealth {
  const problem = health.state === 'running' ? codecProblem(contracts) : undefined;
  return problem === undefined ? health : { reason: problem, ...health, status: 'down' };
}
