import type { Uuid } from '@trunkline/kernel';
import type { ShareMemory } from './share-memory.js';
import type { SharePartitionLeader } from './share-partition-leader.js';
import type { SharePartitions } from './share-partitions.js';

/** A partition in a share session. */
export interface SessionPartition {
  readonly topicId: Uuid;
  readonly index: number;
  /** False once the member has forgotten it. It then stays only while the member holds locks in it. */
  isFetched: boolean;
  /** The error code of the last response; undefined before the first. */
  reportedError: string | undefined;
  leader: SharePartitionLeader | undefined;
}

/** Estimates of heap. */
const SESSION_BYTES = 800;
const PARTITION_BYTES = 400;

/** The partitions that one member fetches from this broker. Its locks are released when it closes. */
export class ShareSession {
  /** The epoch that the next request must have. */
  epoch = 1;
  /** The connection that opened it. */
  connectionId = -1;
  isClosed = false;
  /** Ends the member's parked fetch, if it has one. */
  stopFetch: (() => void) | undefined;
  readonly #partitions = new Map<string, SessionPartition>();
  readonly #ownBytes: number;

  /** Throws an ApiError if the memory is used up. */
  constructor(
    readonly groupId: string,
    readonly memberId: string,
    private readonly leaders: SharePartitions,
    private readonly memory: ShareMemory,
  ) {
    this.#ownBytes = SESSION_BYTES + 4 * (groupId.length + memberId.length);
    memory.require(this.#ownBytes);
    memory.add(this.#ownBytes);
  }

  /** The partitions to fetch. Each request starts with another one, so that none is starved by `maxRecords`. */
  fetched(): readonly SessionPartition[] {
    const fetched: SessionPartition[] = [];
    for (const [id, entry] of this.#partitions) {
      if (entry.isFetched) fetched.push(entry);
      else if (entry.leader?.holdsLocks(this.memberId) !== true) this.#remove(id, entry);
    }
    const first = (this.epoch - 1) % Math.max(1, fetched.length);
    return first === 0 ? fetched : [...fetched.slice(first), ...fetched.slice(0, first)];
  }

  /** Throws an ApiError if the memory is used up. */
  add(topicId: Uuid, index: number): void {
    const id = `${topicId}:${index}`;
    const entry = this.#partitions.get(id);
    if (entry !== undefined) {
      if (!entry.isFetched) entry.reportedError = undefined;
      entry.isFetched = true;
      return;
    }
    this.memory.require(PARTITION_BYTES);
    this.memory.add(PARTITION_BYTES);
    this.#partitions.set(id, { topicId, index, isFetched: true, reportedError: undefined, leader: undefined });
  }

  forget(topicId: Uuid, index: number): void {
    const entry = this.#partitions.get(`${topicId}:${index}`);
    if (entry !== undefined) entry.isFetched = false;
  }

  forgetAll(): void {
    for (const entry of this.#partitions.values()) entry.isFetched = false;
  }

  /** Returns the share partition of an entry, and opens it if necessary. Throws an ApiError if that fails. */
  leaderOf(entry: SessionPartition): SharePartitionLeader {
    if (entry.leader !== undefined && entry.leader.ended === undefined) return entry.leader;
    entry.leader = undefined;
    entry.leader = this.leaders.open({ groupId: this.groupId, topicId: entry.topicId, partition: entry.index });
    entry.leader.attach();
    return entry.leader;
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.stopFetch?.();
    for (const [id, entry] of this.#partitions) this.#remove(id, entry);
    this.memory.add(-this.#ownBytes);
  }

  #remove(id: string, entry: SessionPartition): void {
    this.#partitions.delete(id);
    this.memory.add(-PARTITION_BYTES);
    entry.leader?.detach(this.memberId);
  }
}
