import { type Uuid, ZERO_UUID } from '@trunkline/kernel';
import type { ConnectionName } from '../../cluster/cluster.js';
import type { KafkaError } from '../../error.js';

/** The part of a broker's fetches that a partition needs in order to leave them. */
export interface FetchOwner {
  readonly nodeId: number;
  readonly states: Set<PartitionState>;
  abortAll(): ConnectionName[];
}

/**
 * A partition's phase: `fetching` (if its buffer has space), `validating` its position with a new leader (KIP-320),
 * `resetting` while the log bounds are looked up, or `stopped` by an error until the next seek.
 */
export type FetchPhase = 'fetching' | 'validating' | 'resetting' | 'stopped';

/** The fetch state of one partition. Only the fetch machine changes it. */
export class PartitionState {
  phase: FetchPhase = 'fetching';
  topicId: Uuid = ZERO_UUID;
  /** -1 if there is no leader or it is unknown. */
  leader = -1;
  leaderEpoch = -1;
  /** The preferred read replica that the leader named; -1 if none. */
  preferred = -1;
  preferredUntilMs = 0;
  isPaused = false;
  /** While set, the partition is not fetched. It clears when half of the buffer is drained. */
  isFull = false;
  bufferedBytes = 0;
  /** The end of the backoff after an error. */
  notBeforeMs = 0;
  failures = 0;
  /** Leader changes since the last successful response. */
  leaderHops = 0;
  lastError: KafkaError | undefined;
  /** While there is a `lastError`: when the uninterrupted errors began. */
  failingSinceMs = 0;
  /** The code of the error that was last reported without stopping the partition. */
  reportedCode: KafkaError['code'] | undefined;
  /** Whether a fetch has succeeded since the last seek, even one without records. */
  hasResponse = false;
  /** The fetches of the broker that it is read from; undefined while it has no leader. */
  owner: FetchOwner | undefined;
  /** The in-flight fetch for the current position. It is only compared by identity. */
  fetch: object | undefined;
  /** Whether a validation or a bounds lookup is in flight. */
  hasRequestInFlight = false;
  /** Overrides the reset policy after the topic was re-created. */
  target: 'earliest' | undefined;
  /** Incremented whenever the position changes other than by reading. Results for an earlier version are stale. */
  positionVersion = 0;
  /** The reader relies on the records before this offset, even beyond its position. `offsetEpoch` covers them too. */
  knownUntil = 0;
  highWatermark = -1;
  /** The high watermark in the first fetch response for this partition, even if that response had no records. */
  firstHighWatermark: number | undefined;
  lastStableOffset = -1;
  logStartOffset = -1;

  constructor(
    readonly topic: string,
    readonly partition: number,
    public offset: number,
    /** A leader epoch in which the log reached `offset`, usually that of the preceding record; -1 if unknown. */
    public offsetEpoch: number,
  ) {}

  /** The broker to fetch from. */
  get source(): number {
    return this.preferred >= 0 ? this.preferred : this.leader;
  }
}
