import type { Delivery } from '../../core/engine.js';
import { fnv1a } from '../fnv1a.js';
import type { PendingRetry, Progress, ProgressBuilder, ProgressSummary, UnfinishedMessage } from './progress.js';

/** Looks up the progress of a partition's previous owner. Every message must be passed to it, in offset order. */
export class ProgressCursor {
  #range = 0;
  #retry = 0;
  #summaryUntil: number;
  /** The summary's messages that have been reached, with the hashes of their keys. */
  readonly #reached: UnfinishedMessage[] = [];
  readonly #blockedKeys = new Set<number>();
  readonly #listedUntil: number;

  constructor(private readonly known: Progress) {
    const { finished, retries, summary } = known;
    this.#listedUntil = Math.max(finished.at(-1)?.until ?? 0, (retries.at(-1)?.offset ?? -1) + 1);
    this.#summaryUntil = summary?.until ?? 0;
  }

  /** The progress says nothing about this offset and later ones. */
  get end(): number {
    return Math.max(this.#listedUntil, this.#summaryUntil);
  }

  isFinished({ offset, key }: Pick<Delivery, 'offset' | 'key'>): boolean {
    if (offset < this.#summaryUntil && this.#isFinishedInSummary(offset, key)) return true;
    const { finished } = this.known;
    while ((finished[this.#range]?.until ?? Infinity) <= offset) this.#range += 1;
    return (finished[this.#range]?.from ?? Infinity) <= offset;
  }

  retryOf(offset: number): PendingRetry | undefined {
    const { retries } = this.known;
    while ((retries[this.#retry]?.offset ?? Infinity) < offset) this.#retry += 1;
    const retry = retries[this.#retry];
    return retry?.offset === offset ? retry : undefined;
  }

  /** Copies the ranges and retries from `offset` on. */
  addTo(progress: ProgressBuilder, offset: number): void {
    for (const { from, until } of this.known.finished) progress.finish(Math.max(from, offset), until);
    for (const retry of this.known.retries) if (retry.offset >= offset) progress.retries.push(retry);
  }

  /** The summary, for a position that may have advanced. */
  summaryFrom(position: number): ProgressSummary | undefined {
    const { summary } = this.known;
    const until = this.#summaryUntil;
    if (summary === undefined || until <= position) return undefined;
    const unfinished: UnfinishedMessage[] = [];
    for (const message of [...this.#reached, ...summary.unfinished.slice(this.#reached.length)]) {
      if (message.offset >= until) break;
      if (message.offset >= position) unfinished.push(message);
      else if (message.keyHash !== undefined) unfinished.push({ ...message, offset: position });
      else if (message.blocksKey) return undefined;
    }
    const passed = Math.max(0, position - (summary.unfinished[0]?.offset ?? position));
    return { until, unfinished, finishedCount: Math.max(0, summary.finishedCount - passed) };
  }

  #isFinishedInSummary(offset: number, key: Uint8Array | null): boolean {
    const { unfinished } = this.known.summary!;
    const hash = key === null ? undefined : fnv1a(key);
    let isListed = false;
    while ((unfinished[this.#reached.length]?.offset ?? Infinity) <= offset) {
      const message = unfinished[this.#reached.length]!;
      const isThis = message.offset === offset;
      if (!message.blocksKey) {
        this.#reached.push(message);
        isListed ||= isThis;
        continue;
      }
      const keyHash = message.keyHash ?? (isThis ? hash : undefined);
      if (keyHash === undefined) {
        // The message was deleted and its key is unknown, so any later message may be unfinished.
        this.#summaryUntil = message.offset;
        return false;
      }
      this.#reached.push({ ...message, keyHash });
      this.#blockedKeys.add(keyHash);
    }
    return !isListed && (hash === undefined || !this.#blockedKeys.has(hash));
  }
}
