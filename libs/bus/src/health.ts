import type { SubscriptionStatus } from './engine.js';
import type { Inbox } from './inbox.js';
import type { BusHealth, LaneHealth } from './options.js';

type Counts = Pick<BusHealth, 'pendingRequests' | 'openStreams' | 'lateReplies'>;

/** A bus is up when it runs, and every part of it reads or was paused on purpose. */
export function healthOf(
  state: BusHealth['state'],
  handlers: readonly { health(): LaneHealth }[],
  own: readonly { status(): Pick<SubscriptionStatus, 'state' | 'reason'> }[],
  opened: Inbox,
  counts: Counts,
  stalledRelays: ReadonlyMap<object, string>,
): BusHealth {
  const lanes = handlers.map((lane) => lane.health());
  const inbox = opened.isOpened ? { ...opened.status(), partition: opened.partition } : undefined;
  const silent = own.map((part) => part.status()).find(isSilent);
  const [stalled] = stalledRelays.values();
  const reason = silent ? `the bus's own channels are ${silent.state}: ${silent.reason ?? 'no reason known'}` : stalled;
  const isDeaf = reason !== undefined || lanes.some(isSilent) || (inbox !== undefined && isSilent(inbox));
  const said = { ...(inbox !== undefined && { inbox }), ...(reason !== undefined && { reason }) };
  return { status: state === 'running' && !isDeaf ? 'up' : 'down', state, lanes, ...said, ...counts };
}

function isSilent({ state }: Pick<LaneHealth, 'state'>): boolean {
  return state !== 'running' && state !== 'paused';
}
