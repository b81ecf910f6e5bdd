import type { BusEngine, ChannelRange, TimeRange } from '@trunkline/bus/engine';
import { asError, baseOf, hasRole } from '@trunkline/kernel';
import { HttpError } from '../core/route.js';
import type { UnreadChannel } from './api-types.js';

/** The channels that hold the bus's state, not an application's messages. The broker's start with an underscore. */
const STATE_ROLES = ['pauses', 'announcements', 'journal', 'checkpoints', 'kinds', 'redriven', 'retry'] as const;
const JOB_STATE_ROLES = ['jobs', 'snapshots', 'output', 'imports'] as const;

const PARALLEL_LOOKUPS = 32;

export interface ChannelList {
  /** Events, jobs, delayed jobs, requests, replies and dead letters. */
  readonly messages: readonly string[];
  readonly internal: readonly string[];
}

/** The existing channels, sorted by name. */
export async function listChannels(engine: BusEngine): Promise<ChannelList> {
  const names = new Set((await engine.capabilities.listChannels()).map(({ channel }) => channel).toSorted());
  const isInternal = (name: string): boolean =>
    name.startsWith('_') ||
    hasRole(name, ...STATE_ROLES, ...JOB_STATE_ROLES) ||
    (hasRole(name, 'control') && names.has(baseOf(name, 'control')));
  return { messages: [...names].filter((name) => !isInternal(name)), internal: [...names].filter(isInternal) };
}

/** The partitions of one channel. Responds with 404 if it does not exist. */
export async function requireChannel(
  engine: BusEngine,
  channel: string,
  times: TimeRange = {},
): Promise<readonly ChannelRange[]> {
  const ranges = await engine.capabilities.admin.offsetRanges(channel, times);
  if (ranges.length === 0) throw new HttpError(404, `The channel ${channel} does not exist.`);
  return ranges.map((range) => ({ channel, ...range }));
}

export interface ScanPlan {
  /** Only partitions with messages in the time range. */
  readonly ranges: readonly ChannelRange[];
  readonly unread: readonly UnreadChannel[];
}

/** Looks up what a scan of these channels has to read. Those not reached when `signal` aborts count as unread. */
export async function planScan(
  engine: BusEngine,
  channels: readonly string[],
  times: TimeRange,
  signal: AbortSignal,
): Promise<ScanPlan> {
  const ranges: ChannelRange[] = [];
  const unread: UnreadChannel[] = [];
  const queue = channels.values();
  const lookUp = async (): Promise<void> => {
    for (const channel of queue) {
      try {
        signal.throwIfAborted();
        const found = await engine.capabilities.admin.offsetRanges(channel, times);
        ranges.push(...found.filter(({ start, end }) => start < end).map((range) => ({ channel, ...range })));
      } catch (reason) {
        unread.push({ channel, reason: asError(reason).message });
      }
    }
  };
  await Promise.all(Array.from({ length: PARALLEL_LOOKUPS }, lookUp));
  return { ranges, unread };
}
