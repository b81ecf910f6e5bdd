import { baseOf, channelFor, hasRole } from '@trunkline/kernel';
import { markedOffset } from '../../core/dead-letter-channels.js';
import type { ChannelRange, Inspector, ServerState } from '../../core/port/inspection.js';
import { sizeOf, storedRanges, tailsOf } from './ranges.js';

/** The stored offsets of a group's dead letters, and of the markers of those that were redriven or discarded. */
export interface DeadLetterLogs {
  readonly group: string;
  readonly letters: ChannelRange;
  readonly markers: readonly ChannelRange[];
}

/** The groups that have dead letters, and those for which that is unknown because an offset could not be read. */
export function deadLetterLogs({ topics }: ServerState): { logs: DeadLetterLogs[]; unknown: string[] } {
  const logs: DeadLetterLogs[] = [];
  const unknown: string[] = [];
  for (const topic of topics.values().filter(({ name }) => hasRole(name, 'dead'))) {
    const group = baseOf(topic.name, 'dead');
    // The bus writes only to the first partition.
    const [letters] = storedRanges(topic) ?? [];
    const markers = storedRanges(topics.get(channelFor(group, 'redriven')));
    if (letters !== undefined && letters.start >= letters.end) continue;
    if (letters === undefined || markers === undefined) unknown.push(group);
    else logs.push({ group, letters, markers });
  }
  return { logs, unknown };
}

/**
 * Counts the stored dead letters that were redriven or discarded. The markers must be read, because they outlive their
 * letters. The count is an estimate if there are more than `markersMax`.
 */
export async function countResolved(
  inspector: Inspector,
  { letters: { start, end }, markers }: DeadLetterLogs,
  signal: AbortSignal,
  markersMax = Infinity,
): Promise<number> {
  const tails = tailsOf(markers, markersMax);
  const resolved = new Set<number>();
  let unread = sizeOf(markers) - sizeOf(tails);
  for await (const record of inspector.read(tails, signal)) {
    const offset = markedOffset(record);
    if (offset === undefined || offset >= end) continue;
    if (offset >= start) resolved.add(offset);
    else unread = 0; // Older markers probably belong to expired letters too.
  }
  return resolved.size + unread;
}
