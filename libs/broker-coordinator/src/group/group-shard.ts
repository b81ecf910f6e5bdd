import { DeadlineHeap, invariant } from '@trunkline/kernel';
import { ConsumerGroups } from '../consumer-group/consumer-groups.js';
import { ShareGroups } from '../share/membership/share-groups.js';
import type { Now, ShardMarker, ShardTransaction, StateMachine, Step } from '../state-machine.js';
import { decideCommit } from './commit.js';
import { type DescribedGroup, type ListedGroup, describeGroup, listGroup } from './describe.js';
import { decideDeleteGroup, decideDeleteOffsets, decideExpire, decideForgetTopics } from './expiry.js';
import type { GroupConfig } from './group-config.js';
import { EMPTY_GROUP_ENVIRONMENT, type GroupEnvironment } from './group-environment.js';
import type { GroupRecord, StoredMember, StoredOffset } from './group-records.js';
import type { GroupType, GroupTypeHost, OffsetAccess } from './group-type.js';
import { decideJoin, validateJoin } from './join.js';
import { LiveGroup } from './live-group.js';
import { decideHeartbeat, decideLeave, decideTick } from './membership.js';
import type { PendingOffsetsView } from './pending-offsets.js';
import { joinError, prepareRebalance, syncError } from './rebalance.js';
import type { GroupError, GroupInput, HeartbeatClaim, JoinRequest, MemberClaim } from './requests.js';
import { StoredGroups } from './stored-groups.js';
import { decideSync } from './sync.js';
import { DecisionContext } from './decision-context.js';

/** Identifies a stored member and the host it joined from. */
export type MemberOrigin = Pick<StoredMember, 'memberId' | 'clientHost'>;

type InputOf<Kind extends GroupInput['kind']> = Extract<GroupInput, { readonly kind: Kind }>;

/**
 * The groups of one `__consumer_offsets` partition. It is a pure state machine: it has no clock, random source or disk.
 * It implements the classic protocol and committed offsets, and passes everything else to a `GroupType`.
 *
 * `StoredGroups` is the durable state, derived from the records. Each `LiveGroup` is in-memory state (joining members,
 * parked requests, deadlines, the generation in progress). Requests and ticks change it immediately, and it is lost on
 * restart, as in Kafka.
 */
export class GroupShard implements StateMachine<GroupInput, GroupRecord> {
  /** The groups that use the consumer protocol (KIP-848). */
  readonly consumerGroups: ConsumerGroups;
  /** The members and assignments of share groups (KIP-932). */
  readonly shareGroups: ShareGroups;
  readonly #types: readonly GroupType[];
  readonly #stored = new StoredGroups();
  readonly #live = new Map<string, LiveGroup>();
  readonly #deadlines = new DeadlineHeap<string>();
  #expiryCheckMs: number | undefined;

  /** @param isDead Whether a stored member is known to have exited. Default: only its session timeout can tell. */
  constructor(
    readonly config: GroupConfig,
    private readonly isDead: (member: MemberOrigin) => boolean = () => false,
    private readonly environment: GroupEnvironment = EMPTY_GROUP_ENVIRONMENT,
  ) {
    const host: GroupTypeHost = {
      config,
      environment,
      stored: this.#stored,
      typeOf: (groupId) => this.typeOf(groupId),
      isFull: (groupId) => this.#isFull(groupId),
      isDead,
      schedule: (groupId, atMs) => this.#deadlines.set(groupId, atMs),
      classicGroup: (groupId, now) => this.#peek(groupId, now),
      setClassicGroup: (groupId, group) => {
        if (group === undefined) this.#live.delete(groupId);
        else this.#live.set(groupId, group);
        this.#deadlines.set(groupId, group?.nextDeadlineMs);
      },
    };
    this.consumerGroups = new ConsumerGroups(host);
    this.shareGroups = new ShareGroups(host);
    this.#types = [this.consumerGroups, this.shareGroups];
  }

  keyOf(input: GroupInput): string {
    return input.request.groupId;
  }

