import { offset as toOffset, type Offset } from '@trunkline/kernel';
import { NO_RECORDS, type FetchRequest, type FetchResponse, type RaftErrorCode } from './messages.js';
import { keyOf, type ProgressTable } from './progress.js';
import type { Replica } from './replica.js';

interface Parked {
  readonly ticket: number;
  readonly request: FetchRequest;
  readonly untilMs: number;
}

const UNKNOWN = toOffset(-1);

/**
 * The fetches that a leader parks until it has news. It responds as soon as records are appended, without waiting for
 * their commit, and as soon as the high watermark advances, so that followers learn of commits without delay.
 */
export class ParkedFetches {
  /** At most one fetch per replica. A newer fetch replaces the older one, so a follower never has two in progress. */
  readonly #parked = new Map<string, Parked>();

  constructor(
    private readonly replica: Replica,
    private readonly progress: ProgressTable,
    private readonly isReady: () => boolean,
  ) {}

  get wakeAtMs(): number {
    let first = Number.POSITIVE_INFINITY;
    for (const { untilMs } of this.#parked.values()) first = Math.min(first, untilMs);
    return first;
  }

  /** Handles a fetch from the current epoch. Its offset counts as an acknowledgement only if the logs match. */
  handle(ticket: number, request: FetchRequest): void {
    const { outline, config, nowMs } = this.replica;
    const key = { id: request.replicaId, directoryId: request.replicaDirectoryId };
    const name = keyOf(key);
    const isTracked = this.progress.recordContact(key);
    // A keep-alive from a follower with a slow disk. Its acknowledged offset and its parked fetch stay as they are.
    if (request.maxBytes === NO_RECORDS) return this.replica.respond(ticket, this.#response('NONE'));
    const older = this.#parked.get(name);
    if (older !== undefined) this.#respond(older);
    const fit = outline.fit(request.fetchOffset, request.lastFetchedEpoch);
    if (fit.kind === 'diverges') {
      const divergingEpoch = { epoch: fit.epoch, endOffset: fit.endOffset };
      return this.replica.respond(ticket, { ...this.#response('NONE'), divergingEpoch });
    }
    if (fit.kind === 'snapshot') {
      return this.replica.respond(ticket, { ...this.#response('NONE'), snapshotId: fit.id });
    }
    this.progress.recordFetch(key, request.fetchOffset);
    const waitMs = isTracked ? Math.min(request.maxWaitMs, config.fetchMaxWaitMs) : 0;
    this.#parked.set(name, { ticket, request, untilMs: nowMs + waitMs });
  }

  /** Responds to the fetches that have new data or have timed out. Called only at the end of a step. */
  afterStep(): void {
    const { nowMs, outline } = this.replica;
    for (const [name, parked] of this.#parked) {
      const { request, untilMs } = parked;
      const hasRecords = request.fetchOffset < outline.endOffset;
      const hasCommitted = this.isReady() && this.#highWatermarkFor(request) > request.highWatermark;
      if (!hasRecords && !hasCommitted && untilMs > nowMs) continue;
      this.#parked.delete(name);
      this.#respond(parked);
    }
  }

  /** Fails all parked fetches after the loss of leadership. */
  abandon(): void {
    for (const { ticket } of this.#parked.values()) {
      this.replica.respond(ticket, this.#response('NOT_LEADER_OR_FOLLOWER'));
    }
    this.#parked.clear();
  }

  #highWatermarkFor({ fetchOffset }: FetchRequest): number {
    return Math.min(this.replica.highWatermark, fetchOffset);
  }

  #respond({ ticket, request }: Parked): void {
    const { outline, config } = this.replica;
    const response = this.#response('NONE');
    const from = request.fetchOffset;
    const until = outline.endOffset;
    if (from >= until) return this.replica.respond(ticket, response);
    // The log start may have passed the fetch offset meanwhile. The follower's next fetch gets the snapshot id.
    if (from < outline.startOffset) return this.replica.respond(ticket, response);
    const bytesMax = Math.min(request.maxBytes, config.fetchBytesMax);
    this.replica.effects.answers.push({ ticket, response, readLog: { from, until, bytesMax } });
  }

  #response(errorCode: RaftErrorCode): FetchResponse {
    return fetchResponse(this.replica, errorCode, this.isReady() ? this.replica.highWatermark : UNKNOWN);
  }
}

/** Builds a fetch response without records. */
export function fetchResponse(
  replica: Replica,
  errorCode: RaftErrorCode,
  highWatermark: Offset = UNKNOWN,
): FetchResponse {
  const logStartOffset = replica.outline.startOffset;
  return { api: 'fetch', ...replica.leadership(errorCode), highWatermark, logStartOffset, records: [] };
}
