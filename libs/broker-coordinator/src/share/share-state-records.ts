import type { Uuid } from '@trunkline/kernel';
import type { JournalAppend } from './lease-journal.js';
import type { ShareProgress } from './state-batches.js';

/** Identifies the state of one partition for one share group. */
export interface SharePartitionKey {
  readonly groupId: string;
  readonly topicId: Uuid;
  readonly partition: number;
}

/** The key as FindCoordinator takes it. Its hash chooses the partition of `__share_group_state`. */
export function coordinatorKeyOf(key: SharePartitionKey): string {
  return `${key.groupId}:${key.topicId}:${key.partition}`;
}

/** A change to the state of a share partition. */
export interface ShareStateUpdate extends ShareProgress {
  readonly snapshotEpoch: number;
  /** The highest epoch in which a partition leader has read the state. It fences earlier leaders. */
  readonly leaderEpoch: number;
}

/** The complete state of a share partition. */
export interface StoredShareState extends ShareStateUpdate {
  /** Set by the group coordinator when it initializes or resets the state. It fences leaders that read it earlier. */
  readonly stateEpoch: number;
  readonly createdMs: number;
  readonly writtenMs: number;
}

/** A record of `__share_group_state`. A snapshot without a value deletes the state. */
export type ShareStateRecord =
  | { readonly kind: 'snapshot'; readonly key: SharePartitionKey; readonly value: StoredShareState | null }
  | { readonly kind: 'update'; readonly key: SharePartitionKey; readonly value: ShareStateUpdate }
  | { readonly kind: 'journal'; readonly key: SharePartitionKey; readonly value: JournalAppend };
