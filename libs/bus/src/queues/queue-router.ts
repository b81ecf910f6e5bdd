import { type Channels, highChannel } from '../core/channels.js';
import type { OutgoingMessage } from '../core/engine.js';
import { HEADER } from '../core/headers.js';
import { headerText } from '../core/message.js';
import type { StoredJobRoute, StoredJobRouter } from '../send/prepared.js';
import type { StoreSelector } from './store-selector.js';

/** Finds the server-side store of messages that were built earlier: those of an outbox, and dead letters. */
export class QueueRouter implements StoredJobRouter {
  constructor(
    private readonly channels: Channels,
    private readonly stores: StoreSelector,
  ) {}

  async routesOf(messages: readonly OutgoingMessage[]): Promise<readonly (StoredJobRoute | undefined)[]> {
    const names = messages.map(contractNameOf);
    const routes = [...new Set(names)].map(async (name) => [name, await this.#routeOf(name)] as const);
    const byName = new Map(await Promise.all(routes));
    return names.map((name) => byName.get(name));
  }

  async #routeOf(name: string): Promise<StoredJobRoute | undefined> {
    const queue = this.channels.contractOf(name);
    if (queue !== undefined && queue.kind !== 'queue') return undefined;
    const store = await this.stores.find(name, queue);
    return store && ((prepared) => store.send(prepared, queue));
  }
}

/** A topic's name may end in `.high` too, so the event type decides. */
function contractNameOf({ channel, headers }: OutgoingMessage): string {
  if (!channel.endsWith(highChannel(''))) return channel;
  const type = headerText(headers, HEADER.ceType);
  return type !== undefined && highChannel(type) === channel ? type : channel;
}
