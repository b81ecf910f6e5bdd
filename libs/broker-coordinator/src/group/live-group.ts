import { bytesEqual, invariant } from '@trunkline/kernel';
import type { StoredGroup } from './group-records.js';
import { type LiveMember, memberOfStored, metadataFor, protocolBytes } from './live-member.js';
import type { MemberProtocol } from './requests.js';
import { CONSUMER_PROTOCOL_TYPE, unionOfTopics } from './subscription.js';

/** The state of a group, as DescribeGroups and ListGroups name it. */
export type GroupPhase = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable';

/** The first rebalance of an empty group waits a while for more members. */
export interface InitialDelay {
  remainingMs: number;
  readonly stepMs: number;
  memberAdded: boolean;
}

/**
 * The in-memory state of a group: members and their metadata, parked requests, deadlines, the generation in progress.
 *
 * Durable state is in `StoredGroups`. After a restart `fromStored` rebuilds this object, and a rebalance that was in
 * progress is lost, as in Kafka.
 */
export class LiveGroup {
  phase: GroupPhase = 'Empty';
  generation = 0;
  protocolType: string | null = null;
  protocol: string | null = null;
  leader: string | null = null;
  /** When the group entered this phase, in milliseconds since 1970. */
  sinceMs = -1;
  /** The members, in join order. */
  readonly members = new Map<string, LiveMember>();
  /** Member ids that were issued but have not joined yet, with the monotonic time at which they expire. */
  readonly pendingIds = new Map<string, number>();
  /** Members of this generation that have not sent SyncGroup yet. */
  readonly pendingSync = new Set<string>();
  /** Undefined if the subscriptions cannot be parsed, or if this is not a consumer group. */
  subscribedTopics: ReadonlySet<string> | undefined;
  joinDeadlineMs: number | undefined;
  syncDeadlineMs: number | undefined;
  /** Set during the first rebalance of an empty group. */
  initialDelay: InitialDelay | undefined;
  readonly #staticIds = new Map<string, string>();
  readonly #supporterCounts = new Map<string, number>();
  #protocolBytes = 0;

  constructor(readonly groupId: string) {}

  static fromStored(groupId: string, stored: StoredGroup, nowMs: number): LiveGroup {
    const group = new LiveGroup(groupId);
    group.generation = stored.generation;
    group.protocolType = stored.protocolType === '' ? null : stored.protocolType;
    group.protocol = stored.protocol;
    group.sinceMs = stored.sinceMs;
    for (const member of stored.members) group.add(memberOfStored(member, stored.protocol ?? '', nowMs));
    group.leader = stored.leader;
    group.phase = stored.members.length === 0 ? 'Empty' : 'Stable';
    group.updateSubscribedTopics();
    return group;
  }

  enter(phase: GroupPhase, wallMs: number): void {
    this.phase = phase;
    this.sinceMs = wallMs;
  }

  /** Adds a member. The first member leads the group until the next election. */
  add(member: LiveMember): void {
    invariant(!this.members.has(member.memberId), 'a member is added to its group only once');
    this.members.set(member.memberId, member);
    this.#countProtocols(member.protocols, 1);
    this.leader ??= member.memberId;
    if (member.instanceId !== null) this.#staticIds.set(member.instanceId, member.memberId);
    this.pendingIds.delete(member.memberId);
  }

  /**
   * Removes a member. If it was the leader, the oldest member takes over. The caller responds to its parked requests.
   */
  remove(memberId: string): LiveMember | undefined {
    const member = this.members.get(memberId);
    if (member !== undefined) this.#countProtocols(member.protocols, -1);
    if (member !== undefined && member.instanceId !== null) this.#staticIds.delete(member.instanceId);
    this.members.delete(memberId);
    this.pendingIds.delete(memberId);
    this.pendingSync.delete(memberId);
    if (this.leader === memberId) this.leader = this.members.keys().next().value ?? null;
    return member;
  }

  /** Gives a rejoining static member a new id and keeps its position in the join order. This fences the old id. */
  replace(old: LiveMember, memberId: string): LiveMember {
    const renewed: LiveMember = { ...old, memberId, isNew: false, awaitingJoin: undefined, awaitingSync: undefined };
    const members = [...this.members.values()].map((member) => (member === old ? renewed : member));
    this.members.clear();
    for (const member of members) this.members.set(member.memberId, member);
    if (this.leader === old.memberId) this.leader = memberId;
    if (this.pendingSync.delete(old.memberId)) this.pendingSync.add(memberId);
    invariant(old.instanceId !== null, 'only static members are replaced');
    this.#staticIds.set(old.instanceId, memberId);
    return renewed;
  }

