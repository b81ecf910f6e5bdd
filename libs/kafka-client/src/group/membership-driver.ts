import { asError } from '@trunkline/kernel';
import type { Cluster, ConnectionName } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import { MemberTimers, type TimedMember } from './member-timers.js';
import type { Membership, MembershipEffect, MembershipInput } from './membership.js';
import type { TopicPartition } from '../topic-partition.js';

/** Releases some partitions of a revocation early, so that other members can get them. */
export type ReleasePartitions = (partitions: readonly TopicPartition[]) => void;

/** Receives a membership's changes. Callbacks are invoked one at a time, and never from inside `close`. */
export interface MembershipOwner {
  assigned(partitions: readonly TopicPartition[], isRebalance: boolean): void;
  /** Revokes partitions, and resolves when done or timed out. `release` reports some of them early. Never rejects. */
  revoke(partitions: readonly TopicPartition[], release: ReleasePartitions): Promise<void>;
  lost(partitions: readonly TopicPartition[]): void;
  confirmed?(sentMs: number): void;
  overdue?(): void;
  /** The membership has ended. The error is set unless it was closed deliberately. */
  ended(error: KafkaError | undefined): void;
  /** Called after each step, since state and identity may have changed. */
  stepped(): void;
}

/** Performs a membership state machine's effects: requests, timers and owner callbacks. It makes no decisions. */
export class MembershipDriver<Request, Response> {
  readonly #timers: MemberTimers;
  readonly #timed: TimedMember = {
    wakeAtMs: () => (this.#isOver ? Infinity : this.machine.wakeAtMs),
    wake: () => this.step({ kind: 'wake', nowMs: this.nowMs }),
  };
  #isOver = false;
  #inputs: MembershipInput<Response>[] = [];
  #isStepping = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly groupId: string,
    private readonly machine: Membership<Request, Response>,
    private readonly requester: { send(request: Request): Promise<Response>; close?(): void },
    private readonly owner: MembershipOwner,
    private readonly connectionName: ConnectionName,
  ) {
    this.#timers = MemberTimers.of(cluster);
  }

  get nowMs(): number {
    return this.cluster.ports.clock.monotonicMs();
  }

  /** An input caused by a step's own effects is queued until that step has finished. */
  step(input: MembershipInput<Response>): void {
    if (this.#isStepping) return void this.#inputs.push(input);
    this.#isStepping = true;
    for (let next: typeof input | undefined = input; next !== undefined; next = this.#inputs.shift()) {
      for (const effect of this.machine.step(next)) this.#perform(effect);
      this.owner.stepped();
    }
    this.#isStepping = false;
    this.#timers.update(this.#timed);
  }

  /** Stops in any state. No more requests are sent and no more responses are handled. */
  abandon(): void {
    this.#isOver = true;
    this.#timers.update(this.#timed);
    this.cluster.closeConnections(this.connectionName);
    this.requester.close?.();
  }

  #perform(effect: MembershipEffect<Request>): void {
    switch (effect.kind) {
      case 'request':
        void this.#send(effect.id, effect.request);
        break;
      case 'forgetCoordinator':
        this.cluster.forgetCoordinator('group', this.groupId);
        break;
      case 'abortRequest':
        this.cluster.closeConnections(this.connectionName);
        break;
      case 'assigned':
        this.owner.assigned(effect.partitions, effect.isRebalance);
        break;
      case 'revoke':
        void this.#revoke(effect.revocation, effect.partitions);
        break;
      case 'lost':
        this.owner.lost(effect.partitions);
        break;
      case 'confirmed':
        this.owner.confirmed?.(effect.sentMs);
        break;
      case 'overdue':
        this.owner.overdue?.();
        break;
      case 'failed':
        this.abandon();
        this.owner.ended(effect.error);
        break;
      case 'left':
        this.abandon();
        this.owner.ended(undefined);
        break;
    }
  }

  async #send(id: number, request: Request): Promise<void> {
    let response: Response;
    try {
      response = await this.requester.send(request);
    } catch (reason) {
      // Any other exception comes from a custom assignor or an undecodable assignment.
      const detail = asError(reason).message;
      const error =
        reason instanceof KafkaError ? reason : new KafkaError('UNKNOWN_SERVER_ERROR', detail, { cause: reason });
      if (!this.#isOver) this.step({ kind: 'failed', nowMs: this.nowMs, id, error });
      return;
    }
    if (!this.#isOver) this.step({ kind: 'response', nowMs: this.nowMs, id, response });
  }

  async #revoke(revocation: number, partitions: readonly TopicPartition[]): Promise<void> {
    const released = (some?: readonly TopicPartition[]): void => {
      if (this.#isOver) return;
      this.step({ kind: 'released', nowMs: this.nowMs, revocation, ...(some !== undefined && { partitions: some }) });
    };
    await this.owner.revoke(partitions, released);
    released();
  }
}
