import type {
  AnnouncedContract,
  AnnouncedHandler,
  AnnouncedOutcomes,
  AnnouncedSend,
  Announcement,
} from '@trunkline/bus/engine';
import { silenceLimitMs } from '@trunkline/bus/internal';
import type { DayHistory, Subject } from '../history/day-history.js';
import type { Rate } from './api-types.js';
import { type OutcomeCounts, OutcomeSum } from './outcomes.js';
import type { RateHistory } from './rate-history.js';

/** A current rate is the average of this many intervals. */
const RATE_INTERVALS = 3;
/** The clock offset is the smallest of this many, because a delayed announcement overstates it. */
const OFFSET_SAMPLES = 12;
/** A first announcement within this time of the start is compared with counts of zero. */
const NEW_PROCESS_MS = 15_000;
const NO_DURATIONS = { boundsMs: [], counts: [0], sumMs: 0 } as const;

/** A process's totals for one series. */
interface Reading {
  readonly series: string;
  readonly outcomes: AnnouncedOutcomes;
}

interface Interval {
  readonly durationMs: number;
  readonly counts: ReadonlyMap<string, OutcomeCounts>;
}

interface Histories {
  readonly history: RateHistory;
  readonly kindHistory: RateHistory;
  readonly day: DayHistory;
}

/** How an announcement arrived. Times are those of the console's clock. */
export interface Arrival {
  readonly nowMs: number;
  readonly sizeBytes: number;
  /** False for a stored announcement, whose age is known only from the sender's clock. */
  readonly isLive: boolean;
}

export function sendSeries(service: string, { contract }: Pick<AnnouncedSend, 'contract'>): string {
  return JSON.stringify(['send', service, contract]);
}

export function handlerSeries(service: string, { name, group }: Pick<AnnouncedHandler, 'name' | 'group'>): string {
  return JSON.stringify(['handler', service, name, group]);
}

/** One kind of job or event within the series of its handler. */
export function kindSeries(series: string, kind: string): string {
  return JSON.stringify(['kind', series, kind]);
}

/**
 * The key of the time series that counts a responder's rejected requests. `series` is the key of that handler's own
 * series.
 */
export function rejectedSeries(series: string): string {
  return JSON.stringify(['rejected', series]);
}

/** What the console knows about one process. */
export class ProcessRecord {
  /** The last contracts that it announced. */
  contracts: readonly AnnouncedContract[] = [];
  /** When it last announced itself, by the console's clock. */
  seenAtMs = 0;
  /** When the console read that announcement. */
  readAtMs = 0;
  #sizeBytes = 0;
  #contractsBytes = 0;
  /** From its last announcement with the status `up`. A draining process lists fewer and fewer handlers. */
  #lastUp: { readonly handlers: readonly AnnouncedHandler[]; readonly sizeBytes: number } | undefined;
  #offsetsMs: number[] = [];
  #intervals: Interval[] = [];

  constructor(public announcement: Announcement) {}

