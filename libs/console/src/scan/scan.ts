import { setMaxListeners } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import type { ChannelRange } from '@trunkline/bus/engine';
import { type PayloadHider, sizeOf } from '@trunkline/bus/internal';
import type { ConsoleContext } from '../core/context.js';
import type { ScanProgress, ScanStop, UnreadChannel } from './api-types.js';
import { routingReader } from './routing-reader.js';
import { PartitionScan, type ScanQuery } from './partition-scan.js';
import type { WindowReader } from './window-reader.js';

export interface ScanContext extends Pick<ConsoleContext, 'engine' | 'clock'> {
  readonly hider: Pick<PayloadHider, 'hide'>;
}

/** A scan stops when it reaches any of these. `bytes` is checked between reads, so it may be exceeded by one round. */
export interface ScanBudget {
  readonly results: number;
  readonly messages: number;
  readonly bytes: number;
  readonly timeMs: number;
}

const PARALLEL_READS = 8;
/** The first windows of all partitions together have about this many messages. */
const FIRST_WINDOWS_MESSAGES = 4_096;

/**
 * Searches partitions and merges their matches by time. It always reads the partitions that could hold the next match,
 * so a scan that stops early has covered all of them up to about the same time. Within a partition, offsets decide.
 */
export class Scan<T> {
  /** Set when `run` ends, unless it was cancelled. */
  stop: ScanStop | undefined;
  readonly #partitions: readonly PartitionScan<T>[];
  readonly #total: number;
  readonly #used = { results: 0, messages: 0, bytes: 0 };

  constructor(
    private readonly context: ScanContext,
    ranges: readonly ChannelRange[],
    private readonly query: ScanQuery<T>,
    private readonly budget: ScanBudget,
  ) {
    const windowSize = Math.min(128, Math.max(8, Math.floor(FIRST_WINDOWS_MESSAGES / ranges.length)));
    this.#partitions = ranges.map((range) => new PartitionScan(range, query, context.hider, windowSize));
    this.#total = sizeOf(ranges);
  }

  /** One range for each that the scan was given. Scanning them finds the matches that have not been yielded. */
  get remaining(): readonly ChannelRange[] {
    return this.#partitions.map(({ remaining }) => remaining);
  }

  get unread(): readonly UnreadChannel[] {
    return this.#partitions.flatMap(({ error, remaining: { channel, partition } }) =>
      error === undefined ? [] : [{ channel, partition, reason: error }],
    );
  }

  get progress(): ScanProgress {
    const remaining = sizeOf(this.remaining);
    const reachedMs = this.#inOrder()[0]?.nextMs;
    return {
      scanned: this.#total - remaining,
      remaining,
      bytes: this.#used.bytes,
      ...(reachedMs !== undefined && { reachedMs }),
    };
  }

  /** Yields the new matches after each round of reads, also if there are none. */
  async *run(cancelled: AbortSignal): AsyncGenerator<readonly T[], void, undefined> {
    const { engine, clock } = this.context;
    const timeout = new AbortController();
    const timer = clock.after(this.budget.timeMs, () => timeout.abort());
    const signal = AbortSignal.any([cancelled, timeout.signal]);
    setMaxListeners(0, signal);
    const reader = routingReader(engine, clock);
    try {
      while (this.stop === undefined && !cancelled.aborted) {
        await this.#readRound(reader, signal);
        if (cancelled.aborted) return;
        const exhausted = timeout.signal.aborted ? 'time' : this.#exhausted();
        const matches = this.#takeMatches(exhausted !== undefined);
        if (this.#partitions.every(({ isFinished }) => isFinished)) this.stop = 'complete';
        else this.stop = this.#used.results >= this.budget.results ? 'results' : exhausted;
        yield matches;
        await setImmediate();
      }
    } finally {
      timer.cancel();
      reader.close();
    }
  }

  async #readRound(reader: WindowReader, signal: AbortSignal): Promise<void> {
    const used = this.#used;
    const ordered = this.#inOrder();
    const firstMatch = ordered.findIndex(({ hasMatch }) => hasMatch);
    const left = this.budget.messages - used.messages;
    const next = ordered.slice(0, Math.min(firstMatch === -1 ? Infinity : firstMatch, PARALLEL_READS, left));
    const limits = { messages: Math.floor(left / next.length), results: this.budget.results - used.results };
    for (const { messages, bytes } of await Promise.all(next.map((each) => each.read(reader, limits, signal)))) {
      used.messages += messages;
      used.bytes += bytes;
    }
  }

  /** Takes the matches that no unread message can precede. The last round takes the others too. */
  #takeMatches(isLast: boolean): readonly T[] {
    const taken: T[] = [];
    let candidates = this.#inOrder().filter(({ hasMatch }) => hasMatch || !isLast);
    while (candidates[0]?.hasMatch === true && this.#used.results < this.budget.results) {
      taken.push(candidates[0].take());
      this.#used.results += 1;
      candidates = this.#inOrder(candidates).filter(({ hasMatch }) => hasMatch || !isLast);
    }
    return taken;
  }

  /** The unfinished partitions, starting with those that have not been read. At equal times, a match comes first. */
  #inOrder(partitions = this.#partitions): PartitionScan<T>[] {
    const sign = this.query.order === 'newest' ? -1 : 1;
    const rank = ({ nextMs }: PartitionScan<T>): number => (nextMs === undefined ? -Number.MAX_VALUE : sign * nextMs);
    return partitions
      .filter(({ isFinished }) => !isFinished)
      .toSorted((left, right) => rank(left) - rank(right) || Number(right.hasMatch) - Number(left.hasMatch));
  }

  #exhausted(): ScanStop | undefined {
    if (this.#used.messages >= this.budget.messages) return 'messages';
    return this.#used.bytes >= this.budget.bytes ? 'bytes' : undefined;
  }
}
