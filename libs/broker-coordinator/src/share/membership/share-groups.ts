import { ApiError, printable } from '@trunkline/kernel';
import { MemberTimers } from '../../consumer-group/member-timers.js';
import type { DecisionContext } from '../../group/decision-context.js';
import type { ListedGroup } from '../../group/describe.js';
import type { GroupRecord } from '../../group/group-records.js';
import type { GroupType, GroupTypeHost, OffsetAccess } from '../../group/group-type.js';
import { joinError } from '../../group/rebalance.js';
import type { GroupError, GroupInput, MemberClaim } from '../../group/requests.js';
import type { Now } from '../../state-machine.js';
import { removeGroup } from '../../group/expiry.js';
import { convertToClassic, withInheritedOffsets } from './conversion.js';
import { ShareGroup } from './share-group.js';
import { type NamedSharedTopic, type ShareGroupRecord, isShareGroupRecord } from './share-group-records.js';
import {
  JOIN_EPOCH,
  LEAVE_EPOCH,
  decideShareHeartbeat,
  removeShareMembers,
  unknownMember,
  validateShareHeartbeat,
} from './share-heartbeat.js';
import { type ShareDecision, decideStateStep, requireEmpty } from './share-partitions-metadata.js';
import type {
  ConversionStep,
  DescribedShareGroup,
  ShareHeartbeatRequest,
  ShareHeartbeatResponse,
  ShareStatePlan,
  ShareStateStep,
} from './share-requests.js';

/** The members and assignments of a shard's share groups (KIP-932). Their progress is with the share coordinator. */
export class ShareGroups implements GroupType {
  readonly name = 'share';
  readonly #groups = new Map<string, ShareGroup>();
  readonly #timers = new Map<string, MemberTimers>();
  /** The growth of groups whose records are in flight. */
  readonly #reserved = new Map<string, number>();
  #entries = 0;
  #bytes = 0;

  constructor(private readonly host: GroupTypeHost) {}

  get size(): number {
    return this.#groups.size;
  }

  get entries(): number {
    return this.#entries;
  }

  get bytes(): number {
    return this.#bytes;
  }

  ids(): Iterable<string> {
    return this.#groups.keys();
  }

  has(groupId: string): boolean {
    return this.#groups.has(groupId);
  }

  *list(): Generator<ListedGroup> {
    for (const { groupId, state } of this.#groups.values()) {
      yield { groupId, protocolType: this.name, phase: state, type: this.name };
    }
  }

  /** Throws ApiError GROUP_ID_NOT_FOUND if there is no such share group. */
  describe(groupId: string): DescribedShareGroup {
    const group = this.#find(groupId);
    const catalog = this.host.environment.topics();
    const members = Array.from(group.members(), ([memberId, member]) => {
      const { memberEpoch, assignedPartitions } = group.assignmentOf(memberId);
      const assignment = assignedPartitions.flatMap((topic) => {
        const topicName = catalog.byId(topic.topicId)?.name;
        return topicName === undefined ? [] : [{ ...topic, topicName }];
      });
      return { ...member, memberId, memberEpoch, assignment };
    });
    return { state: group.state, groupEpoch: group.epoch, assignmentEpoch: group.assignmentEpoch, members };
  }

  /** The partitions that have share state. Empty for an unknown group. */
  initializedTopics(groupId: string): readonly NamedSharedTopic[] {
    return this.#groups.get(groupId)?.partitions.initializedTopics ?? [];
  }

  /** Share groups commit no offsets. A fetch finds only those that a converted group has inherited. */
  validateOffsetAccess(_claim: MemberClaim, { kind }: OffsetAccess): GroupError {
    return kind === 'fetch' ? 'NONE' : 'GROUP_ID_NOT_FOUND';
  }

  replay(record: GroupRecord): boolean {
    if (!isShareGroupRecord(record)) return false;
    const { groupId } = record;
    const group = this.#groups.get(groupId) ?? new ShareGroup(groupId);
    const { recordCount, bytes } = group;
    group.apply(record);
    this.#entries += group.recordCount - recordCount;
    this.#bytes += group.bytes - bytes - (this.#reserved.get(groupId) ?? 0);
    this.#reserved.delete(groupId);
    if (group.recordCount === 0) this.#groups.delete(groupId);
    else this.#groups.set(groupId, group);
    return true;
  }

