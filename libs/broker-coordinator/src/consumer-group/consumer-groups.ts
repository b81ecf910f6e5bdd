import { printable } from '@trunkline/kernel';
import type { DecisionContext } from '../group/decision-context.js';
import type { ListedGroup } from '../group/describe.js';
import { decideDeleteOffsets, removeGroup } from '../group/expiry.js';
import type { GroupRecord } from '../group/group-records.js';
import type { GroupType, GroupTypeHost, OffsetAccess } from '../group/group-type.js';
import { validateJoin } from '../group/join.js';
import { joinError } from '../group/rebalance.js';
import type { GroupError, GroupInput, JoinRequest, MemberClaim } from '../group/requests.js';
import { CONSUMER_PROTOCOL_TYPE } from '../group/subscription.js';
import type { Now } from '../state-machine.js';
import { decideClassicHeartbeat, decideClassicJoin, decideClassicLeave, decideClassicSync } from './classic-members.js';
import { ConsumerDecision, consumerConfigOf, recordDeletion, sessionTimeoutMsOf } from './consumer-decision.js';
import { ConsumerGroup } from './consumer-group.js';
import { expireOffsets, validateOffsetAccess } from './consumer-offsets.js';
import { isConsumerRecord } from './consumer-records.js';
import type { ConsumerHeartbeatRequest, ConsumerHeartbeatResponse } from './consumer-requests.js';
import { type DescribedConsumerGroup, describeConsumerGroup } from './describe-consumer-group.js';
import { decideConsumerHeartbeat, decideConsumerLeave } from './heartbeat.js';
import { MemberTimers } from './member-timers.js';
import { removeMembers } from './membership.js';
import { draftUpgrade, retireClassicGroup } from './upgrade.js';
import { validateHeartbeat } from './validate-heartbeat.js';

/**
 * The groups of a shard that use the consumer protocol (KIP-848). All their state is durable, except for deadlines.
 *
 * A migration writes the records of the new type before it deletes those of the old one. If a crash leaves both, the
 * classic group is the valid one, and the rest is deleted with the group's next exclusive input.
 */