  /** Commits and heartbeats of one group may run concurrently, because neither changes what the other reads. */
  modeOf(input: GroupInput): 'shared' | 'exclusive' {
    return input.kind === 'commit' || input.kind === 'heartbeat' ? 'shared' : 'exclusive';
  }

  transactionOf(input: GroupInput): ShardTransaction | undefined {
    return input.kind === 'commit' ? input.request.transaction : undefined;
  }

  replay(record: GroupRecord): void {
    if (record.kind === 'offset' || record.kind === 'group') this.#stored.replay(record);
    else for (const type of this.#types) if (type.replay(record)) return;
  }

  replayMarker(marker: ShardMarker): void {
    this.#stored.replayMarker(marker, (record) => this.replay(record));
  }

  /**
   * Restored members get a new session, except those known to be dead, which expire with the first tick. A group over
   * its size limit rebalances, so that it shrinks.
   */
  loaded(now: Now): void {
    this.#expiryCheckMs = now.monotonicMs + this.config.offsetsRetentionCheckIntervalMs;
    for (const groupId of this.#stored.ids()) {
      if ((this.#stored.get(groupId)?.group?.members.length ?? 0) === 0) continue;
      const group = this.#find(groupId, now);
      if (group === undefined) continue;
      for (const member of group.members.values()) {
        if (!this.isDead(member)) continue;
        member.sessionTimeoutMs = 0; // Otherwise `waited` could grant it a new session before the tick.
        member.sessionDeadlineMs = now.monotonicMs;
      }
      if (group.members.size > this.config.groupSizeMax) prepareRebalance(this.#newContext(now), group);
      this.#deadlines.set(groupId, group.nextDeadlineMs);
    }
    for (const type of this.#types) type.loaded(now);
  }

  decide(input: GroupInput, now: Now): Step<GroupRecord> {
    const context = this.#newContext(now);
    const { groupId } = input.request;
    for (const type of this.#types) if (type.decide(context, input)) return context;
    this.#dispatch(context, input);
    this.#evictOrReschedule(groupId, input.kind, context);
    return context;
  }

  /** Accepts a heartbeat in a stable classic group, which needs no record or new timer. If false, submit it. */
  renew(claim: HeartbeatClaim, now: Now): boolean {
    const group = this.#live.get(claim.groupId);
    return group?.phase === 'Stable' && decideHeartbeat(this.#newContext(now), group, claim) === 'NONE';
  }

  /**
   * Restarts the sessions, because heartbeats were queued behind the slow commit and its responses are only sent now.
   * A classic member tolerates a delay of a third of its session. If shorter ones restarted it, the commits of the other
   * members would keep a dead member in its group for as long as the log is slow.
   */
  waited(groupId: string, now: Now, waitedMs = Infinity): void {
    for (const type of this.#types) type.waited(groupId, now);
    const group = this.#live.get(groupId);
    if (group === undefined) return;
    for (const member of group.members.values()) {
      const { sessionDeadlineMs, sessionTimeoutMs } = member;
      if (sessionDeadlineMs !== undefined && waitedMs >= sessionTimeoutMs / 3)
        member.sessionDeadlineMs = Math.max(sessionDeadlineMs, now.monotonicMs + sessionTimeoutMs);
    }
    this.#deadlines.set(groupId, group.nextDeadlineMs);
  }

  nextDueMs(): number | undefined {
    const next = Math.min(this.#deadlines.peek()?.atMs ?? Infinity, this.#expiryCheckMs ?? Infinity);
    return next === Infinity ? undefined : next;
  }

  due(now: Now): readonly GroupInput[] {
    const inputs: GroupInput[] = this.#deadlines
      .takeDue(now.monotonicMs)
      .map((groupId) => ({ kind: 'tick', request: { groupId } }));
    if (this.#expiryCheckMs === undefined || this.#expiryCheckMs > now.monotonicMs) return inputs;
    this.#expiryCheckMs = now.monotonicMs + this.config.offsetsRetentionCheckIntervalMs;
    const groupIds = new Set([...this.#stored.ids(), ...this.#types.flatMap((type) => [...type.ids()])]);
    for (const groupId of groupIds) inputs.push({ kind: 'expire', request: { groupId } });
    return inputs;
  }

  *snapshot(): Iterable<GroupRecord> {
    yield* this.#stored.snapshot();
    for (const type of this.#types) yield* type.snapshot();
  }

  get entries(): number {
    return this.#types.reduce((sum, type) => sum + type.entries, this.#stored.records);
  }

  /** The estimated memory of the groups that are not classic. */
  get typedGroupBytes(): number {
    return this.#types.reduce((sum, type) => sum + type.bytes, 0);
  }

  /** An id that has only committed offsets is classic. Undefined if the id is unused. */
  typeOf(groupId: string): 'classic' | GroupType['name'] | undefined {
    return this.#ownerOf(groupId)?.name ?? (this.#exists(groupId) ? 'classic' : undefined);
  }

  /** Validates the member that commits or fetches offsets. Returns undefined if the classic rules apply. */
  validateOffsetAccess(claim: MemberClaim, access: OffsetAccess): GroupError | undefined {
    return this.#ownerOf(claim.groupId)?.validateOffsetAccess(claim, access);
  }

  /** Returns the groups that have committed or pending offsets for any of `topics`. */
  groupsWithOffsetsOf(topics: ReadonlySet<string>): readonly string[] {
    return [...this.#stored.ids()].filter((groupId) => {
      const offsets = this.#stored.get(groupId)?.offsets;
      if (offsets !== undefined && [...topics].some((topic) => offsets.has(topic))) return true;
      return [...this.#stored.pending.topicsOf(groupId)].some((topic) => topics.has(topic));
    });
  }

  /** The offsets of open transactions. */
  get pendingOffsets(): PendingOffsetsView {
    return this.#stored.pending;
  }

  /** Returns the committed offset, or undefined. Offsets whose records are not committed yet are not visible. */
  offset(groupId: string, topic: string, partition: number): StoredOffset | undefined {
    return this.#stored.offset(groupId, topic, partition);
  }

  /** All committed offsets of a group by topic and partition. */
  offsets(groupId: string): ReadonlyMap<string, ReadonlyMap<number, StoredOffset>> {
    return this.#stored.get(groupId)?.offsets ?? new Map();
  }

  list(now: Now): readonly ListedGroup[] {
    const ids = new Set([...this.#stored.ids(), ...this.#live.keys()]);
    const classic = [...ids].filter((groupId) => this.#ownerOf(groupId) === undefined);
    const others = this.#types.flatMap((type) => [...type.list()]);
    return [...classic.map((groupId) => listGroup(groupId, this.#peek(groupId, now))), ...others];
  }

  /** Returns undefined if there is no such classic group. */
  describe(groupId: string, now: Now): DescribedGroup | undefined {
    if (this.typeOf(groupId) !== 'classic') return undefined;
    return describeGroup(groupId, this.#peek(groupId, now), this.#stored);
  }

  #dispatch(context: DecisionContext, input: GroupInput): void {
    const { groupId } = input.request;
    const group = this.#find(groupId, context.now);
    switch (input.kind) {
      case 'join':
        return this.#join(context, group, input);
      case 'sync':
        if (groupId === '') return context.respond(input.reply, syncError('INVALID_GROUP_ID'));
        if (group === undefined) return context.respond(input.reply, syncError('UNKNOWN_MEMBER_ID'));
        return decideSync(context, group, input.request, input.reply);
      case 'heartbeat':
        if (groupId === '') return context.respond(input.reply, 'INVALID_GROUP_ID');
        if (group === undefined) return context.respond(input.reply, 'UNKNOWN_MEMBER_ID');
        return context.respond(input.reply, decideHeartbeat(context, group, input.request));
      case 'leave':
        return this.#leave(context, group, input);
      case 'commit':
        return this.#commit(context, group, input);
      case 'delete-offsets':
        if (groupId === '') return context.respond(input.reply, { error: 'INVALID_GROUP_ID', partitions: [] });
        return decideDeleteOffsets(context, group, input.request, input.reply);
      case 'delete-group':
        return decideDeleteGroup(context, group, groupId, input.reply);
      case 'forget-topics':
        return decideForgetTopics(context, groupId, input.request.topics, input.reply);
      case 'expire':
        return decideExpire(context, groupId, group, this.environment);
      case 'tick':
        return group && decideTick(context, group);
      default:
        return invariant(false, `a group type handles every ${input.kind} input`);
    }
  }

  #join(context: DecisionContext, known: LiveGroup | undefined, { request, reply }: InputOf<'join'>): void {
    const error = validateJoin(context, request);
    if (error !== 'NONE') return context.respond(reply, joinError(error, request.memberId));
    const group = known ?? this.#create(request);
    if (group === 'full') return context.respond(reply, joinError('POLICY_VIOLATION', ''));
    if (group === 'unknown') return context.respond(reply, joinError('UNKNOWN_MEMBER_ID', request.memberId));
    return decideJoin(context, group, request, reply);
  }

  /** Only a member without an id can create a group. An id that no group has issued is unknown. */
  #create(request: JoinRequest): LiveGroup | 'full' | 'unknown' {
    if (request.memberId !== '') return 'unknown';
    if (this.#isFull(request.groupId)) return 'full';
    const group = new LiveGroup(request.groupId);
    this.#live.set(request.groupId, group);
    return group;
  }

  #leave(context: DecisionContext, group: LiveGroup | undefined, { request, reply }: InputOf<'leave'>): void {
    if (request.groupId === '') return context.respond(reply, { error: 'INVALID_GROUP_ID', members: [] });
    if (group !== undefined) return decideLeave(context, group, request, reply);
    const members = request.members.map((member) => ({ ...member, error: 'UNKNOWN_MEMBER_ID' as const }));
    return context.respond(reply, { error: 'NONE', members });
  }

  #commit(context: DecisionContext, group: LiveGroup | undefined, { request, reply }: InputOf<'commit'>): void {
    if (this.#isFull(request.groupId)) return context.respond(reply, { error: 'POLICY_VIOLATION', offsets: [] });
    const verdict = this.#ownerOf(request.groupId)?.validateOffsetAccess(request, {
      kind: request.transaction === undefined ? 'commit' : 'transactional-commit',
      hasMemberEpoch: request.unknownGroup === 'GROUP_ID_NOT_FOUND', // Both came with OffsetCommit v9.
      partitions: request.offsets,
    });
    return decideCommit(context, group, request, reply, verdict);
  }

  #isFull(groupId: string): boolean {
    if (this.typeOf(groupId) !== undefined) return false;
    const sizes = [this.#stored.size, this.#live.size, ...this.#types.map((type) => type.size)];
    return Math.max(...sizes) >= this.config.groupsMax;
  }

  #ownerOf(groupId: string): GroupType | undefined {
    return this.#types.find((type) => type.has(groupId));
  }

  #exists(groupId: string): boolean {
    return this.#live.has(groupId) || this.#stored.get(groupId) !== undefined;
  }

  /** Returns the live group, and restores it from the stored group if it was evicted. */
  #find(groupId: string, now: Now): LiveGroup | undefined {
    const found = this.#peek(groupId, now);
    if (found !== undefined) this.#live.set(groupId, found);
    return found;
  }

  #peek(groupId: string, now: Now): LiveGroup | undefined {
    const live = this.#live.get(groupId);
    if (live !== undefined) return live;
    const stored = this.#stored.get(groupId)?.group;
    return stored ? LiveGroup.fromStored(groupId, stored, now.monotonicMs) : undefined;
  }

  /** Evicts an empty group that is fully stored. For any other group, updates its next deadline. */
  #evictOrReschedule(groupId: string, kind: GroupInput['kind'], context: DecisionContext): void {
    const group = this.#live.get(groupId);
    if (group === undefined) return;
    const changesGroup = context.records.some((record) => record.kind === 'group' && record.value !== null);
    if (group.phase === 'Empty' && group.pendingIds.size === 0 && !changesGroup) {
      this.#live.delete(groupId);
      this.#deadlines.set(groupId, undefined);
    } else if (kind !== 'heartbeat' && kind !== 'commit') this.#deadlines.set(groupId, group.nextDeadlineMs);
  }

  #newContext(now: Now): DecisionContext {
    return new DecisionContext(this.config, this.#stored, now);
  }
}
