import { ConsumerGroup } from './consumer-group.js';
import type { ConsumerRecord, CurrentAssignment, MemberMetadata } from './consumer-records.js';
import type { Partitions } from './partitions.js';

/**
 * The records of one decision, and the group as it will be after them. The stored group is copied at the first write,
 * so a decision that fails leaves no trace, and a heartbeat that changes nothing copies nothing.
 */
export class GroupDraft {
  readonly #records: ConsumerRecord[] = [];
  #group: ConsumerGroup;
  #nextEpoch: Extract<ConsumerRecord, { kind: 'consumer-epoch' }> | undefined;

  constructor(readonly stored: ConsumerGroup) {
    this.#group = stored;
  }

  get group(): ConsumerGroup {
    return this.#group;
  }

  /**
   * If a crash keeps only the first of these, the group recovers. A new epoch of an existing group comes first, so that
   * the target assignment is computed again. The first epoch comes last, so that the group exists entirely or not at all.
   */
  get records(): readonly ConsumerRecord[] {
    if (this.#nextEpoch === undefined) return this.#records;
    return this.stored.exists ? [this.#nextEpoch, ...this.#records] : [...this.#records, this.#nextEpoch];
  }

  write(record: ConsumerRecord): void {
    this.#apply(record);
    this.#records.push(record);
  }

  setEpoch(epoch: number, metadataHash: bigint): void {
    this.#nextEpoch = { kind: 'consumer-epoch', groupId: this.stored.groupId, key: '', value: { epoch, metadataHash } };
    this.#apply(this.#nextEpoch);
  }

  setTargetEpoch(epoch: number, sinceMs: number): void {
    this.write({ kind: 'consumer-target-epoch', groupId: this.stored.groupId, key: '', value: { epoch, sinceMs } });
  }

  setMember(memberId: string, value: MemberMetadata | null): void {
    const { regex = '' } = this.#group.member(memberId) ?? {};
    const { groupId } = this.stored;
    this.write({ kind: 'consumer-member', groupId, key: memberId, value });
    if (this.#group.matchesOf(regex) === undefined || this.#group.someMember((other) => other.regex === regex)) return;
    this.write({ kind: 'consumer-regex', groupId, key: regex, value: null });
  }

  setTarget(memberId: string, value: Partitions | null): void {
    this.write({ kind: 'consumer-target', groupId: this.stored.groupId, key: memberId, value });
  }

  setAssignment(memberId: string, value: CurrentAssignment | null): void {
    this.write({ kind: 'consumer-assignment', groupId: this.stored.groupId, key: memberId, value });
  }

  /** Releases the member's partitions. The caller starts a new epoch. */
  removeMember(memberId: string): void {
    this.setAssignment(memberId, null);
    this.setTarget(memberId, null);
    this.setMember(memberId, null);
  }

  /** Gives a static member's place and partitions to its successor. */
  replaceMember(oldId: string, newId: string): void {
    const group = this.#group;
    const [member, target, assignment] = [group.member(oldId)!, group.targetOf(oldId), group.assignmentOf(oldId)];
    const matches = group.matchesOf(member.regex);
    this.removeMember(oldId);
    this.setMember(newId, member);
    if (matches !== undefined && this.#group.matchesOf(member.regex) === undefined) {
      this.write({ kind: 'consumer-regex', groupId: group.groupId, key: member.regex, value: matches });
    }
    this.setTarget(newId, target);
    this.setAssignment(newId, { ...assignment, epoch: 0, previousEpoch: 0 });
  }

  #apply(record: ConsumerRecord): void {
    if (this.#group === this.stored) this.#group = new ConsumerGroup(this.stored.groupId, this.stored);
    this.#group.apply(record);
  }
}
