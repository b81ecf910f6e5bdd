import type { AssignableTopic } from '../../group/group-environment.js';
import type { Partitions } from '../partitions.js';

export interface AssignedMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  /** Its previous target assignment. After a crash, two members may list the same partition. */
  readonly previous: Partitions;
}

export interface SubscribedTopic {
  readonly topic: AssignableTopic;
  /** Indexes into the list of members, ascending. Never empty. */
  readonly subscribers: readonly number[];
}

/** Gives every partition of `topics` to exactly one of its subscribers. Returns one assignment for each member. */
export type Assignor = (
  members: readonly AssignedMember[],
  topics: readonly SubscribedTopic[],
) => readonly Partitions[];