  /** Replaces the member's protocols. */
  setProtocols(member: LiveMember, protocols: readonly MemberProtocol[]): void {
    this.#countProtocols(member.protocols, -1);
    member.protocols = protocols;
    this.#countProtocols(protocols, 1);
  }

  /** The total size of all members' protocol names and metadata. */
  get protocolBytes(): number {
    return this.#protocolBytes;
  }

  /** Returns the current member id of a static member. */
  idOfInstance(instanceId: string): string | undefined {
    return this.#staticIds.get(instanceId);
  }

  /** Checks that `memberId` is a member and, for a static member, that it is the current id of `instanceId`. */
  check(memberId: string, instanceId: string | null): 'NONE' | 'UNKNOWN_MEMBER_ID' | 'FENCED_INSTANCE_ID' {
    if (instanceId !== null) {
      const current = this.#staticIds.get(instanceId);
      if (current === undefined) return 'UNKNOWN_MEMBER_ID';
      if (current !== memberId) return 'FENCED_INSTANCE_ID';
    }
    return this.members.has(memberId) ? 'NONE' : 'UNKNOWN_MEMBER_ID';
  }

  get awaitingJoinCount(): number {
    let count = 0;
    for (const member of this.members.values()) if (member.awaitingJoin !== undefined) count += 1;
    return count;
  }

  /** The generation that a member's requests must name. */
  generationOf(memberId: string): number {
    return this.members.get(memberId)?.absence?.generation ?? this.generation;
  }

  /** The longest rebalance timeout of any member. */
  get rebalanceTimeoutMs(): number {
    let slowest = 0;
    for (const { rebalanceTimeoutMs } of this.members.values()) slowest = Math.max(slowest, rebalanceTimeoutMs);
    return slowest;
  }

  /** Whether a member with this protocol type and these protocols is compatible with the current members. */
  accepts(protocolType: string, protocols: readonly MemberProtocol[]): boolean {
    if (this.phase === 'Empty') return protocolType !== '' && protocols.length > 0;
    if (this.protocolType !== protocolType) return false;
    return protocols.some(({ name }) => this.#isCommon(name));
  }

  /** Each member votes for its most preferred protocol that all members support. The oldest voter breaks a tie. */
  electProtocol(): string {
    const votes = new Map<string, number>();
    for (const { protocols } of this.members.values()) {
      const choice = protocols.find(({ name }) => this.#isCommon(name))?.name;
      invariant(choice !== undefined, 'all members have a protocol in common');
      votes.set(choice, (votes.get(choice) ?? 0) + 1);
    }
    let winner: string | undefined;
    for (const [name, count] of votes) if (winner === undefined || count > votes.get(winner)!) winner = name;
    invariant(winner !== undefined, 'a group that elects a protocol has members');
    return winner;
  }

  updateSubscribedTopics(): void {
    if (this.protocolType !== CONSUMER_PROTOCOL_TYPE) this.subscribedTopics = undefined;
    else this.subscribedTopics = unionOfTopics([...this.members.values()].map((m) => metadataFor(m, this.protocol)));
  }

  /** A consumer group whose subscriptions cannot be read counts as subscribed to everything. */
  isSubscribedTo(topic: string): boolean {
    return this.subscribedTopics?.has(topic) ?? this.protocolType === CONSUMER_PROTOCOL_TYPE;
  }

  /** The group's earliest deadline, in monotonic time, or undefined if it has none. */
  get nextDeadlineMs(): number | undefined {
    let next = Math.min(this.joinDeadlineMs ?? Infinity, this.syncDeadlineMs ?? Infinity);
    for (const atMs of this.pendingIds.values()) next = Math.min(next, atMs);
    for (const { sessionDeadlineMs } of this.members.values()) next = Math.min(next, sessionDeadlineMs ?? Infinity);
    return next === Infinity ? undefined : next;
  }

  /** Whether all members support the protocol. */
  #isCommon(protocol: string): boolean {
    return this.#supporterCounts.get(protocol) === this.members.size;
  }

  #countProtocols(protocols: readonly MemberProtocol[], by: 1 | -1): void {
    for (const name of new Set(protocols.map((protocol) => protocol.name))) {
      const count = (this.#supporterCounts.get(name) ?? 0) + by;
      if (count === 0) this.#supporterCounts.delete(name);
      else this.#supporterCounts.set(name, count);
    }
    this.#protocolBytes += by * protocolBytes(protocols);
  }
}

/** Whether both lists have the same protocols and metadata, in the same order of preference. */
export function sameProtocols(left: readonly MemberProtocol[], right: readonly MemberProtocol[]): boolean {
  return (
    left.length === right.length &&
    left.every(({ name, metadata }, at) => name === right[at]!.name && bytesEqual(metadata, right[at]!.metadata))
  );
}
