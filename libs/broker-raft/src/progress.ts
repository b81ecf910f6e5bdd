import type { Offset } from '@trunkline/kernel';
import type { LogOutline } from './log-outline.js';
import type { Replica } from './replica.js';
import type { ReplicaProgress } from './status.js';
import { isSame, type ReplicaKey } from './voters.js';

/** An observer that has not fetched for this long may be evicted. */
const OBSERVER_SESSION_MS = 5 * 60_000;

interface Progress {
  readonly key: ReplicaKey;
  endOffset: Offset | undefined;
  lastFetchAtMs: number | undefined;
  caughtUpAtMs: number | undefined;
  /** The leader's log end offset at the replica's last fetch. */
  endAtLastFetch: number;
}

/** The leader's record of each replica's fetches in this epoch, keyed by node id **and** directory id. */
export class ProgressTable {
  readonly #byKey = new Map<string, Progress>();

  constructor(
    private readonly replica: Replica,
    private readonly startedAtMs: number,
  ) {}

  of(key: ReplicaKey): Progress | undefined {
    return this.#byKey.get(keyOf(key));
  }

  /** Records a request from a replica. Returns false if it is a new observer and the table is full. */
  recordContact(key: ReplicaKey): boolean {
    const { nowMs } = this.replica;
    const known = this.of(key);
    if (known !== undefined) {
      known.lastFetchAtMs = nowMs;
      return true;
    }
    if (!this.replica.outline.voters.has(key) && !this.#hasCapacity()) return false;
    const progress = { key, endOffset: undefined, caughtUpAtMs: undefined, endAtLastFetch: -1, lastFetchAtMs: nowMs };
    this.#byKey.set(keyOf(key), progress);
    return true;
  }

  /** Records that the replica has synced this log up to `endOffset`. */
  recordFetch(key: ReplicaKey, endOffset: Offset): void {
    const progress = this.of(key);
    if (progress === undefined) return;
    const { nowMs, outline } = this.replica;
    // A replica is caught up if it is at the log end, or has reached the end as of its previous fetch.
    if (endOffset >= outline.endOffset) progress.caughtUpAtMs = nowMs;
    else if (endOffset >= progress.endAtLastFetch && progress.endOffset !== undefined) progress.caughtUpAtMs = nowMs;
    progress.endOffset = endOffset;
    progress.endAtLastFetch = outline.endOffset;
  }

  /**
   * Returns the offset up to which a majority of the latest voter set has synced. The leader counts only its own synced
   * end, and does not count itself once it is no longer a voter.
   */
  majorityEnd(): number {
    const { outline, self } = this.replica;
    const ends = outline.voters
      .toArray()
      .map((voter) => (isSame(voter, self) ? outline.stableEnd : (this.of(voter)?.endOffset ?? -1)));
    ends.sort((left, right) => right - left);
    return ends[outline.voters.majority - 1] ?? -1;
  }

  /** Returns the latest time since which a majority has fetched, for check-quorum. */
  majorityContactAtMs(): number {
    const { outline, self, nowMs } = this.replica;
    const recordContact = outline.voters
      .toArray()
      .map((voter) => (isSame(voter, self) ? nowMs : (this.of(voter)?.lastFetchAtMs ?? this.startedAtMs)));
    recordContact.sort((left, right) => right - left);
    return recordContact[outline.voters.majority - 1] ?? nowMs;
  }

  /** Returns the other voters, most up-to-date first. */
  successors(): readonly ReplicaKey[] {
    const others = this.replica.otherVoters();
    return others.toSorted((left, right) => (this.of(right)?.endOffset ?? -1) - (this.of(left)?.endOffset ?? -1));
  }

  voters(): readonly ReplicaProgress[] {
    const { outline, self, nowMs } = this.replica;
    return outline.voters
      .toArray()
      .map((voter) =>
        isSame(voter, self) ? leaderProgress(self, outline, nowMs) : describeProgress(voter, this.of(voter)),
      );
  }

  observers(): readonly ReplicaProgress[] {
    const { voters } = this.replica.outline;
    return [...this.#byKey.values()]
      .filter(({ key }) => !voters.has(key))
      .map((progress) => describeProgress(progress.key, progress));
  }

  #hasCapacity(): boolean {
    const { nowMs, config, outline } = this.replica;
    if (this.#byKey.size < config.observersMax) return true;
    for (const [name, { key, lastFetchAtMs = 0 }] of this.#byKey) {
      if (!outline.voters.has(key) && lastFetchAtMs < nowMs - OBSERVER_SESSION_MS) this.#byKey.delete(name);
    }
    return this.#byKey.size < config.observersMax;
  }
}

/** Returns the map key of a replica. */
export function keyOf({ id, directoryId }: ReplicaKey): string {
  return `${id} ${directoryId}`;
}

function describeProgress({ id, directoryId }: ReplicaKey, progress: Progress | undefined): ReplicaProgress {
  return {
    id,
    directoryId,
    logEndOffset: progress?.endOffset,
    lastFetchAtMs: progress?.lastFetchAtMs,
    lastCaughtUpAtMs: progress?.caughtUpAtMs,
  };
}

function leaderProgress({ id, directoryId }: ReplicaKey, outline: LogOutline, nowMs: number): ReplicaProgress {
  return { id, directoryId, logEndOffset: outline.endOffset, lastFetchAtMs: nowMs, lastCaughtUpAtMs: nowMs };
}
