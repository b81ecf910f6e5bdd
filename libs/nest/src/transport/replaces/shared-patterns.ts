import type { Bus } from '@trunkline/bus';
import { type Announcement, readHistory, sharedChannels } from '@trunkline/bus/engine';
import { type Clock, type Timer, fromUtf8 } from '@trunkline/kernel';

/** Services that start together have announced themselves by then. */
const CHECK_DELAY_MS = 2_000;
/** Even an idle process announces itself within this time, by default. */
const RECENT_MS = 25_000;

/**
 * Warns soon after start-up if another service responds to one of the bus's calls. A queue or an address kept the two
 * apart on the replaced transport, but here they share the requests. Its own instances may still run as `formerName`.
 */
export function warnOfSharedPatterns(bus: Bus, clock: Clock, formerName: string | undefined): Timer {
  const cancelled = new AbortController();
  const timer = clock.after(CHECK_DELAY_MS, () => {
    // The check is advisory, and this service may lack the right to read announcements.
    check(bus, clock, formerName, cancelled.signal).catch(() => {});
  });
  return {
    cancel: () => {
      timer.cancel();
      cancelled.abort();
    },
  };
}

async function check(bus: Bus, clock: Clock, formerName: string | undefined, signal: AbortSignal): Promise<void> {
  const own = new Set(bus.contracts.filter(({ kind }) => kind === 'call').map(({ name }) => `respond ${name}`));
  const { engine, sharedTopicPrefix } = bus.connection;
  const { channel } = sharedChannels(sharedTopicPrefix).announcements;
  if (own.size === 0 || (await engine.capabilities.hasChannel?.(channel)) === false) return;
  const byInstance = new Map<string, string[]>();
  const recent = { since: { timeMs: Math.max(0, clock.nowMs() - RECENT_MS) } };
  for await (const { value } of readHistory({ engine, clock }, channel, recent, signal)) {
    const { service, instance, status, handlers } = JSON.parse(fromUtf8(value!)) as Announcement;
    const isOwn = service === bus.service || service === formerName;
    const shared = isOwn || status === 'closed' ? [] : handlers.filter(({ name }) => own.has(name));
    byInstance.set(
      instance,
      shared.map(({ name }) => `${name}: the service ${JSON.stringify(service)} serves this pattern too`),
    );
  }
  for (const text of new Set([...byInstance.values()].flat()))
    bus.logger.warn(
      `${text}, so each of the two gets a part of its requests; give them different patterns, or different channelNames`,
    );
}
