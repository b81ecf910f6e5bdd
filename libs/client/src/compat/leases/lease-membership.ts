import type { Timer } from '@trunkline/kernel';
import { ShareGroupHeartbeat } from '@trunkline/protocol';
import type { Cluster } from '../../cluster/cluster.js';
import { KafkaError } from '../../error.js';
import { type HeartbeatRequest, ShareMembership } from '../../share/share-membership.js';

const BACKOFF = { retryBackoffMs: 50, retryBackoffMaxMs: 1_000 } as const;
/** An error that is not retriable, such as a missing permission, may still be fixed by an operator. */
const REJOIN_MS = 2_000;

/**
 * Keeps a lease consumer in its share group. Membership creates the group's state, shows the member to operators and
 * keeps the offsets from being reset. Leases do not depend on it, and the assignment is ignored.
 */
export class LeaseMembership {
  hasJoined = false;
  failure: { readonly error: KafkaError; readonly sinceMs: number } | undefined;
  readonly #machine: ShareMembership;
  #timer: Timer | undefined;
  #isLeaving = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly member: {
      readonly groupId: string;
      readonly memberId: string;
      readonly topics: readonly string[];
      readonly leaseMs: number;
    },
    private readonly onChange: () => void,
  ) {
    this.#machine = new ShareMembership({ ...member, ...BACKOFF, rackId: undefined });
  }

  get isMember(): boolean {
    return this.#machine.isMember;
  }

  /** The group's latest error, if a retry cannot fix it. A member that the group has removed joins again. */
  get rejection(): KafkaError | undefined {
    const error = this.failure?.error;
    return error?.retriable === false && !error.is('UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH') ? error : undefined;
  }

  /** Joins, or sends the next heartbeat now. */
  heartbeat(): void {
    if (this.#isLeaving) return;
    this.#machine.subscribe(this.member.topics, this.#nowMs());
    this.#pump();
  }

  leave(): void {
    this.#isLeaving = true;
    this.#machine.leave(this.#nowMs());
    this.#pump();
  }

  #pump(): void {
    const request = this.#machine.next(this.#nowMs());
    if (request !== undefined) void this.#send(request);
    this.#timer?.cancel();
    const { wakeAtMs, error } = this.#machine;
    if (wakeAtMs < Infinity)
      this.#timer = this.cluster.after(Math.max(0, wakeAtMs - this.#nowMs()), () => this.#pump());
    else if (error !== undefined && !error.is('CLOSED') && !this.#isLeaving) {
      this.#timer = this.cluster.after(REJOIN_MS, () => this.heartbeat());
    }
  }

  async #send(request: HeartbeatRequest): Promise<void> {
    const { groupId, leaseMs } = this.member;
    const about = `share group ${groupId}`;
    let error: KafkaError | undefined;
    try {
      const { body } = await this.cluster.request(
        { kind: 'coordinator', type: 'group', key: groupId },
        ShareGroupHeartbeat,
        { ...request, trunklineSessionTimeoutMs: leaseMs },
      );
      error = KafkaError.ofCode(body.errorCode, about, body.errorMessage);
      this.#machine.onResponse(body, this.#nowMs());
    } catch (reason) {
      error = KafkaError.from(reason, 'DISCONNECTED', about);
      this.#machine.failed(error, this.#nowMs());
    }
    if (error?.retriable === true) this.cluster.forgetCoordinator('group', groupId);
    this.hasJoined ||= error === undefined;
    this.failure = error && { error, sinceMs: this.failure?.sinceMs ?? this.#nowMs() };
    this.#pump();
    this.onChange();
  }

  #nowMs(): number {
    return this.cluster.ports.clock.monotonicMs();
  }
}
