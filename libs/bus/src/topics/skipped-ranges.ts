import type { Delivery, OwnedPartition } from '../core/engine.js';
import type { FinishedMessages } from '../core/port/finished-messages.js';
import { ProgressCursor } from '../engine-kit/partitions/progress-cursor.js';

/** An open range covers this much time in advance, so that its partition writes at most once in this time. */
const RESERVED_MS = 300_000;

/**
 * The events of one kind that a group has skipped in a partition: those within both the offsets and the times, which it
 * finished between the range's opening and its closing. Keys finish out of order, so the offsets alone would also cover
 * events that a handler runs.
 */
export interface SkippedRange {
  readonly kind: string;
  readonly from: number;
  /** The first offset after the range. It is absent while the range is open, until an owner has the kind's handler. */
  readonly until?: number;
  readonly sinceMs: number;
  /** Ends an open range even if its next owner handles the kind without closing it. */
  readonly untilMs: number;
  /** The range is the recent part of a longer one, so the event at `from` may be too old to belong to it. */
  readonly isRecentPart?: true;
  /** The kind got its first handler within a day of the range's first event, so all run, whatever `from` is. */
  readonly isNewKind?: true;
  /** What was finished before the range was opened, and so was not skipped in it. Absent if no such event is in it. */
  readonly atOpen?: FinishedMessages | undefined;
  /** What was finished when the range was closed. The handler gets the other events from the topic. It may be absent if none is in it. */
  readonly atClose?: FinishedMessages | undefined;
}

/** The checkpoint of a group's partition, or of a kind that the group has had a handler for. */
export interface KindsCheckpoint {
  /** For a partition. */
  readonly ranges?: readonly SkippedRange[];
  /** For a partition: the kinds whose skipped events may be in the group's redrive channel. */
  readonly redriven?: readonly string[];
  /** For a kind: the time from which its events always run. */
  readonly wantedSinceMs?: number;
}

type EventPosition = Pick<Delivery, 'offset' | 'timestampMs' | 'key'>;
type Owner = Pick<OwnedPartition, 'finishedUntil' | 'inherited'>;

export function isKindsCheckpoint({ ranges = [], redriven = [], wantedSinceMs = 0 }: KindsCheckpoint): boolean {
  const numbers = ranges.flatMap(({ from, until = 0, sinceMs, untilMs }) => [from, until, sinceMs, untilMs]);
  const states = ranges.flatMap(({ atOpen, atClose }) => [atOpen ?? [], atClose ?? []].flat());
  const lists = [redriven, ...states.flatMap(({ finished, summary }) => [finished, summary?.unfinished ?? []])];
  const positions = states.map(({ position }) => position);
  return lists.every(Array.isArray) && [...numbers, ...positions, wantedSinceMs].every(Number.isFinite);
}

export function includes(range: SkippedRange, { offset, timestampMs }: EventPosition): boolean {
  return offset >= range.from && timestampMs >= range.sinceMs && timestampMs <= range.untilMs;
}

/** Returns a test of whether an event is among the finished ones. Pass it the partition's events in offset order. */
export function finishedTest({ position, ...progress }: FinishedMessages): (event: EventPosition) => boolean {
  const cursor = new ProgressCursor({ ...progress, retries: [] });
  return (event) => event.offset < position || (event.offset < cursor.end && cursor.isFinished(event));
}

/** Whether a delivered event was finished before a range was opened. Its group has then been moved back to run it again. */
export function isReplayed({ atOpen }: SkippedRange, event: EventPosition): boolean {
  return atOpen !== undefined && finishedTest(atOpen)(event);
}

function finishedBefore(end: number, { position, finished, summary }: FinishedMessages): FinishedMessages {
  return {
    position: Math.min(position, end),
    finished: finished.flatMap(({ from, until }) => (from < end ? { from, until: Math.min(until, end) } : [])),
    ...(summary && { summary: { ...summary, until: Math.min(summary.until, end) } }),
  };
}

export function openRangeOf(ranges: readonly SkippedRange[], kind: string): SkippedRange | undefined {
  return ranges.find((range) => range.kind === kind && range.until === undefined);
}

/** Opens or widens the range of a kind for an event. The other open ranges are renewed too, which saves their writes. */
export function widened(
  ranges: readonly SkippedRange[],
  kind: string,
  event: EventPosition,
  nowMs: number,
  { finishedUntil, inherited }: Owner,
): SkippedRange[] {
  const { offset, timestampMs } = event;
  const untilMs = Math.max(nowMs, timestampMs) + RESERVED_MS;
  const atOpen = inherited.position < finishedUntil ? inherited : undefined;
  const open = openRangeOf(ranges, kind) ?? { kind, from: offset, sinceMs: timestampMs, untilMs, atOpen };
  const own = {
    ...open,
    from: Math.min(open.from, offset),
    sinceMs: Math.min(open.sinceMs, timestampMs),
    ...(open.atOpen && isReplayed(open, event) && { atOpen: finishedBefore(offset, open.atOpen) }),
  };
  return [...ranges.filter((range) => range !== open), own].map((range) =>
    range.until === undefined ? { ...range, untilMs: Math.max(range.untilMs, untilMs) } : range,
  );
}

/** Ends a range at what the partition's earlier owners have finished. The result is empty if that leaves no offset. */
export function closed(range: SkippedRange, { finishedUntil, inherited }: Owner): SkippedRange[] {
  const until = Math.min(range.until ?? Infinity, finishedUntil);
  const hasUnfinished = range.until === undefined && inherited.position < until;
  // Release 0.11.0 leaves `atOpen` unchanged when a replay extends the range to before its position.
  const replayed = range.from < (range.atOpen?.position ?? 0) && { atOpen: undefined };
  return range.from < until ? [{ ...range, until, ...replayed, ...(hasUnfinished && { atClose: inherited }) }] : [];
}

/** Divides a range into the events before `cutMs` and the others. */
export function divided(range: SkippedRange, cutMs: number): SkippedRange[] {
  if (range.sinceMs >= cutMs || range.untilMs < cutMs) return [range];
  return [
    { ...range, untilMs: cutMs - 1 },
    { ...range, sinceMs: cutMs, isRecentPart: true },
  ];
}

/**
 * Leaves out `atOpen` and `atClose` if the ranges exceed `maxBytes` with them. A later owner may then repeat events,
 * whereas a checkpoint that cannot be stored would lose them.
 */
export function fitted(ranges: readonly SkippedRange[], maxBytes: number): readonly SkippedRange[] {
  if (JSON.stringify(ranges).length <= maxBytes) return ranges;
  return ranges.map((range) => ({ ...range, atOpen: undefined, atClose: undefined }));
}
