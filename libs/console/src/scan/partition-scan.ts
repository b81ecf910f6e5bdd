import type { ChannelRange } from '@trunkline/bus/engine';
import type { PayloadHider } from '@trunkline/bus/internal';
import { asError } from '@trunkline/kernel';
import { untilAborted } from '../http/until-aborted.js';
import type { StoredMessage } from '../payloads/decoder.js';
import type { Matcher, WindowReader } from './window-reader.js';

export type ScanOrder = 'newest' | 'oldest';

/** What a scan looks for, and what it keeps of each match. */
export interface ScanQuery<T> {
  readonly order: ScanOrder;
  readonly matcher: Matcher;
  /** The result must not refer to the message's bytes, which would keep a whole fetch response in memory. */
  readonly keep: (message: StoredMessage) => T;
}

interface Match<T> {
  readonly offset: number;
  readonly timestampMs: number;
  readonly item: T;
}

const WINDOW_GROWTH = 8;
const MAX_WINDOW_MESSAGES = 100_000;
const TARGET_WINDOW_BYTES = 8 * 1024 * 1024;
/** Once a match has turned out to be in a hidden payload, a read looks up this many matches instead of a page. */
const LOOKUP_BATCH = 1_000;

/** Reads one partition from one end, in windows that start small for a fast first result and then grow. */
export class PartitionScan<T> {
  /** Why the partition cannot be read. */
  error: string | undefined;
  /** Matches that have not been taken, the next one last. */
  #matches: Match<T>[] = [];
  #unread: ChannelRange;
  #frontierMs: number | undefined;
  #hasHiddenMatches = false;

  constructor(
    range: ChannelRange,
    private readonly query: ScanQuery<T>,
    private readonly hider: Pick<PayloadHider, 'hide'>,
    private windowSize: number,
  ) {
    this.#unread = range;
  }

  get hasMatch(): boolean {
    return this.#matches.length > 0;
  }

  get isFinished(): boolean {
    return !this.hasMatch && (this.error !== undefined || this.#unread.start >= this.#unread.end);
  }

  /** The time of its next match, or the nearest that the time of a further match can be. Undefined before a read. */
  get nextMs(): number | undefined {
    return this.#matches.at(-1)?.timestampMs ?? this.#frontierMs;
  }

  /** The range that a later scan must read to find every match that has not been taken. */
  get remaining(): ChannelRange {
    const next = this.#matches.at(-1);
    return next === undefined ? this.#unread : this.#from(next.offset);
  }

  take(): T {
    return this.#matches.pop()!.item;
  }

  /** Reads the next window. If it is aborted or fails, the position stays. Resolves with what it read. */
  async read(
    reader: WindowReader,
    limits: { readonly messages: number; readonly results: number },
    signal: AbortSignal,
  ): Promise<{ readonly messages: number; readonly bytes: number }> {
    const { order, matcher, keep } = this.query;
    const isNewestFirst = order === 'newest';
    const unread = this.#unread;
    const size = Math.min(this.windowSize, limits.messages, unread.end - unread.start);
    const window = isNewestFirst ? { ...unread, start: unread.end - size } : { ...unread, end: unread.start + size };
    // One match more than can be taken marks the position from which the rest must be read again.
    const capacity = Math.max(limits.results, this.#hasHiddenMatches ? LOOKUP_BATCH : 0) + 1;
    let found: StoredMessage[] = [];
    let matchCount = 0;
    const collect = (message: StoredMessage): void => {
      matchCount += 1;
      if (isNewestFirst && found.length === 2 * capacity) found = found.slice(capacity);
      if (isNewestFirst || found.length < capacity) found.push(message);
    };
    try {
      const { bytes, firstMs, lastMs } = await reader.read(window, matcher, collect, signal);
      const kept = isNewestFirst ? found.slice(-capacity) : found.toReversed();
      const overflow = kept.length === capacity ? kept.shift() : undefined;
      // A search must not find a message by its hidden content, which could otherwise be guessed.
      const shown = await untilAborted(this.hider.hide(kept), signal);
      const matches = shown.filter((each) => each.hidden === undefined || matcher.matches(each));
      this.#hasHiddenMatches ||= matches.length < kept.length;
      this.#matches = matches.map((each) => ({ offset: each.offset, timestampMs: each.timestampMs, item: keep(each) }));
      this.#unread = this.#from(overflow?.offset ?? (isNewestFirst ? window.start - 1 : window.end));
      this.#frontierMs = overflow?.timestampMs ?? (isNewestFirst ? firstMs : lastMs) ?? this.#frontierMs;
      const fitting = Math.ceil((size * TARGET_WINDOW_BYTES) / Math.max(1, bytes));
      const oneBatch = this.#hasHiddenMatches ? Math.ceil((size * LOOKUP_BATCH) / matchCount) : Infinity;
      this.windowSize = Math.min(this.windowSize * WINDOW_GROWTH, fitting, oneBatch, MAX_WINDOW_MESSAGES);
      return { messages: size, bytes };
    } catch (reason) {
      if (!signal.aborted) this.error = asError(reason).message;
      return { messages: 0, bytes: 0 };
    }
  }

  /** The range from `offset`, inclusive, to the end towards which the scan moves. */
  #from(offset: number): ChannelRange {
    return this.query.order === 'newest' ? { ...this.#unread, end: offset + 1 } : { ...this.#unread, start: offset };
  }
}
