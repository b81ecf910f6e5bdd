import type { FetchPartition, PartitionFetchResult } from './fetch-partition.js';
import { FetchSession, partitionsOf, type SessionChanges } from './fetch-session.js';
import type { FetchContext } from './fetch-sessions.js';
import type { PartitionRead } from './partition-read.js';

/** A client that asks for a shorter wait gets its empty responses, because checking so often would cost as much. */
const IDLE_INTERVAL_MS_MIN = 100;

/** The state of a Fetch subscription between its runs: a private session whose offsets the broker advances. */
export class SubscribedFetch implements FetchContext {
  readonly error = 'NONE';
  readonly #session: FetchSession;
  #wasEmpty = false;

  constructor(
    private readonly request: Pick<SessionChanges, 'topics'> & {
      readonly maxWaitMs: number;
      readonly minBytes: number;
    },
    usesTopicIds: boolean,
  ) {
    this.#session = new FetchSession(0, usesTopicIds, 0, partitionsOf(request.topics));
  }

  get partitions(): readonly FetchPartition[] {
    return this.#session.partitions;
  }

  /** Whether the next run may wait beyond `maxWaitMs`: the latest one waited and found no records. */
  get mayIdle(): boolean {
    return this.#wasEmpty && this.request.minBytes <= 1 && this.request.maxWaitMs >= IDLE_INTERVAL_MS_MIN;
  }

  finish<Result extends PartitionFetchResult & { readonly of: FetchPartition }>(
    results: readonly Result[],
  ): { error: 'NONE'; sessionId: number; included: readonly Result[] } {
    return { error: 'NONE', sessionId: 0, included: this.#session.selectChanged(results) };
  }

  /**
   * Moves each partition past the records of a run, and returns whether another run should follow. None follows a result
   * that the client must act on, or an empty result that did not wait, which would repeat in a busy loop.
   */
  advance(reads: readonly PartitionRead[], elapsedMs: number, wasIdle = false): boolean {
    let hasRecords = false;
    for (const read of reads) {
      if (read.errorCode !== 0 || read.diverges || read.preferredReadReplica >= 0) return false;
      if (read.sizeBytes === 0) continue;
      if (read.nextOffset <= read.of.fetchOffset) return false;
      read.of.fetchOffset = read.nextOffset;
      read.of.lastFetchedEpoch = -1; // It described the record before the first offset.
      hasRecords = true;
    }
    const hasWaited = elapsedMs >= Math.max(1, this.request.maxWaitMs / 2);
    this.#wasEmpty = hasWaited && !hasRecords;
    return hasRecords || hasWaited || wasIdle; // An idle run may be told to respond at any time.
  }
}
