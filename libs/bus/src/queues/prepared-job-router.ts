import { channelFor, hasRole } from '@trunkline/kernel';
import { type Channels } from '../core/channels.js';
import type { BusContext } from '../core/context.js';
import type { EngineCombination, OutgoingMessage } from '../core/engine.js';
import { HEADER } from '../core/messages/headers.js';
import { headerText } from '../core/messages/message.js';
import { jobStoreFeature } from '../pipeline/send/job-options.js';
import type { StoredJobRoute, StoredJobRouter } from '../pipeline/send/prepared.js';
import { type QueueSettings, queueSettingsOf } from '../pipeline/send/queue-settings.js';
import type { JobStoreBackend } from './queue-backend.js';
import type { StoreSelector } from './store-selector.js';

/** Finds the server-side store of messages that were built earlier: those of an outbox, and dead letters. */
export class PreparedJobRouter implements StoredJobRouter {
  /** Channels without a known contract that exist and are not in the job store. Only their stage is checked again. */
  readonly #plain = new Set<string>();
  /** One check for each channel of a message without settings. Concurrent sends share it, and so keep their order. */
  readonly #checks = new Map<string, Promise<void>>();
  readonly #combination: EngineCombination | undefined;

  constructor(
    private readonly deps: Pick<BusContext, 'engine' | 'logger'>,
    private readonly channels: Channels,
    private readonly stores: StoreSelector,
  ) {
    this.#combination = deps.engine.capabilities.combination;
  }

  async routesOf(messages: readonly OutgoingMessage[]): Promise<readonly (StoredJobRoute | undefined)[]> {
    const names = messages.map(contractNameOf);
    const settings = new Map<string, QueueSettings | undefined>();
    for (const [at, name] of names.entries()) {
      const message = messages[at]!;
      this.#declare(message);
      if (!describesTopic(message)) settings.set(name, settings.get(name) ?? settingsOf(name, message));
    }
    const routes = [...settings].map(async ([name, own]) => [name, await this.#route(name, own)] as const);
    const byName = new Map(await Promise.all(routes));
    return names.map((name) => byName.get(name));
  }

  /** Tells a combined engine what a message shows about its channel. */
  #declare(message: OutgoingMessage): void {
    if (this.#combination === undefined) return;
    const name = contractNameOf(message);
    if (this.channels.contractOf(name) !== undefined) return;
    const isEvent = describesTopic(message) || message.headers.has(HEADER.eventKind);
    if (isEvent) this.#combination.declare(name, 'topic');
    else if (settingsOf(name, message) !== undefined) this.#combination.declare(name, 'queue');
  }

  async #route(name: string, settings: QueueSettings | undefined): Promise<StoredJobRoute | undefined> {
    const queue = this.channels.contractOf(name);
    if (queue !== undefined && queue.kind !== 'queue') return undefined;
    const store = await (queue === undefined ? this.#unknown(name, settings) : this.stores.find(name, queue));
    if (store === undefined) return undefined;
    // The dead letters of a schedule that has moved name its former channel, which has no workers.
    const schedule = await this.stores.findSchedule(name);
    if (schedule !== undefined) return ({ message }) => schedule.store.sendTick(schedule.name, message);
    return (prepared) => store.send(prepared, queue);
  }

  async #unknown(name: string, settings: QueueSettings | undefined): Promise<JobStoreBackend | undefined> {
    if (this.#combination !== undefined && (await this.#combination.locate(name)) === 'topics') return undefined;
    if (this.#plain.has(name)) {
      if (!(await this.stores.hasMoved(name))) return undefined;
      this.#plain.delete(name);
    }
    const exists = this.channels.isReady(name);
    const store = await (settings?.ownsPartitions === false
      ? this.stores.open(name, settings.spec)
      : this.stores.find(name));
    if (exists && store === undefined) this.#plain.add(name);
    if (!exists && store === undefined && settings === undefined) {
      if (!this.#checks.has(name)) this.#checks.set(name, this.#warnIfNew(name));
      await this.#checks.get(name);
    }
    return store;
  }

  /**
   * A job that was stored without its queue's settings looks like an event, so its channel must be created as a topic.
   */
  async #warnIfNew(name: string): Promise<void> {
    const { capabilities } = this.deps.engine;
    if (capabilities.jobs?.moves.takesQueues !== true) return;
    if (await capabilities.hasChannel(name).catch(() => true)) return;
    this.deps.logger.warn(
      `${name}: creating it as a topic with default settings, because this process does not know its contract; ` +
        'if it is a queue, it is log-based unless its first worker adopts it',
    );
  }
}

/** Undefined unless the message is known to be a job. Without its queue's settings, only a job's options show that. */
function settingsOf(name: string, message: OutgoingMessage): QueueSettings | undefined {
  // If only `<queue>.high` were created, the job store could take the queue later, and nothing would read that channel.
  const hasJobOption = name !== message.channel || jobStoreFeature(message) !== undefined;
  return queueSettingsOf(message) ?? (hasJobOption ? { spec: {}, ownsPartitions: false } : undefined);
}

/** A topic's name may end in `.high` too, so the event type decides. */
export function contractNameOf({ channel, headers }: OutgoingMessage): string {
  if (!hasRole(channel, 'high') || headers.has(HEADER.eventKind)) return channel;
  const type = headerText(headers, HEADER.ceType);
  return type !== undefined && channelFor(type, 'high') === channel ? type : channel;
}

/** Whether a prepared event tells a relay how to treat its topic. */
function describesTopic({ headers }: OutgoingMessage): boolean {
  return headers.has(HEADER.external) || headers.has(HEADER.topicSettings);
}
