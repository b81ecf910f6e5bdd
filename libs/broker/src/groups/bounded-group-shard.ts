import { EMPTY_BYTES } from '@trunkline/kernel';
import {
  type CommitRequest,
  type GroupConfig,
  type GroupEnvironment,
  type GroupInput,
  type GroupRecord,
  GroupShard,
  type JoinAnswer,
  type JoinRequest,
  type MemberOrigin,
  type Now,
  type ShardMarker,
  type Step,
  type SyncRequest,
} from '@trunkline/broker-coordinator';
import {
  type GroupMemory,
  NEW_GROUP_SHARE,
  groupBytes,
  groupRecordBytes,
  joiningMemberBytes,
  offsetBytes,
  pendingOffsetsBytes,
  storedMemberBytes,
} from './group-memory.js';

/** Pending offsets that will replace committed ones may exceed the limit by this share. */
const PENDING_RESERVE_SHARE = 0.25;
/** Commit metadata up to this length can always replace an existing offset's, so that consumers keep their position. */
const SMALL_METADATA_LENGTH = 128;
/** Clients offer one protocol for each assignor. Comparing the members' lists takes quadratic time. */
const PROTOCOLS_MAX = 64;

const REJECTED = 'POLICY_VIOLATION';
const NO_PROTOCOL = { error: REJECTED, protocolType: null, protocol: null } as const;

/** What is counted for one group. */
interface GroupCharge {
  recordBytes: number;
  storedMemberBytes: number;
  /** By member id. An id that was handed out and not used yet has the time at which it expires. */
  readonly members: Map<string, { readonly bytes: number; readonly pendingUntilMs?: number }>;
}

/**
 * A group shard that counts its state in a budget shared by all shards, and rejects requests that would grow the state
 * past the limit with POLICY_VIOLATION. Records are always replayed, so stored groups load whatever their size.
 */
export class BoundedGroupShard extends GroupShard {
  readonly #charges = new Map<string, GroupCharge>();
  readonly #onRejected: (groupId: string) => void;
  #memory: GroupMemory;
  #storedBytes = 0;
  #memberBytes = 0;
  /** The part of `#storedBytes` that is pending offsets. */
  #pendingBytes = 0;
  /** The part of `#memberBytes` that is groups of other types. They check the limit themselves. */
  #typedBytes = 0;

  constructor(
    config: GroupConfig,
    isDead: (member: MemberOrigin) => boolean,
    memory: GroupMemory,
    onRejected: (groupId: string) => void,
    environment?: GroupEnvironment,
  ) {
    super(config, isDead, environment);
    this.#memory = memory;
    this.#onRejected = onRejected;
  }

  /** Returns this shard's share of the budget. Call it when the shard is discarded. */
  release(): void {
    this.#count(-this.#storedBytes, -this.#memberBytes);
    this.#memory = { ...this.#memory }; // A load that is still running no longer counts.
  }

  override replay(record: GroupRecord): void {
    const { groupId } = record;
    if (record.kind === 'group') {
      const charge = this.#chargeOf(groupId);
      const recordBytes = groupRecordBytes(record);
      const memberBytes = record.value?.members.reduce((sum, member) => sum + storedMemberBytes(member), 0) ?? 0;
      this.#count(recordBytes - charge.recordBytes, memberBytes - charge.storedMemberBytes);
      charge.recordBytes = recordBytes;
      charge.storedMemberBytes = memberBytes;
      if (record.value === null) this.#releaseMembers(charge);
      this.#dropIfEmpty(groupId, charge);
      return super.replay(record);
    }
    if (record.kind !== 'offset') {
      super.replay(record);
      return this.#recountTyped();
    }
    const before = this.offset(groupId, record.topic, record.partition);
    const topicsBefore = this.offsets(groupId).size;
    super.replay(record);
    const topics = this.offsets(groupId).size - topicsBefore; // Each topic of a group has a map of its own.
    const after = this.offset(groupId, record.topic, record.partition);
    this.#count(offsetBytes(groupId, after) - offsetBytes(groupId, before) + topics * groupBytes(groupId), 0);
    this.#recountPending();
  }