  *snapshot(): Generator<GroupRecord> {
    for (const group of this.#groups.values()) yield* group.records();
  }

  /** Restored members get a new session, except those known to be dead, which expire with the first tick. */
  loaded({ monotonicMs }: Now): void {
    for (const [groupId, group] of this.#groups) {
      const timers = new MemberTimers();
      for (const [memberId, { clientHost }] of group.members()) {
        if (this.host.isDead({ memberId, clientHost })) timers.markDead(memberId, monotonicMs);
        else timers.set(memberId, 'session', monotonicMs + this.#sessionTimeoutMs(groupId));
      }
      this.#schedule(groupId, timers);
    }
  }

  waited(groupId: string, { monotonicMs }: Now): void {
    for (const memberId of this.#groups.get(groupId)?.members().keys() ?? []) {
      this.#timers.get(groupId)?.extend(memberId, 'session', monotonicMs + this.#sessionTimeoutMs(groupId));
    }
  }

  decide(context: DecisionContext, input: GroupInput): boolean {
    if (input.kind === 'share-heartbeat') {
      context.respond(
        input.reply,
        orError(() => this.#heartbeat(context, input.request)),
      );
      return true;
    }
    const { groupId } = input.request;
    if (input.kind === 'share-state') {
      context.respond(
        input.reply,
        orError(() => this.#stateStep(context, groupId, input.request.step)),
      );
      return true;
    }
    const group = this.#groups.get(groupId);
    return group !== undefined && this.#decideOther(context, group, input);
  }

  /** Handles the inputs that all types of groups get. */
  #decideOther(context: DecisionContext, group: ShareGroup, input: GroupInput): boolean {
    switch (input.kind) {
      case 'tick': {
        const timers = this.#timers.get(group.groupId) ?? new MemberTimers();
        for (const record of removeShareMembers(group, timers.takeExpired(context.now.monotonicMs))) {
          context.record(record);
        }
        this.#schedule(group.groupId, timers);
        return true;
      }
      case 'expire':
        return true; // As in Kafka, a share group stays until it is deleted.
      case 'join':
        context.respond(input.reply, joinError('INCONSISTENT_GROUP_PROTOCOL', input.request.memberId));
        return true;
      case 'delete-offsets':
        context.respond(input.reply, { error: 'GROUP_ID_NOT_FOUND', partitions: [] });
        return true;
      case 'delete-group':
        context.respond(input.reply, deleteGroup(context, group));
        return true;
      default:
        return false;
    }
  }

  #heartbeat(context: DecisionContext, request: ShareHeartbeatRequest): ShareHeartbeatResponse {
    validateShareHeartbeat(request);
    const { groupId, memberId, memberEpoch } = request;
    const { environment, config } = this.host;
    const group = memberEpoch === JOIN_EPOCH ? this.#findOrCreate(groupId) : this.#find(groupId);
    const timers = this.#timers.get(groupId) ?? new MemberTimers();
    const isMember = group.member(memberId) !== undefined;
    if (memberEpoch === LEAVE_EPOCH) {
      if (!isMember) throw unknownMember(memberId);
      for (const record of removeShareMembers(group, [memberId])) context.record(record);
      timers.remove(memberId);
      this.#schedule(groupId, timers);
      return { memberEpoch, heartbeatIntervalMs: 0, assignment: null, needsState: false };
    }
    const sizeMax = config.shareGroupSizeMax ?? DEFAULT_SIZE_MAX;
    if (!isMember && memberEpoch === JOIN_EPOCH && group.size >= sizeMax) {
      throw new ApiError('GROUP_MAX_SIZE_REACHED', `The share group has reached group.share.max.size (${sizeMax})`);
    }
    const decision = decideShareHeartbeat(group, request, environment.topics());
    // A member that only follows the assignment is never rejected for memory.
    const isOptional = decision.records.some(({ kind }) => kind === 'share-member');
    const response = this.#record(context, group, decision, isOptional);
    timers.set(memberId, 'session', context.now.monotonicMs + this.#sessionTimeoutMs(groupId));
    this.#schedule(groupId, timers);
    const intervalMs = Number(environment.groupConfig(groupId, 'share.heartbeat.interval.ms'));
    return { ...response, heartbeatIntervalMs: intervalMs };
  }

  #stateStep(context: DecisionContext, groupId: string, step: ShareStateStep | ConversionStep): ShareStatePlan {
    const group = step.kind === 'begin-reset' ? this.#findOrCreate(groupId) : this.#find(groupId);
    if (step.kind === 'convert-to-classic') {
      requireEmpty(group);
      const { initializingTopics, initializedTopics } = group.partitions;
      convertToClassic(context, group, step);
      this.#schedule(groupId, new MemberTimers());
      return { stateEpoch: 0, topics: [...initializingTopics, ...initializedTopics] };
    }
    const decision = decideStateStep(group, step, this.host.environment.topics());
    const plan = this.#record(
      context,
      group,
      decision,
      step.kind === 'begin-reset' || step.kind === 'begin-initialize',
    );
    return withInheritedOffsets(context, this.host, groupId, step, plan);
  }

  #record<Response>(
    context: DecisionContext,
    group: ShareGroup,
    { records, response }: ShareDecision<Response>,
    isOptional: boolean,
  ): Response {
    const { groupId } = group;
    const growthBytes = records.reduce((sum, record) => sum + group.growthOf(record), 0);
    if (growthBytes > 0) {
      if (isOptional && !this.host.environment.admits(groupId, growthBytes, !this.has(groupId))) {
        throw new ApiError('POLICY_VIOLATION', 'The memory for groups is used up');
      }
      this.#reserved.set(groupId, growthBytes);
      this.#bytes += growthBytes;
    }
    for (const record of records) context.record(record);
    return response;
  }

