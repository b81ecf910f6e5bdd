import type { Clock } from '@trunkline/kernel';
import { ByteRate, type RateWindows } from './byte-rate.js';

/** A partition, as throttles identify it. */
export interface FlowingPartition {
  readonly topic: string;
  readonly index: number;
}

/** Which partitions of which topics are throttled on this node. */
export type ThrottledPartitions = ReadonlyMap<string, ReadonlySet<number> | 'all'>;

/** The rate that means no limit. Kafka's default is at least this large. */
export const UNLIMITED_BYTES = Number.MAX_SAFE_INTEGER;

/** The minimum delay of a throttled partition, so that it neither spins nor transfers one batch at a time. */
const DELAY_MS_MIN = 50;

/**
 * One direction of this node's replication traffic. It counts all bytes, and limits those of throttled partitions
 * (KIP-73). Other partitions are never delayed.
 */
export class ReplicaFlow {
  /** All bytes since startup, throttled or not. */
  bytes = 0;
  #rate: ByteRate;
  #perSecond = UNLIMITED_BYTES;
  #throttled: ThrottledPartitions = new Map();

  constructor(
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    windows: RateWindows,
  ) {
    this.#rate = new ByteRate(windows);
  }

  /** Whether a rate limit applies to this partition. */
  throttles({ topic, index }: FlowingPartition): boolean {
    if (this.#throttled.size === 0 || this.#perSecond >= UNLIMITED_BYTES) return false;
    const throttled = this.#throttled.get(topic);
    return throttled === 'all' || throttled?.has(index) === true;
  }

  /** Sets the rate and the throttled partitions. Bytes already transferred still count. */
  throttle(perSecond: number, partitions: ThrottledPartitions): void {
    this.#perSecond = perSecond;
    this.#throttled = partitions;
  }

  moved(partition: FlowingPartition, bytes: number): void {
    this.bytes += bytes;
    if (bytes > 0 && this.throttles(partition)) this.#rate.record(bytes, this.clock.monotonicMs());
  }

  /** The milliseconds until this partition may transfer data; 0 if it may now. */
  restMs(partition: FlowingPartition): number {
    if (!this.throttles(partition)) return 0;
    const restMs = this.#rate.restMs(this.#perSecond, this.clock.monotonicMs());
    return restMs === 0 ? 0 : Math.max(DELAY_MS_MIN, Math.ceil(restMs));
  }

  /** The bytes that this partition may transfer now. Without a delay, one batch of any size is allowed. */
  leftBytes(partition: FlowingPartition): number {
    if (!this.throttles(partition)) return UNLIMITED_BYTES;
    return Math.max(0, Math.floor(this.#rate.leftBytes(this.#perSecond, this.clock.monotonicMs())));
  }
}