  override replayMarker(marker: ShardMarker): void {
    super.replayMarker(marker);
    this.#recountPending();
  }

  override decide(input: GroupInput, now: Now): Step<GroupRecord> {
    const step = this.#decide(input, now);
    this.#recountTyped();
    return step;
  }

  #decide(input: GroupInput, now: Now): Step<GroupRecord> {
    const { groupId } = input.request;
    if (input.kind === 'heartbeat') return super.decide(input, now);
    if (input.kind === 'commit') {
      if (this.#admitsCommit(input.request)) return super.decide(input, now);
      return this.#reject(groupId, () => input.reply({ error: REJECTED, offsets: [] }));
    }
    if (input.kind === 'sync' && !this.#admitsSync(input.request)) {
      return this.#reject(groupId, () => input.reply({ ...NO_PROTOCOL, assignment: EMPTY_BYTES }));
    }
    if (input.kind === 'join') return this.#join(input, now);
    const step = super.decide(input, now);
    if (input.kind !== 'sync') this.#recountMembers(groupId, now);
    return step;
  }

  #join(input: Extract<GroupInput, { kind: 'join' }>, now: Now): Step<GroupRecord> {
    const { request } = input;
    const { groupId, memberId } = request;
    const bytes = joiningMemberBytes(request);
    const isMixed = this.consumerGroups.hasMembers(groupId);
    if (isMixed && request.protocols.length <= PROTOCOLS_MAX) return super.decide(input, now);
    if (!this.#admitsJoin(request, bytes)) {
      const response = { ...NO_PROTOCOL, generation: -1, leader: '', skipAssignment: false, memberId, members: [] };
      return this.#reject(groupId, () => input.reply(response));
    }
    const reply = (response: JoinAnswer): void => {
      if (response.error === 'MEMBER_ID_REQUIRED') {
        this.#setMember(groupId, response.memberId, bytes, now.monotonicMs + request.sessionTimeoutMs);
      }
      input.reply(response);
    };
    const step = super.decide({ ...input, reply }, now);
    const joined = this.#recountMembers(groupId, now).find((id) => id === memberId || id.endsWith(request.freshId));
    if (joined !== undefined) {
      // A rejected join leaves the member's earlier protocols in place, so its charge never shrinks.
      this.#setMember(groupId, joined, Math.max(bytes, this.#charges.get(groupId)?.members.get(joined)?.bytes ?? 0));
    }
    return step;
  }

  #admitsJoin({ groupId, memberId, protocols }: JoinRequest, bytes: number): boolean {
    if (protocols.length > PROTOCOLS_MAX) return false;
    const { bytesMax, memberBytes, storedBytes } = this.#memory;
    const growth = bytes - (this.#charges.get(groupId)?.members.get(memberId)?.bytes ?? 0);
    if (this.#exists(groupId)) return growth <= 0 || memberBytes + growth <= bytesMax;
    return Math.max(memberBytes + growth, storedBytes) <= bytesMax * NEW_GROUP_SHARE;
  }

  #admitsSync({ groupId, assignments }: SyncRequest): boolean {
    const assignedBytes = assignments.reduce((sum, { assignment }) => sum + assignment.byteLength, 0);
    const growth = assignedBytes - (this.#charges.get(groupId)?.storedMemberBytes ?? 0);
    return assignedBytes === 0 || growth <= 0 || this.#memory.memberBytes + growth <= this.#memory.bytesMax;
  }

  #admitsCommit({ groupId, offsets, transaction }: CommitRequest): boolean {
    let growth = 0;
    for (const committed of offsets) {
      const before = this.offset(groupId, committed.topic, committed.partition);
      const isSmallUpdate = before !== undefined && committed.metadata.length <= SMALL_METADATA_LENGTH;
      if (transaction === undefined) {
        if (!isSmallUpdate) growth += Math.max(0, offsetBytes(groupId, committed) - offsetBytes(groupId, before));
      } else if (!isSmallUpdate || !this.#hasReserveFor(groupId, committed)) {
        const textLength = groupId.length + committed.topic.length + committed.metadata.length;
        growth += pendingOffsetsBytes({ size: 1, textLength });
      }
    }
    if (growth === 0) return true;
    const { bytesMax, storedBytes } = this.#memory;
    return storedBytes + growth <= (this.#exists(groupId) ? bytesMax : bytesMax * NEW_GROUP_SHARE);
  }

  /** Transactional consumers keep their position at the limit too: their offsets may exceed it by a reserve. */
  #hasReserveFor(groupId: string, { topic, partition }: CommitRequest['offsets'][number]): boolean {
    const { bytesMax, storedBytes } = this.#memory;
    return storedBytes <= bytesMax * (1 + PENDING_RESERVE_SHARE) && !this.pendingOffsets.has(groupId, topic, partition);
  }

  /** A group's record is deleted when it has no members, or when they have moved to a consumer group. */
  #releaseMembers({ members }: GroupCharge): void {
    for (const { bytes } of members.values()) this.#count(0, -bytes);
    members.clear();
  }

  #recountTyped(): void {
    const bytes = this.typedGroupBytes;
    this.#count(0, bytes - this.#typedBytes);
    this.#typedBytes = bytes;
  }

  #recountPending(): void {
    const bytes = pendingOffsetsBytes(this.pendingOffsets);
    this.#count(bytes - this.#pendingBytes, 0);
    this.#pendingBytes = bytes;
  }

  #exists(groupId: string): boolean {
    return this.#charges.has(groupId) || this.offsets(groupId).size > 0 || this.consumerGroups.has(groupId);
  }

  #reject(groupId: string, reply: () => void): Step<GroupRecord> {
    this.#onRejected(groupId);
    return { records: [], replies: [reply] };
  }

  /** Stops counting members that have left and ids that have expired. Returns the ids of the current members. */
  #recountMembers(groupId: string, now: Now): readonly string[] {
    const group = this.describe(groupId, now);
    const ids = group?.members.map(({ memberId }) => memberId) ?? [];
    const charge = this.#charges.get(groupId);
    if (charge === undefined) return ids;
    const current = new Set(ids);
    for (const [memberId, { bytes, pendingUntilMs = -Infinity }] of charge.members) {
      if (current.has(memberId) || (group !== undefined && pendingUntilMs > now.monotonicMs)) continue;
      charge.members.delete(memberId);
      this.#count(0, -bytes);
    }
    this.#dropIfEmpty(groupId, charge);
    return ids;
  }

  #setMember(groupId: string, memberId: string, bytes: number, pendingUntilMs?: number): void {
    const { members } = this.#chargeOf(groupId);
    this.#count(0, bytes - (members.get(memberId)?.bytes ?? 0));
    members.set(memberId, pendingUntilMs === undefined ? { bytes } : { bytes, pendingUntilMs });
  }

  #chargeOf(groupId: string): GroupCharge {
    return this.#charges.getOrInsertComputed(groupId, () => ({
      recordBytes: 0,
      storedMemberBytes: 0,
      members: new Map(),
    }));
  }

  #dropIfEmpty(groupId: string, { recordBytes, members }: GroupCharge): void {
    if (recordBytes === 0 && members.size === 0) this.#charges.delete(groupId);
  }

  #count(storedBytes: number, memberBytes: number): void {
    this.#storedBytes += storedBytes;
    this.#memberBytes += memberBytes;
    this.#memory.storedBytes += storedBytes;
    this.#memory.memberBytes += memberBytes;
  }
}
