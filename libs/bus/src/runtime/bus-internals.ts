import type { Topic } from '../core/contracts/contract.js';
import type { BusEngine } from '../core/engine.js';
import type { ShutdownDeadline } from '../core/lifetime/shutdown-deadline.js';
import type { SubscribeOptions } from '../core/options/handler-options.js';
import type { DisabledHandlers } from './disabled-handlers.js';
import type { BackgroundTasks } from './lifecycle/background-tasks.js';
import type { HandlerControl } from './lifecycle/lifecycle.js';

/** The key is in the global registry, because a bus may come from the package's other module format. */
export const INTERNALS = Symbol.for('trunkline.bus.internals');

/** What the Nest module, the console and `importBullMq` need from a bus. `Self` is `Bus`, whose file imports this one. */
export interface BusInternals<Self> {
  /** Starts and stops the handlers separately from the connection. */
  readonly handlerControl: HandlerControl;
  /** The engine that the bus runs on. Do not start or close it. */
  readonly connection: { readonly engine: BusEngine; readonly sharedTopicPrefix: string };
  readonly shutdownDeadline: ShutdownDeadline;
  readonly backgroundTasks: Pick<BackgroundTasks, 'add'>;
  /** The instances that the Nest module provides for the `outbox` option. */
  readonly outboxProviders: readonly object[];
  /** For the metrics of a Nest module with `handlers: false`. */
  readonly disabledHandlers: DisabledHandlers;
  /** Declares a subscriber that the Nest module has disabled in this process. */
  readonly declareSubscriber: (topic: Topic<unknown, never>, options?: SubscribeOptions) => void;
  /** For `queues migrate --to job-store`. The bus must have started, and must not have used the queue. */
  readonly migrateToJobStore: (channel: string) => Promise<'migrated' | 'unchanged'>;
  /** For the console, which knows only channels: the same bus, whose methods ignore `channelNames`. */
  readonly withoutChannelNames: () => Self;
}

/** Returns the members of a bus that are not for applications. */
export function busInternals<Self extends { readonly service: string }>(bus: Self): BusInternals<Self> {
  return Reflect.get(bus, INTERNALS) as BusInternals<Self>;
}

/** Whether a test has replaced a bus with an object that cannot run handlers. A deep mock has every member, but no string. */
export function isStubBus(bus: unknown): boolean {
  const internals = Reflect.get(Object(bus), INTERNALS) as Partial<BusInternals<unknown>> | undefined;
  return typeof internals?.connection?.sharedTopicPrefix !== 'string';
}
