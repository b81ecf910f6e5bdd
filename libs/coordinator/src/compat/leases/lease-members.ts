import { ApiError } from '@trunkline/kernel';
import type { LeaseHolder } from './journal-entries.js';

/** A member's request to take records from a partition over one connection. */
export interface LeaseAttachment extends LeaseHolder {
  readonly connectionId: number;
  readonly disconnectGraceMs: number;
}

/** A member of one partition. Its leases share one deadline, unless its connection has closed. */
export interface LeaseMember {
  attachment: LeaseAttachment;
  /** Monotonic. */
  deadlineMs: number;
  /** When the grace period of its closed connection ends, on the monotonic clock; Infinity if none is running. */
  graceEndMs: number;
  heldCount: number;
}

/** The connection of a member that is known only from the stored state, or whose connection has closed. */
const NO_CONNECTION = -1;
const MEMBERS_MAX = 10_000;

/** The members of one partition, and their deadlines. */
export class LeaseMembers {
  readonly #members = new Map<string, LeaseMember>();
  /** No deadline or grace period ends before this time. */
  nextExpiryMs = Infinity;

  get size(): number {
    return this.#members.size;
  }

  /** Adds a stored holder. It may have renewed just before the load, so it gets a full lease time to come back. */
  restore(holder: LeaseHolder, deadlineMs: number): LeaseMember {
    const attachment = { ...holder, connectionId: NO_CONNECTION, disconnectGraceMs: 0 };
    const member = { attachment, deadlineMs, graceEndMs: Infinity, heldCount: 0 };
    this.#members.set(holder.memberId, member);
    this.#setDeadline(member, deadlineMs);
    return member;
  }

  /** Throws ApiError FENCED_MEMBER_EPOCH if a later attachment has overtaken this one, or GROUP_MAX_SIZE_REACHED. */
  attach(attachment: LeaseAttachment, nowMs: number): LeaseMember {
    const known = this.#members.get(attachment.memberId);
    if (known !== undefined && attachment.attachEpoch <= known.attachment.attachEpoch) throw fenced();
    if (known === undefined && this.size >= MEMBERS_MAX) {
      throw new ApiError('GROUP_MAX_SIZE_REACHED', `a partition can have at most ${MEMBERS_MAX} members`);
    }
    const member = known ?? { attachment, deadlineMs: 0, graceEndMs: Infinity, heldCount: 0 };
    member.attachment = attachment;
    member.graceEndMs = Infinity;
    this.#members.set(attachment.memberId, member);
    this.#setDeadline(member, nowMs + attachment.leaseMs);
    return member;
  }

  /** Extends the leases of an attached member. Throws ApiError FENCED_MEMBER_EPOCH if it must attach again. */
  renew(memberId: string, attachEpoch: number, connectionId: number, nowMs: number): LeaseMember {
    const member = this.#members.get(memberId);
    if (member?.attachment.attachEpoch !== attachEpoch || member.attachment.connectionId !== connectionId) {
      throw fenced();
    }
    this.#setDeadline(member, nowMs + member.attachment.leaseMs);
    return member;
  }

  /** Whether the member is still attached in this way. */
  isAttached(member: LeaseMember, attachment: LeaseAttachment): boolean {
    return member.attachment === attachment && this.#members.get(attachment.memberId) === member;
  }

  disconnected(connectionId: number, nowMs: number): void {
    for (const member of this.#members.values()) {
      const { attachment } = member;
      if (attachment.connectionId !== connectionId) continue;
      member.attachment = { ...attachment, connectionId: NO_CONNECTION };
      member.graceEndMs = nowMs + attachment.disconnectGraceMs;
      this.nextExpiryMs = Math.min(this.nextExpiryMs, member.graceEndMs);
    }
  }

  remove({ attachment }: LeaseMember): void {
    this.#members.delete(attachment.memberId);
  }

  /** Returns the members whose deadline has passed, and once each those whose grace period has ended. */
  takeOverdue(nowMs: number): readonly LeaseMember[] {
    if (nowMs < this.nextExpiryMs) return [];
    const overdue: LeaseMember[] = [];
    this.nextExpiryMs = Infinity;
    for (const member of this.#members.values()) {
      if (Math.min(member.deadlineMs, member.graceEndMs) <= nowMs) {
        overdue.push(member);
        member.graceEndMs = Infinity;
      }
      if (member.deadlineMs <= nowMs) continue;
      this.nextExpiryMs = Math.min(this.nextExpiryMs, member.deadlineMs, member.graceEndMs);
    }
    return overdue;
  }

  #setDeadline(member: LeaseMember, deadlineMs: number): void {
    member.deadlineMs = deadlineMs;
    this.nextExpiryMs = Math.min(this.nextExpiryMs, deadlineMs);
  }
}

function fenced(): ApiError {
  return new ApiError('FENCED_MEMBER_EPOCH', 'the member is no longer attached to the partition');
}