  /** An upper bound of the JSON that it retains. */
  get sizeBytes(): number {
    const earlierBytes = this.announcement.status === 'down' ? (this.#lastUp?.sizeBytes ?? 0) : 0;
    return this.#sizeBytes + this.#contractsBytes + earlierBytes;
  }

  isSilent(nowMs: number): boolean {
    return nowMs - this.seenAtMs > silenceLimitMs(this.announcement.intervalMs);
  }

  /** The outcomes of the last few intervals. */
  latest(series: string): OutcomeCounts {
    const failed = new Map<string, number>();
    let total = 0;
    for (const { counts } of this.#intervals) {
      total += counts.get(series)?.total ?? 0;
      for (const [type, count] of counts.get(series)?.failed ?? []) failed.set(type, (failed.get(type) ?? 0) + count);
    }
    return { total, failed };
  }

  /** Undefined until two announcements can be compared. */
  rate(series: string): Rate | undefined {
    const seconds = this.#intervals.reduce((sum, { durationMs }) => sum + durationMs / 1_000, 0);
    const { total, failed } = this.latest(series);
    const failures = [...failed.values()].reduce((sum, count) => sum + count, 0);
    return seconds === 0 ? undefined : { perSecond: total / seconds, failedPerSecond: failures / seconds };
  }

  update(next: Announcement, { nowMs, sizeBytes, isLive }: Arrival, histories: Histories): void {
    const isSameRun = this.readAtMs > 0 && next.startedAtMs === this.announcement.startedAtMs;
    const previous = isSameRun ? this.announcement : undefined;
    const durationMs = next.sentAtMs - (previous?.sentAtMs ?? next.startedAtMs);
    if (durationMs < 0 || previous === undefined) this.#offsetsMs = [];
    if (previous === undefined) this.#intervals = [];
    if (isLive) this.#offsetsMs = [...this.#offsetsMs, nowMs - next.sentAtMs].slice(-OFFSET_SAMPLES);
    const sentAtMs = Math.min(nowMs, next.sentAtMs + (isLive ? Math.min(...this.#offsetsMs) : 0));
    if (durationMs >= 0 && (previous !== undefined || durationMs <= NEW_PROCESS_MS)) {
      this.#count(previous, next, { durationMs: Math.max(1, durationMs), untilMs: sentAtMs }, histories);
    }
    if (next.status === 'up') this.#lastUp = { handlers: next.handlers, sizeBytes };
    const remembered = this.#lastUp ?? { handlers: this.announcement.handlers, sizeBytes: this.#sizeBytes };
    // The last announcement lists no handlers, but the map still shows what a stopped service read.
    this.announcement = next.status === 'closed' ? { ...next, handlers: remembered.handlers } : next;
    this.seenAtMs = isLive ? nowMs : sentAtMs;
    this.readAtMs = nowMs;
    this.#sizeBytes = next.status === 'closed' ? Math.max(remembered.sizeBytes, sizeBytes) : sizeBytes;
    if (next.contracts === undefined) return;
    this.contracts = next.contracts;
    this.#contractsBytes = sizeBytes;
  }

  #count(
    previous: Announcement | undefined,
    next: Announcement,
    { durationMs, untilMs }: { readonly durationMs: number; readonly untilMs: number },
    { history, kindHistory, day }: Histories,
  ): void {
    const counts = new Map<string, OutcomeCounts>();
    const subjects = subjectsOf(next);
    const record = (target: RateHistory, read: (announcement: Announcement) => readonly Reading[]): void => {
      const before = Map.groupBy(previous === undefined ? [] : read(previous), ({ series }) => series);
      for (const [series, readings] of Map.groupBy(read(next), ({ series }) => series)) {
        const increase = new OutcomeSum();
        for (const [index, { outcomes }] of readings.entries())
          increase.add(OutcomeSum.between(before.get(series)?.[index]?.outcomes, outcomes));
        const subject = subjects.get(series);
        if (subject !== undefined) day.addOutcomes(subject, increase, untilMs - durationMs, untilMs);
        if (increase.total === 0) continue;
        counts.set(series, { total: increase.total, failed: increase.failed });
        target.add(series, increase, untilMs - durationMs, untilMs);
      }
    };
    record(history, readingsOf);
    record(kindHistory, kindReadingsOf);
    record(history, rejectedReadingsOf);
    // The moment between a start and its first announcement is too short for a rate.
    if (previous !== undefined) this.#intervals = [...this.#intervals, { durationMs, counts }].slice(-RATE_INTERVALS);
  }
}

function readingsOf({ service, sends, handlers }: Announcement): readonly Reading[] {
  return [
    ...sends.map((send) => ({ series: sendSeries(service, send), outcomes: send.outcomes })),
    ...handlers.map((handler) => ({ series: handlerSeries(service, handler), outcomes: handler.attempts })),
  ];
}

function kindReadingsOf({ service, handlers }: Announcement): readonly Reading[] {
  return handlers.flatMap((handler) =>
    (handler.kindAttempts ?? []).map(({ kind, ...counts }) => ({
      series: kindSeries(handlerSeries(service, handler), kind),
      outcomes: { ...counts, ...NO_DURATIONS },
    })),
  );
}

function rejectedReadingsOf({ service, handlers }: Announcement): readonly Reading[] {
  return handlers
    .filter(({ rejected }) => rejected !== undefined)
    .map(({ rejected = 0, ...handler }) => ({
      series: rejectedSeries(handlerSeries(service, handler)),
      outcomes: { succeeded: rejected, failed: {}, ...NO_DURATIONS },
    }));
}

/** What each series measures. Workers measure a queue, callers a call, and responders a streaming call. */
function subjectsOf({ service, sends, handlers }: Announcement): ReadonlyMap<string, Subject> {
  const subjects = new Map<string, Subject>();
  for (const send of sends)
    if (send.kind === 'request') subjects.set(sendSeries(service, send), { kind: 'call', name: send.contract });
  for (const handler of handlers) {
    if (handler.kind === 'subscribe' || handler.kind === 'respond') continue;
    const kind = handler.kind === 'work' ? 'queue' : 'call';
    subjects.set(handlerSeries(service, handler), { kind, name: handler.channel });
  }
  return subjects;
}
