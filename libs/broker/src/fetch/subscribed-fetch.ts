import type { FetchPartition, PartitionFetchResult } from './fetch-partition.js';
import { FetchSession, partitionsOf, type SessionChanges } from './fetch-session.js';
import type { FetchContext } from './fetch-sessions.js';
import type { PartitionRead } from './partition-read.js';

/** The state of a Fetch subscription between its runs: a private session whose offsets the broker advances. */
export class SubscribedFetch implements FetchContext {
  readonly error = 'NONE';
  readonly #session: FetchSession;

  constructor(
    private readonly request: Pick<SessionChanges, 'topics'> & { readonly maxWaitMs: number },
    usesTopicIds: boolean,
  ) {
    this.#session = new FetchSession(0, usesTopicIds, 0, partitionsOf(request.topics));
  }

  get partitions(): readonly FetchPartition[] {
    return this.#session.partitions;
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
  advance(reads: readonly PartitionRead[], elapsedMs: number): boolean {
    let hasRecords = false;
    for (const read of reads) {
      if (read.errorCode !== 0 || read.diverges || read.preferredReadReplica >= 0) return false;
      if (read.sizeBytes === 0) continue;
      if (read.nextOffset <= read.of.fetchOffset) return false;
      read.of.fetchOffset = read.nextOffset;
      read.of.lastFetchedEpoch = -1; // It described the record before the first offset.
      hasRecords = true;
    }
    return hasRecords || elapsedMs >= Math.max(1, this.request.maxWaitMs / 2);
  }
}
