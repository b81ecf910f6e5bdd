import { type Channels, highChannel } from '../core/channels.js';
import type { OutgoingMessage } from '../core/engine.js';
import { HEADER } from '../core/headers.js';
import { headerText } from '../core/message.js';
import { jobStoreFeature } from '../send/job-options.js';
import type { StoredJobRoute, StoredJobRouter } from '../send/prepared.js';
import type { ServerQueueStore } from './queue-store.js';
import type { StoreSelector } from './store-selector.js';

/** Finds the server-side store of messages that were built earlier: those of an outbox, and dead letters. */
export class QueueRouter implements StoredJobRouter {
  /** Channels without a known contract that exist and are not in the job store. Only their stage is checked again. */
  readonly #plain = new Set<string>();

  constructor(
    private readonly channels: Channels,
    private readonly stores: StoreSelector,
  ) {}

  async routesOf(messages: readonly OutgoingMessage[]): Promise<readonly (StoredJobRoute | undefined)[]> {
    const names = messages.map(contractNameOf);
    const knownQueues = new Set(
      names.filter((name, at) => name !== messages[at]!.channel || jobStoreFeature(messages[at]!) !== undefined),
    );
    const routes = [...new Set(names)].map(
      async (name) => [name, await this.#route(name, knownQueues.has(name))] as const,
    );
    const byName = new Map(await Promise.all(routes));
    return names.map((name) => byName.get(name));
  }

  async #route(name: string, isQueue: boolean): Promise<StoredJobRoute | undefined> {
    const queue = this.channels.contractOf(name);
    if (queue !== undefined && queue.kind !== 'queue') return undefined;
    const store = await (queue === undefined ? this.#unknown(name, isQueue) : this.stores.find(name, queue));
    if (store === undefined) return undefined;
    // The dead letters of a schedule that has moved name its former channel, which has no workers.
    const schedule = await this.stores.findSchedule(name);
    if (schedule !== undefined) return ({ message }) => schedule.store.sendTick(schedule.name, message);
    return (prepared) => store.send(prepared, queue);
  }

  async #unknown(name: string, isQueue: boolean): Promise<ServerQueueStore | undefined> {
    if (this.#plain.has(name)) {
      if (!(await this.stores.hasMoved(name))) return undefined;
      this.#plain.delete(name);
    }
    // If only `<queue>.high` were created, the job store could take the queue later, and nothing would read that channel.
    const exists = this.channels.isReady(name);
    const store = await (isQueue ? this.stores.open(name) : this.stores.find(name));
    if (exists && store === undefined) this.#plain.add(name);
    return store;
  }
}

/** A topic's name may end in `.high` too, so the event type decides. */
export function contractNameOf({ channel, headers }: OutgoingMessage): string {
  if (!channel.endsWith(highChannel(''))) return channel;
  const type = headerText(headers, HEADER.ceType);
  return type !== undefined && highChannel(type) === channel ? type : channel;
}
