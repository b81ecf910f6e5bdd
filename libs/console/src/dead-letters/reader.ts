import { type DeadLetter, HEADER, headerText } from '@trunkline/bus';
import { DeadLetterMarkers, messageBytes, toDeadLetter } from '@trunkline/bus/internal';
import type { ChannelRange } from '@trunkline/bus/engine';
import { type Clock, channelFor, queueOfWorkers } from '@trunkline/kernel';
import { HttpError } from '../core/route.js';
import type { Inventory } from '../inventory/inventory.js';
import type { PayloadDecoder } from '../payloads/decoder.js';
import type { DeadLetterDetails, DeadLetterScan } from './api-types.js';
import { statusOf } from './matching.js';
import { type ScanFilter, ScanResult } from './scan-result.js';

/** The limits of one scan. */
export interface ScanBudget {
  readonly letters: number;
  readonly bytes: number;
}

const BUDGET: ScanBudget = { letters: 50_000, bytes: 268_435_456 };
/** Beyond this, an old dead letter may be shown as open although it is not. An action still skips it. */
const MARKERS_MAX = 200_000;
const PROGRESS_INTERVAL_MS = 250;

export interface ScanRequest extends ScanFilter {
  readonly group: string;
  /** Default: as far back as the budget reaches. */
  readonly fromOffset: number | undefined;
  readonly untilOffset: number | undefined;
}

/** Reads dead letters. Unlike `bus.deadLetters`, it creates no channel. */
export class DeadLetterReader {
  constructor(
    private readonly inventory: Inventory,
    private readonly decoder: PayloadDecoder,
    private readonly clock: Clock,
    readonly budget: ScanBudget = BUDGET,
  ) {}

  /** The current offsets of a group's dead letters and markers. Responds with 404 if it has no dead-letter channel. */
  async logsOf(group: string): Promise<{ readonly letters: ChannelRange; readonly markers: readonly ChannelRange[] }> {
    const [[letters], markers] = await Promise.all([
      this.inventory.currentRanges(channelFor(group, 'dead')),
      this.inventory.currentRanges(channelFor(group, 'redriven')),
    ]);
    if (letters === undefined) throw new HttpError(404, `The group ${group} has no dead letters.`);
    return {
      letters,
      markers: markers.map((each) => ({ ...each, start: Math.max(each.start, each.end - MARKERS_MAX) })),
    };
  }

  async *scan(request: ScanRequest, signal: AbortSignal): AsyncGenerator<DeadLetterScan, void, undefined> {
    const { budget, clock } = this;
    const { group, error, q, tenant } = request;
    const logs = await this.logsOf(group);
    const stored = logs.letters;
    const limit = Math.min(request.untilOffset ?? Infinity, stored.end);
    const start = Math.min(limit, Math.max(stored.start, request.fromOffset ?? limit - budget.letters));
    const end = Math.min(limit, start + budget.letters);
    const result = new ScanResult(request);
    const state = (untilOffset: number, isDone: boolean): DeadLetterScan => ({
      ...result.findings(),
      isDone,
      progress: isDone ? 1 : (untilOffset - start) / Math.max(1, end - start),
      selection: { group, fromOffset: start, untilOffset, newestAtMs: result.newestAtMs, error, q, tenant },
      ...(start > stored.start && { olderOffset: Math.max(stored.start, start - budget.letters) }),
      ...(isDone && untilOffset < stored.end && { newerOffset: untilOffset }),
    });
    yield state(start, false);
    const markers = await this.#markers(logs.markers, signal);
    let bytes = 0;
    let reportedMs = clock.monotonicMs();
    for await (const record of this.inventory.inspector.read([{ ...stored, start, end }], signal)) {
      result.add(this.searchable(toDeadLetter(record, markers)), () => this.decoder.summary(record));
      bytes += messageBytes(record);
      if (bytes >= budget.bytes) return yield state(record.offset + 1, true);
      if (clock.monotonicMs() - reportedMs < PROGRESS_INTERVAL_MS) continue;
      yield state(record.offset + 1, false);
      reportedMs = clock.monotonicMs();
    }
    if (!signal.aborted) yield state(end, true);
  }

  /** The letter without what is redacted. */
  searchable(letter: DeadLetter): DeadLetter {
    return this.decoder.searchable(letter, letter.origin.channel);
  }

  async details(group: string, offset: number, signal: AbortSignal): Promise<DeadLetterDetails> {
    const logs = await this.logsOf(group);
    const markers = await this.#markers(logs.markers, signal);
    const { start, end } = logs.letters;
    const range = { ...logs.letters, start: Math.max(start, offset), end: Math.min(end, offset + 1) };
    for await (const record of this.inventory.inspector.read([range], signal)) {
      const letter = toDeadLetter(record, markers);
      const { error, origin, attempts, redrives, firstFailedMs, truncatedFromBytes } = letter;
      const id = headerText(record.headers, HEADER.jobId);
      const queue = queueOfWorkers(group);
      const job = id !== undefined && queue !== undefined ? { queue, id } : undefined;
      const message = this.decoder.view(record);
      return {
        message,
        status: statusOf(letter),
        error,
        origin,
        attempts,
        redrives,
        firstFailedMs,
        truncatedFromBytes,
        job,
      };
    }
    throw new HttpError(404, `${group} has no dead letter at offset ${offset}. It may have expired.`);
  }

  async #markers(ranges: readonly ChannelRange[], signal: AbortSignal): Promise<DeadLetterMarkers> {
    const markers = new DeadLetterMarkers();
    for await (const record of this.inventory.inspector.read(ranges, signal)) markers.add(record);
    return markers;
  }
}
