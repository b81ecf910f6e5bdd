import { isPromise } from './codec.js';
import type { Topic } from './contract.js';
import { consumingLane, groupName } from './consuming.js';
import { requirePayload } from './encoding.js';
import { TrunklineError } from './error.js';
import type { SendExchange } from './interceptor.js';
import type { Lane } from './lane.js';
import type { Batched, PublishOptions, SubscribeOptions } from './options.js';
import type { OutgoingMessage } from './engine.js';
import type { Handler } from './pipeline.js';
import type { Post } from './post.js';
import { retryPolicy } from './retry.js';
import { checkMessage } from './send-checks.js';
import { type Sender, keyBytes } from './sender.js';

/** Publish and subscribe: each group of subscribers gets each message; in broadcast, each process. */
export class PubSub {
  constructor(readonly sender: Sender) {}

  /** Throws or rejects: the one `async` of a send is that of the bus, for each costs a promise a message. */
  publish<T, In>(topic: Topic<T, In>, value: In, options: PublishOptions): Promise<unknown> {
    const { channels } = this.sender.parts;
    const making = channels.ready(topic);
    const post: Post = (message) => this.sender.send(message, options);
    if (making === undefined) return this.write(topic, value, options, post);
    return making.then(() => this.write(topic, value, options, post));
  }

  /** Makes the message and gives it to `post`. Needs no engine. Throws or rejects. */
  write<T, In>(topic: Topic<T, In>, value: In, options: PublishOptions, post: Post): Promise<unknown> {
    return this.sender.intercepted('publish', topic, value, options, (exchange) => {
      const message = this.#message(topic, exchange, options);
      return isPromise(message) ? message.then((packed) => post(packed)) : post(message);
    });
  }

  #message<T, In>(
    topic: Topic<T, In>,
    { payload, headers }: SendExchange,
    options: PublishOptions,
  ): OutgoingMessage | Promise<OutgoingMessage> {
    const { name: channel } = topic;
    const key = keyBytes(options.key);
    this.sender.addCloudEvent(headers, channel);
    const message = (value: Uint8Array | null): OutgoingMessage => {
      requirePayload(channel, value);
      const complete = key === undefined ? { channel, value, headers } : { channel, key, value, headers };
      checkMessage(complete, this.sender.parts.limits);
      return complete;
    };
    if (payload === null && topic.tombstones) {
      if (key === undefined) throw new TrunklineError('MISUSE', `${channel}: null deletes a key; give options.key`);
      return message(null);
    }
    if (topic.compact && key === undefined) {
      throw new TrunklineError('MISUSE', `${channel}: a compacted topic needs options.key in every message`);
    }
    const packed = this.sender.pack(topic.codec, channel, payload as In, headers);
    return isPromise(packed) ? packed.then(message) : message(packed);
  }

  lane(topic: Topic<unknown, never>, handler: Handler, options: SubscribeOptions & Partial<Batched>): Lane {
    const { parts } = this.sender;
    const broadcast = options.broadcast ?? false;
    if (broadcast && options.group !== undefined) {
      throw new TrunklineError('MISUSE', `subscribe ${topic.name}: broadcast has no group; leave one of the two out`);
    }
    const own = options.group === undefined ? parts.service : `${parts.service}.${options.group}`;
    const group = groupName(topic, broadcast ? `${parts.service}.broadcast` : own);
    return consumingLane(parts, {
      kind: 'subscribe',
      contract: topic,
      codec: topic.codec,
      tombstones: topic.tombstones,
      mode: broadcast ? { kind: 'broadcast' } : { kind: 'group', group },
      group,
      retry: retryPolicy(options.retry, parts.retry, `subscribe ${topic.name}`),
      handler,
      options,
    });
  }
}
