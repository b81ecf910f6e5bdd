// The checks of a handler without `from`, which reject if its group would start with old messages. Nothing shows whether
// those were handled under another name, or are wanted. Run a check before joining, which stores a position.
import { workersGroup } from '@trunkline/kernel';
import type { BusContext } from './context.js';
import { engineOf } from './engine-roles.js';
import { isRefusal } from './errors/engine-errors.js';
import { TrunklineError } from './errors/error.js';
import { hasHadSubscriber } from './topic-of-group.js';

/** A service that is deployed together with its publisher may start this much later, and still needs no `from`. */
export const RECENT_MINUTES = 15;

type Dependencies = Pick<BusContext, 'engine' | 'clock'>;
type Check = () => Promise<void>;

/** A channel that a handler reads, and the group in which it does. */
export interface GroupChannel {
  readonly channel: string;
  readonly group: string;
  /** For a channel that also holds requests: whether it holds an event from before the given time. */
  readonly hasEventBefore?: (untilMs: number) => Promise<boolean>;
}

/** The check of a subscriber, a pattern or a failure hook. It passes if any of its channels has a position. */
export function newGroupCheck(
  deps: Dependencies,
  handler: string,
  channels: readonly GroupChannel[],
  what: 'events' | 'failures' = 'events',
  registeredMs = deps.clock.nowMs(),
): Check {
  const find = oldMessageFinder(deps.engine, channels, what === 'events', registeredMs);
  return async () => {
    const found = await find();
    if (found === undefined) return;
    const source = what === 'events' ? 'topic' : 'queue';
    const evidence = found.isOld ? `${what} older than ${RECENT_MINUTES} minutes` : 'already deleted events';
    throw new TrunklineError(
      'MISUSE',
      `${handler}: the group ${found.group} has no position, and the ${source} has ${evidence}. ` +
        'If the service was renamed or the handler was moved, set groupService to the old service name. ' +
        `Otherwise set from: 'latest' to skip the stored ${what}, or from: 'earliest' to handle them`,
    );
  };
}

/** The check of a log-based queue's workers. Old jobs may wait for their first worker, so only a subscriber shows a topic. */
export function formerTopicCheck(deps: Dependencies, queue: string): Check {
  const find = oldMessageFinder(
    deps.engine,
    [{ channel: queue, group: workersGroup(queue) }],
    true,
    deps.clock.nowMs(),
  );
  return async () => {
    try {
      if ((await find()) === undefined || !(await hasHadSubscriber(deps.engine, queue))) return;
    } catch (reason) {
      if (isRefusal(reason)) return; // A worker needs no right to list channels.
      throw reason;
    }
    throw new TrunklineError(
      'MISUSE',
      `work ${queue}: the queue has had a subscriber but no worker, so its stored messages may be handled events. ` +
        "If it was a topic, give the queue a new name. Otherwise set from: 'earliest' to run them as jobs, or " +
        "from: 'latest' to skip them",
    );
  };
}

/**
 * Returns a function that finds a channel with old messages, unless any channel has a position. A busy topic may keep
 * only recent events, so `countsDeleted` also accepts one that has messages and has deleted earlier ones.
 */
function oldMessageFinder(
  engine: Dependencies['engine'],
  channels: readonly GroupChannel[],
  countsDeleted: boolean,
  registeredMs: number,
): () => Promise<{ readonly group: string; readonly isOld: boolean } | undefined> {
  // The age counts from the registration, so that a start that waits out an outage has the same outcome.
  const untilMs = registeredMs - RECENT_MINUTES * 60_000;
  return async () => {
    if (await hasAnyPosition(engine, channels)) return undefined;
    for (const { channel, group, hasEventBefore } of channels) {
      const { admin } = engineOf(engine, channel).capabilities;
      const all = await admin.offsetRanges(channel);
      if (all.every(({ start, end }) => start >= end)) continue;
      const old = untilMs > 0 ? await admin.offsetRanges(channel, { untilMs }) : [];
      const isOld = old.some(({ start, end }) => start < end);
      if (!isOld && !(countsDeleted && all.some(({ start }) => start > 0))) continue;
      if ((await hasEventBefore?.(isOld ? untilMs : Infinity)) ?? true) return { group, isOld };
    }
    return undefined;
  };
}

/** A pattern may lack the right to one topic's group. That must not stop its other topics, if one of them has a position. */
async function hasAnyPosition(engine: Dependencies['engine'], channels: readonly GroupChannel[]): Promise<boolean> {
  let refusal: TrunklineError | undefined;
  for (const { channel, group } of channels) {
    try {
      if (await engineOf(engine, channel).capabilities.hasPosition(channel, group)) return true;
    } catch (reason) {
      if (!isRefusal(reason)) throw reason;
      refusal ??= reason;
    }
  }
  if (refusal !== undefined) throw refusal;
  return false;
}
