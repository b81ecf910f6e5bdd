import type { FetchRequest } from './messages.js';
import type { Replica, Sent } from './replica.js';
import { RoleState } from './role.js';
import type { Peer } from './voters.js';

/** Leader discovery by a non-voter uses this multiple of the retry backoff. */
const DISCOVERY_BACKOFF_FACTOR = 5;

/**
 * A replica that knows no leader. A voter waits for one, or for its election timeout. Any other replica sends fetches
 * to the voters and bootstrap peers, round-robin from a random start, because every fetch response names the leader.
 */
export class Unattached extends RoleState {
  readonly kind = 'unattached';
  #electionAtMs = Number.POSITIVE_INFINITY;
  #fetchAtMs = Number.POSITIVE_INFINITY;
  /** The round-robin position of the next peer. */
  #nextPeer: number | undefined;

  constructor(replica: Replica, electionInMs: number | undefined) {
    super(replica);
    const { canStartElection, nowMs } = replica;
    if (canStartElection) this.#electionAtMs = nowMs + (electionInMs ?? replica.electionWaitMs());
    else this.#fetchAtMs = nowMs;
  }

  override get wakeAtMs(): number {
    return Math.min(this.#electionAtMs, this.#fetchAtMs);
  }

  override start(): void {
    this.tick();
  }

  override tick(): void {
    const { nowMs, transitions } = this.replica;
    if (this.#electionAtMs <= nowMs) transitions.prospective();
    else if (this.#fetchAtMs <= nowMs) this.#fetch();
  }

  override onResponse(): void {
    this.#fetchLater();
  }

  override onNoResponse(_sent: Sent, _refused: boolean): void {
    this.#fetchLater();
  }

  /** Postpones this replica's election, because another one has started. */
  defer(): void {
    if (!Number.isFinite(this.#electionAtMs)) return;
    this.#electionAtMs = Math.max(this.#electionAtMs, this.replica.nowMs + this.replica.electionWaitMs());
  }

  #fetchLater(): void {
    const { nowMs, config } = this.replica;
    this.#fetchAtMs = nowMs + this.replica.jittered(config.retryBackoffMs * DISCOVERY_BACKOFF_FACTOR);
  }

  #fetch(): void {
    const { config, self } = this.replica;
    const voters = this.replica.otherVoters().map(({ id }) => this.replica.peerOf(id));
    const known: readonly Peer[] = [...voters, ...config.bootstrapPeers.filter(({ id }) => id !== self.id)];
    this.#fetchAtMs = Number.POSITIVE_INFINITY;
    if (known.length === 0) return this.#fetchLater();
    this.#nextPeer ??= config.random.below(known.length);
    const peer = known[this.#nextPeer % known.length]!;
    this.#nextPeer += 1;
    this.replica.send(peer, fetchRequest(this.replica, 0));
  }
}

/** Builds a fetch from the synced end of the log, because the leader treats the fetch offset as an acknowledgement. */
export function fetchRequest(replica: Replica, maxWaitMs: number): FetchRequest {
  const { config, self, epoch, outline, highWatermark } = replica;
  return {
    api: 'fetch',
    clusterId: config.clusterId,
    replicaId: self.id,
    replicaDirectoryId: self.directoryId,
    currentLeaderEpoch: epoch,
    fetchOffset: outline.stableEnd,
    lastFetchedEpoch: outline.epochAt(outline.stableEnd - 1),
    highWatermark,
    maxWaitMs,
    maxBytes: config.fetchBytesMax,
  };
}
