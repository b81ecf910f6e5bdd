import { joinConditions } from '@trunkline/kernel';
import type { HandlerConsumer } from '../pipeline/consume/handler-consumer.js';
import type { RegisteredHandler } from '../core/options/handler-options.js';
import type { HandlerHealth } from '../core/monitoring/health.js';

/** The first of these states that a member has is the state of the set. */
const STATE_PRECEDENCE = ['failed', 'starting', 'waiting', 'running', 'paused'] as const;

/** The numeric fields of a handler's health. */
type Count = keyof { [K in keyof HandlerHealth as HandlerHealth[K] extends number | undefined ? K : never]: K };

/** Controls the subscribers of one handler, one for each of its topics. */
export class SubscriberSet implements RegisteredHandler {
  readonly name: string;
  /** The open subscribers, by topic. */
  readonly members = new Map<string, HandlerConsumer>();
  readonly #handles = new WeakMap<HandlerConsumer, RegisteredHandler>();
  readonly #closeListeners: (() => void)[] = [];
  #isPaused = false;
  #isClosed = false;

  /** `topics` describes the list or pattern. */
  constructor(
    private readonly topics: string,
    suffix: string,
  ) {
    this.name = `subscribe ${topics}${suffix}`;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** `handle` differs from a consumer that also serves other handlers. */
  add(consumer: HandlerConsumer, handle: RegisteredHandler = consumer): void {
    const { channel } = consumer.spec;
    this.members.set(channel, consumer);
    this.#handles.set(consumer, handle);
    consumer.onClose(() => this.members.delete(channel));
    if (this.#isPaused) consumer.pause();
  }

  /** Calls `listener` when closing starts. */
  onClose(listener: () => void): void {
    this.#closeListeners.push(listener);
  }

  pause(): void {
    this.#isPaused = true;
    for (const member of this.members.values()) member.pause();
  }

  resume(): void {
    this.#isPaused = false;
    for (const member of this.members.values()) member.resume();
  }

  async ready(): Promise<void> {
    await Promise.all([...this.members.values()].map((member) => member.ready()));
  }

  async close(deadlineMs?: number): Promise<void> {
    this.#isClosed = true;
    for (const listener of this.#closeListeners.splice(0)) listener();
    await Promise.all([...this.members.values()].map((member) => this.#handles.get(member)!.close(deadlineMs)));
  }

  /** Sums up its members. `bus.health()` lists each of them with its topic and group. */
  health(): HandlerHealth {
    const all = [...this.members.values()].map((member) => member.health());
    const worst = STATE_PRECEDENCE.map((state) => all.find((each) => each.state === state)).find(Boolean);
    const listed = (field: 'reason' | 'notice'): string | undefined =>
      joinConditions(all.map((each) => each[field] && `${each.channel}: ${each[field]}`));
    const reason = worst?.state === 'running' ? undefined : listed('reason');
    const notice = listed('notice');
    const sum = (count: Count): number => all.reduce((total, each) => total + (each[count] ?? 0), 0);
    return {
      name: this.name,
      channel: this.topics,
      state: this.#isClosed ? 'closed' : (worst?.state ?? this.stateWithoutMembers()),
      ...(reason !== undefined && { reason }),
      ...(notice !== undefined && { notice }),
      ...(worst?.breaker !== undefined && { breaker: worst.breaker }),
      inFlight: sum('inFlight'),
      stalledMs: Math.max(0, ...all.map(({ stalledMs }) => stalledMs)),
      assigned: all.flatMap(({ assigned }) => assigned),
      handled: sum('handled'),
      retried: sum('retried'),
      repeated: sum('repeated'),
      deadLettered: sum('deadLettered'),
      expired: sum('expired'),
      ...(sum('duplicates') > 0 && { duplicates: sum('duplicates') }),
      ...(sum('missed') > 0 && { missed: sum('missed') }),
      ...(sum('expiredDeadLetters') > 0 && { expiredDeadLetters: sum('expiredDeadLetters') }),
    };
  }

  protected get isPaused(): boolean {
    return this.#isPaused;
  }

  protected stateWithoutMembers(): HandlerHealth['state'] {
    return 'closed';
  }
}