  #find(groupId: string): ShareGroup {
    const group = this.#groups.get(groupId);
    if (group !== undefined) return group;
    const reason = this.host.typeOf(groupId) === undefined ? 'not found' : 'is not a share group';
    throw new ApiError('GROUP_ID_NOT_FOUND', `Group ${printable(groupId)} ${reason}.`);
  }

  #findOrCreate(groupId: string): ShareGroup {
    if (this.host.typeOf(groupId) !== undefined) return this.#find(groupId);
    if (this.host.isFull(groupId)) throw new ApiError('POLICY_VIOLATION', 'The coordinator has too many groups');
    return new ShareGroup(groupId);
  }

  #sessionTimeoutMs(groupId: string): number {
    return Number(this.host.environment.groupConfig(groupId, 'share.session.timeout.ms'));
  }

  #schedule(groupId: string, timers: MemberTimers): void {
    const { wakeMs } = timers;
    if (wakeMs === undefined) this.#timers.delete(groupId);
    else this.#timers.set(groupId, timers);
    this.host.schedule(groupId, wakeMs);
  }
}

const DEFAULT_SIZE_MAX = 200;

/** The caller deletes the share state first. If some remains, a member came and went meanwhile, and a retry helps. */
function deleteGroup(context: DecisionContext, group: ShareGroup): GroupError {
  if (group.size > 0) return 'NON_EMPTY_GROUP';
  const { initializingTopics, initializedTopics, deletingTopics } = group.partitions;
  if (initializingTopics.length + initializedTopics.length + deletingTopics.length > 0) {
    return 'COORDINATOR_NOT_AVAILABLE';
  }
  removeGroup(context, group.groupId);
  for (const record of group.records()) context.record({ ...record, value: null } satisfies ShareGroupRecord);
  return 'NONE';
}

function orError<Result>(decide: () => Result): Result | ApiError {
  try {
    return decide();
  } catch (reason) {
    if (reason instanceof ApiError) return reason;
    throw reason;
  }
}
