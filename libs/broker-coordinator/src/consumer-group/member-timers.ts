/**
 * - `session`: the member must send a heartbeat.
 * - `revoke`: it must acknowledge that it has revoked partitions.
 * - `join`, `sync`: a classic member must send JoinGroup or SyncGroup.
 */
export type TimerKind = 'session' | 'revoke' | 'join' | 'sync';

const ISSUED_IDS_MAX = 16;

/** The deadlines of a group's members, in monotonic time. A member is removed when any of its deadlines passes. */
export class MemberTimers {
  readonly #deadlines = new Map<string, Map<TimerKind, number>>();
  /** Members that are known to have exited. Nothing extends their deadlines. */
  readonly #dead = new Set<string>();
  readonly #issuedIds: string[] = [];
  #wakeMs = Infinity;

  /** No deadline is earlier than this. It may be too early, so that extending a session costs no search. */
  get wakeMs(): number | undefined {
    return this.#deadlines.size === 0 ? undefined : this.#wakeMs;
  }

  set(memberId: string, kind: TimerKind, atMs: number): void {
    this.#deadlines.getOrInsert(memberId, new Map()).set(kind, atMs);
    this.#wakeMs = Math.min(this.#wakeMs, atMs);
  }

  has(memberId: string, kind: TimerKind): boolean {
    return this.#deadlines.get(memberId)?.has(kind) === true;
  }

  cancel(memberId: string, kind: TimerKind): void {
    this.#deadlines.get(memberId)?.delete(kind);
  }

  /** Remembers an id that a classic member got with MEMBER_ID_REQUIRED. Only the latest few are kept. */
  noteIssued(memberId: string): void {
    if (this.#issuedIds.push(memberId) > ISSUED_IDS_MAX) this.#issuedIds.shift();
  }

  /** Whether the id was issued and has not been used yet. */
  takeIssued(memberId: string): boolean {
    const at = this.#issuedIds.indexOf(memberId);
    return at !== -1 && this.#issuedIds.splice(at, 1).length > 0;
  }

  markDead(memberId: string, nowMs: number): void {
    this.set(memberId, 'session', nowMs);
    this.#dead.add(memberId);
  }

  remove(memberId: string): void {
    this.#deadlines.delete(memberId);
    this.#dead.delete(memberId);
  }

  /** Moves a member's deadline to `atMs` if it has one of this kind that is earlier. */
  extend(memberId: string, kind: TimerKind, atMs: number): void {
    const current = this.#deadlines.get(memberId)?.get(kind);
    if (current !== undefined && current < atMs && !this.#dead.has(memberId)) this.set(memberId, kind, atMs);
  }

  /** Removes and returns the members that have missed a deadline. */
  takeExpired(nowMs: number): readonly string[] {
    const expired: string[] = [];
    this.#wakeMs = Infinity;
    for (const [memberId, deadlines] of this.#deadlines) {
      const firstMs = Math.min(...deadlines.values());
      if (firstMs <= nowMs) expired.push(memberId);
      else this.#wakeMs = Math.min(this.#wakeMs, firstMs);
    }
    for (const memberId of expired) this.remove(memberId);
    return expired;
  }
}
