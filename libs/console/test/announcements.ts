import {
  type AnnouncedHandler,
  type AnnouncedOutcomes,
  type Announcement,
  type BusEngine,
  sharedChannels,
} from '@trunkline/bus/engine';
import { utf8 } from '@trunkline/kernel';

export const ANNOUNCEMENTS = sharedChannels().announcements;

/** All durations are between 10 and 100 ms. */
export function outcomes(succeeded: number, failed: Record<string, number> = {}): AnnouncedOutcomes {
  const total = Object.values(failed).reduce((sum, count) => sum + count, succeeded);
  return { succeeded, failed, boundsMs: [10, 100], counts: [0, total, 0], sumMs: 50 * total };
}

export function announcedHandler(channel: string, changes: Partial<AnnouncedHandler> = {}): AnnouncedHandler {
  const counts = { inFlight: 0, stalledMs: 0, handled: 0, retried: 0, deadLettered: 0, expired: 0 };
  const names = { name: `subscribe ${channel}`, channel, contracts: [channel] };
  return { ...names, ...counts, kind: 'subscribe', state: 'running', settings: {}, attempts: outcomes(0), ...changes };
}

/** The announcement of a process that started an hour after the epoch. */
export function announcement(service: string, changes: Partial<Announcement> = {}): Announcement {
  const times = { startedAtMs: 3_600_000, sentAtMs: Date.now(), intervalMs: 5_000 };
  const lists = { settings: {}, handlers: [], sends: [], pendingRequests: 0, lateReplies: 0 };
  return {
    version: 1,
    service,
    instance: `${service}-1`,
    engine: 'test',
    status: 'up',
    ...times,
    ...lists,
    ...changes,
  };
}

/** Stores announcements as a process would. A string is stored as it is. */
export async function announce(engine: BusEngine, ...values: readonly (object | string)[]): Promise<void> {
  await engine.ensure([ANNOUNCEMENTS]);
  const encoded = values.map((value) => utf8(typeof value === 'string' ? value : JSON.stringify(value)));
  await engine.publish(encoded.map((value) => ({ channel: ANNOUNCEMENTS.channel, value, headers: new Map() })));
}
