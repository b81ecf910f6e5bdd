import { type DeadLetter, HEADER, headerText } from '@trunkline/bus';
import { ledgerOf, messageBytes, withoutContent } from '@trunkline/bus/internal';
import type { ChannelRange } from '@trunkline/bus/engine';
import { channelFor, queueOfWorkers } from '@trunkline/kernel';
import type { ConsoleContext } from '../core/context.js';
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
const PROGRESS_INTERVAL_MS = 250;

export interface ScanRequest extends ScanFilter {
  readonly group: string;
  /** Default: as far back as the budget reaches. */
  readonly fromOffset: number | undefined;
  readonly untilOffset: number | undefined;
}

/** Reads dead letters. Unlike `DeadLetterBox.list`, it creates no channel. */
export class DeadLetterReader {
  constructor(
    private readonly inventory: Inventory,
    private readonly decoder: PayloadDecoder,
    private readonly context: Pick<ConsoleContext, 'bus' | 'clock'>,
    readonly budget: ScanBudget = BUDGET,
  ) {}

  /** The current offsets of a group's dead letters. Responds with 404 if it has no dead-letter channel. */
  async rangeOf(group: string): Promise<ChannelRange> {
    const [letters] = await this.inventory.currentRanges(channelFor(group, 'dead'));
    if (letters === undefined) throw new HttpError(404, `The group ${group} has no dead letters.`);
    return letters;
  }

  async *scan(request: ScanRequest, signal: AbortSignal): AsyncGenerator<DeadLetterScan, void, undefined> {
    const [{ budget }, { bus, clock }] = [this, this.context];
    const { group, error, q, tenant } = request;
    const stored = await this.rangeOf(group);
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
    const markers = await ledgerOf(bus.deadLetters(group)).storedResolutions();
    let bytes = 0;
    let reportedMs = clock.monotonicMs();
    for await (const record of this.inventory.inspector.read([{ ...stored, start, end }], signal)) {
      const letter = await markers.decode(record);
      result.add(this.searchable(letter), () =>
        this.decoder.summary(letter.isHidden ? withoutContent(record) : record),
      );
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
    const stored = await this.rangeOf(group);
    const markers = await ledgerOf(this.context.bus.deadLetters(group)).storedResolutions();
    const range = { ...stored, start: Math.max(stored.start, offset), end: Math.min(stored.end, offset + 1) };
    for await (const record of this.inventory.inspector.read([range], signal)) {
      const letter = await markers.decode(record);
      const { error, origin, attempts, redrives, firstFailedMs, truncatedFromBytes } = letter;
      const id = headerText(record.headers, HEADER.jobId);
      const queue = queueOfWorkers(group);
      const job = id !== undefined && queue !== undefined ? { queue, id } : undefined;
      const message = this.decoder.view(letter.isHidden ? withoutContent(record) : record);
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
}
