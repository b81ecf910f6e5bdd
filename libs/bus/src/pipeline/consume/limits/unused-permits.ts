import type { Clock } from '@trunkline/kernel';
import type { Message } from '../../../core/messages/message.js';

/** Past it, the unused permits of all names are forgotten. */
const NAMES_MAX = 10_000;

interface Permit {
  readonly name: string;
  /** In monotonic time. */
  readonly expiresAtMs: number;
}

/** Keeps the rate permits of messages that left a batch before it started, because a window cannot take them back. */
export class UnusedPermits {
  readonly #held = new WeakMap<Message, Permit>();
  readonly #byName = new Map<string, Permit[]>();

  constructor(
    private readonly clock: Clock,
    private readonly lifetimeMs: number,
  ) {}

  acquired(message: Message, name: string): void {
    if (!this.#held.has(message))
      this.#held.set(message, { name, expiresAtMs: this.clock.monotonicMs() + this.lifetimeMs });
  }

  /** Returns whether `message` had one. */
  giveBack(message: Message): boolean {
    const permit = this.#held.get(message);
    if (permit === undefined) return false;
    this.#held.delete(message);
    if (this.#byName.size > NAMES_MAX) this.#byName.clear();
    const permits = this.#byName.get(permit.name) ?? [];
    permits.push(permit);
    this.#byName.set(permit.name, permits);
    return true;
  }

  /** Returns whether `message` got one. It keeps its expiry. */
  take(message: Message, name: string): boolean {
    const permits = this.#byName.get(name);
    if (permits === undefined) return false;
    let permit = permits.pop();
    while (permit !== undefined && permit.expiresAtMs <= this.clock.monotonicMs()) permit = permits.pop();
    if (permits.length === 0) this.#byName.delete(name);
    if (permit !== undefined) this.#held.set(message, permit);
    return permit !== undefined;
  }
}
