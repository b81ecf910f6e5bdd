import { channelFor, forwardersGroup, hasRole, isDelayLog } from '@trunkline/kernel';
import { messageBytes } from '../../core/messages/message.js';
import type { ChannelRange, DelayedJobs, Inspector, ServerState } from '../../core/port/inspection.js';
import { type DelayedMessage, delayedMessage } from './delayed-message.js';
import { sizeOf, unfinishedRanges } from './ranges.js';
import { earliest } from './timestamps.js';

/** A delay log with more pending records is not counted. */
export const COUNTED_DELAYS_MAX = 20_000;

/** The pending records of one partition of a delay log, read up to the exclusive offset `end`. */
interface Tier {
  readonly end: number;
  readonly messages: (DelayedMessage & { readonly offset: number })[];
}

/** The records of a delay log that its forwarders have not committed. */
interface PendingDelays {
  readonly messages: readonly DelayedMessage[];
  readonly hasForwarders: boolean;
}

/** Counts the jobs in the delay logs of an engine without native delays. Each record is read once. */
export class DelayedJobCounter {
  #tiers = new Map<string, Tier>();

  /** `budget` limits the records of all logs together, which stay in memory, and the bytes that one call reads. */
  constructor(
    private readonly inspector: Inspector,
    private readonly budget = { records: Infinity, bytes: Infinity },
  ) {}

  /** Resolves with a function that gives the delayed jobs of a queue, or undefined if they could not be counted. */
  async count(state: ServerState, signal: AbortSignal): Promise<(queue: string) => DelayedJobs | undefined> {
    const { delayed: native } = state;
    if (native !== undefined) return (queue) => ofQueue(native, queue);
    const names = [...state.topics.keys()].filter(isDelayLog);
    const logs = names.flatMap((name) => {
      const group = state.groups.get(forwardersGroup(name));
      // If the forwarders' position is unknown, the whole log is read, and only the jobs that are not due yet count.
      const isKnown = group === undefined ? state.groupsError === undefined : group.lag !== undefined;
      const ranges = unfinishedRanges(state.topics.get(name), isKnown ? group : undefined);
      if (ranges === undefined || sizeOf(ranges) > COUNTED_DELAYS_MAX) return [];
      return [{ name, hasForwarders: !isKnown || (group?.memberCount ?? 0) > 0, ranges }];
    });
    logs.sort((a, b) => sizeOf(a.ranges) - sizeOf(b.ranges));
    let { records } = this.budget;
    const counted = logs.filter(({ ranges }) => (records -= sizeOf(ranges)) >= 0);
    const pending = counted.flatMap(({ ranges }) => ranges);
    const tiers = await this.#advance(pending, signal);
    if (tiers === undefined) return () => undefined;
    const read = counted.map(({ ranges, hasForwarders }) => ({
      hasForwarders,
      messages: ranges.flatMap((range) => tiers.get(idOf(range))?.messages ?? []),
    }));
    const totals = countDelayed(read, state.takenAtMs);
    const skipped = new Set(names).difference(new Set(counted.map(({ name }) => name)));
    if (skipped.values().some((name) => hasRole(name, 'sharedDelays'))) return () => undefined;
    const isSkipped = (channel: string): boolean => skipped.has(channelFor(channel, 'delays'));
    return (queue) => (isSkipped(queue) || isSkipped(channelFor(queue, 'high')) ? undefined : ofQueue(totals, queue));
  }

  /** Reads the new records. Resolves with undefined if they exceed the budget; the next call continues. */
  async #advance(ranges: readonly ChannelRange[], signal: AbortSignal): Promise<ReadonlyMap<string, Tier> | undefined> {
    const tiers = new Map<string, { end: number; messages: Tier['messages'] }>();
    const unread = ranges.map((range) => {
      const known = this.#tiers.get(idOf(range));
      const kept = known !== undefined && known.end <= range.end ? known : undefined; // Else the log was created again.
      const end = Math.max(range.start, kept?.end ?? 0);
      tiers.set(idOf(range), { end, messages: kept?.messages.filter(({ offset }) => offset >= range.start) ?? [] });
      return { ...range, start: end };
    });
    let bytes = 0;
    for await (const record of this.inspector.read(unread, signal)) {
      const tier = tiers.get(idOf(record))!;
      const message = delayedMessage(record.headers);
      if (message !== undefined) tier.messages.push({ ...message, offset: record.offset });
      tier.end = record.offset + 1;
      bytes += messageBytes(record);
      if (bytes > this.budget.bytes) break;
    }
    this.#tiers = tiers;
    return bytes > this.budget.bytes ? undefined : tiers;
  }
}

/** Counts the jobs in delay logs by their destination. */
export function countDelayed(logs: readonly PendingDelays[], nowMs: number): ReadonlyMap<string, DelayedJobs> {
  const totals = new Map<string, DelayedJobs>();
  for (const { messages, hasForwarders } of logs) {
    for (const { channel, dueAtMs, readyAtMs } of messages) {
      if (hasForwarders && readyAtMs < nowMs) continue; // The job was forwarded, but that is not committed yet.
      const { count = 0, nextMs = Infinity } = totals.get(channel) ?? {};
      totals.set(channel, { count: count + 1, nextMs: Math.min(nextMs, dueAtMs) });
    }
  }
  return totals;
}

/** A queue with priorities has two channels. */
function ofQueue(byChannel: ReadonlyMap<string, DelayedJobs>, queue: string): DelayedJobs {
  const [normal, high] = [byChannel.get(queue), byChannel.get(channelFor(queue, 'high'))];
  return { count: (normal?.count ?? 0) + (high?.count ?? 0), nextMs: earliest([normal?.nextMs, high?.nextMs]) };
}

function idOf({ channel, partition }: Pick<ChannelRange, 'channel' | 'partition'>): string {
  return `${channel}/${partition}`;
}
