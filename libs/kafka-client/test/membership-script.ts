import { KafkaError, type KafkaErrorName } from '../src/error.js';
import type { Membership, MembershipEffect, MembershipInput } from '../src/group/membership.js';
import { type TopicPartition, nameOfPartition } from '../src/topic-partition.js';

/** Drives a membership state machine. Each step returns its effects as strings. */
export class MembershipScript<Request, Response, Machine extends Membership<Request, Response>> {
  nowMs = 0;
  /** The number of the last revocation. */
  revocation = 0;
  readonly #formatRequest: (request: Request) => string;
  #lastId = 0;

  constructor(
    readonly machine: Machine,
    formatRequest: (request: Request) => string,
  ) {
    this.#formatRequest = formatRequest;
  }

  start(): string[] {
    return this.step({ kind: 'start', nowMs: this.nowMs });
  }
  /** Responds to the last request. */
  respond(response: Response): string[] {
    return this.step({ kind: 'response', nowMs: this.nowMs, id: this.#lastId, response });
  }
  reject(code: KafkaErrorName): string[] {
    return this.step({ kind: 'failed', nowMs: this.nowMs, id: this.#lastId, error: new KafkaError(code, 'rejected') });
  }
  released(revocation = this.revocation): string[] {
    return this.step({ kind: 'released', nowMs: this.nowMs, revocation });
  }
  /** Releases these partitions of the last revocation early. */
  releaseEarly(...partitions: readonly TopicPartition[]): string[] {
    return this.step({ kind: 'released', nowMs: this.nowMs, revocation: this.revocation, partitions });
  }
  changed(): string[] {
    return this.step({ kind: 'changed', nowMs: this.nowMs, reason: 'growth' });
  }
  close(): string[] {
    return this.step({ kind: 'close', nowMs: this.nowMs });
  }
  fencedAt(generation: number, code: KafkaErrorName): string[] {
    return this.step({ kind: 'fenced', nowMs: this.nowMs, generation, error: new KafkaError(code, 'rejected') });
  }
  /** Advances to the machine's wake-up time. */
  wake(): string[] {
    this.nowMs = this.machine.wakeAtMs;
    return this.step({ kind: 'wake', nowMs: this.nowMs });
  }

  step(input: MembershipInput<Response>): string[] {
    return this.machine.step(input).map((effect) => {
      if (effect.kind === 'request') this.#lastId = effect.id;
      if (effect.kind === 'revoke') this.revocation = effect.revocation;
      return this.#format(effect);
    });
  }

  #format(effect: MembershipEffect<Request>): string {
    switch (effect.kind) {
      case 'request':
        return this.#formatRequest(effect.request);
      case 'assigned':
      case 'revoke':
      case 'lost':
        return `${effect.kind} ${effect.partitions.map(nameOfPartition).join(' ') || 'nothing'}`;
      case 'failed':
        return `failed ${effect.error.code}`;
      default:
        return effect.kind;
    }
  }
}
