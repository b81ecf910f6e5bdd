import { ExponentialBackoff } from '@trunkline/kernel';
import { retryPolicy } from '../backoff.js';
import { KafkaError } from '../error.js';
import type { TopicPartition } from '../topic-partition.js';
import type { MemberIdentity, MemberState, Membership, MembershipEffect, MembershipInput } from './membership.js';
import { Ownership } from './ownership.js';

/** The settings that both protocols need. */
export interface MembershipOptions {
  readonly groupId: string;
  readonly instanceId: string | undefined;
  readonly sessionTimeoutMs: number;
  readonly retryBackoffMs: number;
  readonly retryBackoffMaxMs: number;
}

/** The pure base of both protocols' state machines: ownership, one request at a time, and session expiry. */
export abstract class MembershipMachine<Request, Response> implements Membership<Request, Response> {
  /** While there is a `lastError`: when the uninterrupted errors began. */
  failingSinceMs = 0;
  protected readonly ownership = new Ownership();
  protected readonly backoff: ExponentialBackoff;
  protected effects: MembershipEffect<Request>[] = [];
  protected currentError: KafkaError | undefined;
  protected hasRequestInFlight = false;
  protected lastContactMs = 0;
  protected heartbeatAtMs = Infinity;
  /** When the latest request was issued. */
  protected requestedMs = 0;
  #nowMs = 0;
  #requestId = 0;

  constructor(private readonly membershipOptions: MembershipOptions) {
    this.backoff = new ExponentialBackoff(retryPolicy(membershipOptions));
  }

  abstract get state(): MemberState;
  abstract get identity(): MemberIdentity;
  abstract get wakeAtMs(): number;

  get held(): readonly TopicPartition[] {
    return this.ownership.held;
  }

  get isJoining(): boolean {
    return false;
  }

  get lastError(): KafkaError | undefined {
    return this.currentError;
  }

  /** Whether the latest assignment includes a partition. */
  isTarget(partition: TopicPartition): boolean {
    return this.ownership.isTarget(partition);
  }

  step(input: MembershipInput<Response>): readonly MembershipEffect<Request>[] {
    this.effects = [];
    this.#nowMs = input.nowMs;
    if (this.currentError === undefined) this.failingSinceMs = input.nowMs;
    if (this.state !== 'closed' && this.state !== 'failed') this.handle(input);
    return this.effects;
  }

  protected abstract handle(input: MembershipInput<Response>): void;
  protected abstract lose(): void;

  /** Returns whether this ID is the request in flight, and if so marks that request as finished. */
  protected isCurrent(id: number): boolean {
    if (!this.hasRequestInFlight || id !== this.#requestId) return false;
    this.hasRequestInFlight = false;
    return true;
  }

  protected request(request: Request): void {
    this.#requestId += 1;
    this.requestedMs = this.#nowMs;
    this.hasRequestInFlight = true;
    this.effects.push({ kind: 'request', id: this.#requestId, request });
  }

  protected revoke(partitions: readonly TopicPartition[]): void {
    if (partitions.length === 0) return;
    this.effects.push({ kind: 'revoke', revocation: this.ownership.revocation, partitions });
  }

  /** Drops all partitions and notifies the owner. */
  protected loseHeld(): void {
    const lost = this.ownership.lose();
    if (lost.length > 0) this.effects.push({ kind: 'lost', partitions: lost });
  }

  /** Handles a session that expired without a response from the coordinator, which is then looked up again. */
  protected expireSession(nowMs: number): void {
    const silentMs = nowMs - this.lastContactMs;
    this.currentError = new KafkaError('TIMED_OUT', `no response from the coordinator for ${silentMs} ms`, {
      about: `group ${this.membershipOptions.groupId}`,
      ...(this.currentError !== undefined && { cause: this.currentError }),
    });
    this.lose();
    this.effects.push({ kind: 'forgetCoordinator' });
  }

  /** When the session expires and the partitions may be reassigned. Infinity if the member owns none. */
  protected get sessionExpiresAtMs(): number {
    return this.ownership.isEmpty ? Infinity : this.lastContactMs + this.sessionMs;
  }

  protected get sessionMs(): number {
    return this.membershipOptions.sessionTimeoutMs;
  }
}