export class ConsumerGroups implements GroupType {
  readonly name = 'consumer';
  readonly #groups = new Map<string, ConsumerGroup>();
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
    return this.#find(groupId) !== undefined;
  }

  hasMembers(groupId: string): boolean {
    return (this.#find(groupId)?.size ?? 0) > 0;
  }

  *list(): Generator<ListedGroup> {
    for (const groupId of this.#groups.keys()) {
      const state = this.#find(groupId)?.state;
      if (state === undefined) continue;
      const phase = state === 'Empty' || state === 'Stable' ? state : 'PreparingRebalance';
      yield { groupId, protocolType: CONSUMER_PROTOCOL_TYPE, phase, type: this.name, state };
    }
  }

  /** Returns undefined if there is no such consumer group. */
  describe(groupId: string): DescribedConsumerGroup | undefined {
    const group = this.#find(groupId);
    return group && describeConsumerGroup(group, this.host.environment.topics(), consumerConfigOf(this.host).assignors);
  }

  /** The regular expression that a member subscribes to. Empty if it has none or is unknown. */
  regexOf(groupId: string, memberId: string): string {
    return this.#find(groupId)?.member(memberId)?.regex ?? '';
  }

  validateOffsetAccess(claim: MemberClaim, access: OffsetAccess): GroupError {
    return validateOffsetAccess(this.#find(claim.groupId)!, claim, access);
  }

  replay(record: GroupRecord): boolean {
    if (!isConsumerRecord(record)) return false;
    const { groupId } = record;
    const group = this.#groups.get(groupId) ?? new ConsumerGroup(groupId);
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

  /** Restored members get new deadlines, except those known to be dead, which expire with the first tick. */
  loaded({ monotonicMs }: Now): void {
    for (const [groupId, group] of this.#groups) {
      if (!this.has(groupId)) {
        this.host.schedule(groupId, monotonicMs);
        continue;
      }
      const timers = new MemberTimers();
      for (const [memberId, member] of group.members()) {
        timers.set(memberId, 'session', monotonicMs + sessionTimeoutMsOf(this.host, groupId, member));
        if (member.classic === null && group.assignmentOf(memberId).state === 'unrevoked') {
          timers.set(memberId, 'revoke', monotonicMs + member.rebalanceTimeoutMs);
        }
        // A member with epoch 0 is the remainder of a join or removal that a crash cut short.
        const isPartial = group.assignmentOf(memberId).epoch === 0;
        if (isPartial || this.host.isDead({ memberId, clientHost: member.clientHost }))
          timers.markDead(memberId, monotonicMs);
      }
      this.#schedule(groupId, timers);
    }
  }

  waited(groupId: string, { monotonicMs }: Now): void {
    const timers = this.#timers.get(groupId);
    for (const [memberId, member] of this.#find(groupId)?.members() ?? []) {
      timers?.extend(memberId, 'session', monotonicMs + sessionTimeoutMsOf(this.host, groupId, member));
    }
  }

  decide(context: DecisionContext, input: GroupInput): boolean {
    const { groupId } = input.request;
    if (input.kind !== 'consumer-heartbeat' && !this.#groups.has(groupId)) return false;
    const group = this.#find(groupId);
    const fragments = group === undefined ? this.#groups.get(groupId) : undefined;
    const isExclusive = input.kind === 'consumer-heartbeat' || input.kind === 'tick' || input.kind === 'join';
    if (fragments !== undefined && isExclusive) recordDeletion(context, fragments);
    if (group === undefined && input.kind !== 'consumer-heartbeat') return false;
    const timers = this.#timers.get(groupId) ?? new MemberTimers();
    const decision = new ConsumerDecision(context, this.host, group ?? new ConsumerGroup(groupId), timers);
    const recordsBefore = context.records.length;
    if (!this.#dispatch(decision, input)) return false;
    const written = context.records.slice(recordsBefore);
    if (written.some((record) => record.kind === 'consumer-epoch' && record.value === null)) {
      this.#timers.delete(groupId);
      return true;
    }
    if (written.some(isConsumerRecord)) this.#reserve(groupId, decision.group.bytes - decision.draft.stored.bytes);
    if (group !== undefined || written.length > 0) this.#schedule(groupId, timers);
    return true;
  }

  #dispatch(decision: ConsumerDecision, input: GroupInput): boolean {
    const { context, group } = decision;
    switch (input.kind) {
      case 'consumer-heartbeat':
        context.respond(input.reply, this.#heartbeat(decision, input.request));
        return true;
      case 'join':
        if (group.size > 0) context.respond(input.reply, decideClassicJoin(decision, input.request));
        else {
          const error = yieldToClassic(decision, input.request);
          if (error === 'NONE') return false;
          context.respond(input.reply, joinError(error, input.request.memberId));
        }
        return true;
      case 'sync':
        context.respond(input.reply, decideClassicSync(decision, input.request));
        return true;
      case 'heartbeat':
        context.respond(input.reply, decideClassicHeartbeat(decision, input.request));
        return true;
      case 'leave':
        context.respond(input.reply, decideClassicLeave(decision, input.request));
        return true;
      case 'tick':
        removeMembers(decision, decision.timers.takeExpired(context.now.monotonicMs));
        return true;
      case 'expire':
        expireOffsets(context, group);
        return true;
      case 'delete-offsets': {
        const isSubscribedTo = (topic: string): boolean => group.subscribedTopics.has(topic);
        const view = { phase: 'Stable', protocolType: CONSUMER_PROTOCOL_TYPE, isSubscribedTo } as const;
        decideDeleteOffsets(context, view, input.request, input.reply);
        return true;
      }
      case 'delete-group':
        if (group.size === 0) {
          removeGroup(context, group.groupId);
          recordDeletion(context, group);
        }
        context.respond(input.reply, group.size === 0 ? 'NONE' : 'NON_EMPTY_GROUP');
        return true;
      default:
        return false;
    }
  }

  #heartbeat(decision: ConsumerDecision, request: ConsumerHeartbeatRequest): ConsumerHeartbeatResponse {
    const { groupId, memberEpoch } = request;
    const failure = validateHeartbeat(request, decision.config.assignors);
    if (failure !== undefined) return failure;
    if (decision.group.exists) {
      return memberEpoch < 0 ? decideConsumerLeave(decision, request) : decideConsumerHeartbeat(decision, request);
    }
    const type = this.host.typeOf(groupId);
    if (memberEpoch !== 0 || (type !== undefined && type !== 'classic')) {
      const reason = type === undefined ? 'does not exist' : 'is not a consumer group';
      return { error: 'GROUP_ID_NOT_FOUND', message: `Group ${printable(groupId)} ${reason}` };
    }
    if (this.host.isFull(groupId)) return { error: 'POLICY_VIOLATION', message: 'The coordinator has too many groups' };
    const classic = this.host.classicGroup(groupId, decision.context.now);
    const obstacle = classic === undefined || classic.members.size === 0 ? undefined : draftUpgrade(decision, classic);
    if (obstacle !== undefined) {
      const message = `Classic group ${printable(groupId)} cannot become a consumer group, because ${obstacle}`;
      return { error: 'GROUP_ID_NOT_FOUND', message };
    }
    const response = decideConsumerHeartbeat(decision, request);
    if (response.error === 'NONE' && classic !== undefined) retireClassicGroup(decision, classic);
    return response;
  }

  #find(groupId: string): ConsumerGroup | undefined {
    const group = this.#groups.get(groupId);
    return group?.exists === true && !this.host.stored.get(groupId)?.group ? group : undefined;
  }

  #reserve(groupId: string, growthBytes: number): void {
    if (growthBytes <= 0) return;
    this.#reserved.set(groupId, growthBytes);
    this.#bytes += growthBytes;
  }

  #schedule(groupId: string, timers: MemberTimers): void {
    const { wakeMs } = timers;
    if (wakeMs === undefined) this.#timers.delete(groupId);
    else this.#timers.set(groupId, timers);
    this.host.schedule(groupId, wakeMs);
  }
}

/** An empty consumer group is deleted when a classic member joins it. The classic group inherits its offsets. */
function yieldToClassic({ context, group }: ConsumerDecision, request: JoinRequest): GroupError {
  const error = validateJoin(context, request);
  if (error !== 'NONE') return error;
  if (request.memberId !== '') return 'UNKNOWN_MEMBER_ID';
  if (request.protocolType === '' || request.protocols.length === 0) return 'INCONSISTENT_GROUP_PROTOCOL';
  recordDeletion(context, group);
  return 'NONE';
}
