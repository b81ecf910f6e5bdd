import type { HandlerConsumer } from './handler-consumer.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { BusHealth } from '../../core/monitoring/health.js';

/** The part of the bus's lifecycle that starts new consumers. */
interface Lifecycle {
  readonly state: BusHealth['state'];
  notRunning(what: string): Error;
  add(consumer: HandlerConsumer): void;
}

/** The consumers of a bus, by the names under which they were registered. */
export class HandlerRegistry {
  readonly consumers = new Map<string, HandlerConsumer>();

  /** `lifecycle` is a function because the lifecycle needs this registry's consumers, and so is created later. */
  constructor(
    private readonly service: string,
    private readonly lifecycle: () => Lifecycle,
    private readonly onRegistered: (consumer: HandlerConsumer) => void,
  ) {}

  has(name: string): boolean {
    return this.consumers.has(name);
  }

  /** Finds a consumer by its registered name, or else by the name that health shows for it. */
  find(name: string): HandlerConsumer | undefined {
    return this.consumers.get(name) ?? [...this.consumers.values()].find((each) => each.name === name);
  }

  /** Throws if the name is taken, or the bus accepts no more handlers. */
  check(name: string, advice: string): void {
    if (this.has(name))
      throw new TrunklineError('MISUSE', `${name}: registered twice in the service ${this.service}; ${advice}`);
    const { state } = this.lifecycle();
    if (state !== 'new' && state !== 'running' && state !== 'starting') throw this.lifecycle().notRunning(name);
  }

  register(name: string, advice: string, create: () => HandlerConsumer): HandlerConsumer {
    this.check(name, advice);
    const consumer = create();
    this.consumers.set(name, consumer);
    // Subscribers of one topic would share a name in health, so they take their registered names, which include the group.
    const sameName = [...this.consumers].filter(([, other]) => other.spec.name === consumer.spec.name);
    if (sameName.length > 1) for (const [registered, other] of sameName) other.rename(registered);
    consumer.onClose(() => this.consumers.delete(name));
    this.onRegistered(consumer);
    this.lifecycle().add(consumer);
    return consumer;
  }
}
