import type { Uuid } from '@trunkline/kernel';
import type { Now } from '../state-machine.js';
import type { DecisionContext } from './decision-context.js';
import type { ListedGroup } from './describe.js';
import type { GroupConfig } from './group-config.js';
import type { GroupEnvironment } from './group-environment.js';
import type { GroupRecord, StoredMember } from './group-records.js';
import type { LiveGroup } from './live-group.js';
import type { GroupError, GroupInput, MemberClaim } from './requests.js';
import type { StoredGroups } from './stored-groups.js';

/** What a client wants to do with a group's offsets. */
export interface OffsetAccess {
  readonly kind: 'commit' | 'transactional-commit' | 'fetch';
  /** Whether the request's version can carry a member epoch (OffsetCommit v9). Only plain commits depend on it. */
  readonly hasMemberEpoch: boolean;
  /** The partitions of a commit. */
  readonly partitions: readonly { readonly topicId: Uuid; readonly partition: number }[];
}

/**
 * The groups of one type other than classic, within a shard. All types share the namespace of group ids and the store
 * of committed offsets.
 */
export interface GroupType {
  readonly name: 'consumer' | 'share';
  /** The number of groups. */
  readonly size: number;
  /** The number of records that `snapshot` yields. */
  readonly entries: number;
  /** The estimated memory of all groups, which counts towards the broker's limit for members. */
  readonly bytes: number;
  has(groupId: string): boolean;
  /** The groups that get an `expire` input at each retention check. */
  ids(): Iterable<string>;
  list(): Iterable<ListedGroup>;
  /** Applies a record of this type. Returns false for any other record. */
  replay(record: GroupRecord): boolean;
  snapshot(): Iterable<GroupRecord>;
  loaded(now: Now): void;
  /** See `StateMachine.waited`. */
  waited(groupId: string, now: Now): void;
  /**
   * Is offered every input before the classic protocol, including `tick` and `expire`. Returns false to pass it on. A
   * type must handle `join` for its own groups, or else a classic group with the same id is created.
   */
  decide(context: DecisionContext, input: GroupInput): boolean;
  /** Validates a commit or fetch of offsets for one of this type's groups. */
  validateOffsetAccess(claim: MemberClaim, access: OffsetAccess): GroupError;
}

/** What a group type may use of its shard. */
export interface GroupTypeHost {
  readonly config: GroupConfig;
  readonly environment: GroupEnvironment;
  /** Classic groups and all committed offsets. */
  readonly stored: StoredGroups;
  /** An id that has only committed offsets is classic. Undefined if the id is unused. */
  typeOf(groupId: string): 'classic' | GroupType['name'] | undefined;
  /** Whether the id is unused and the shard has reached its maximum number of groups. */
  isFull(groupId: string): boolean;
  /** Whether a stored member is known to have exited. */
  isDead(member: Pick<StoredMember, 'memberId' | 'clientHost'>): boolean;
  /** Sets or cancels the monotonic time of the group's next `tick` input. */
  schedule(groupId: string, atMs: number | undefined): void;
  classicGroup(groupId: string, now: Now): LiveGroup | undefined;
  /** Replaces or drops the in-memory state of a classic group, when a group changes its type. */
  setClassicGroup(groupId: string, group: LiveGroup | undefined): void;
}
