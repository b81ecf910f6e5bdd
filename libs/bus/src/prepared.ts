import { type Channels, channelsOf } from './channels.js';
import type { Queue, Topic } from './contract.js';
import type { OutgoingMessage } from './engine.js';
import { TrunklineError } from './error.js';
import type { EnqueueOptions, PublishOptions } from './options.js';
import type { BusParts } from './parts.js';
import type { Post } from './post.js';
import type { PubSub } from './pub-sub.js';
import { checkPrepared } from './send-checks.js';
import type { WorkQueue } from './work-queue.js';

/** A message that is made and not sent yet: all of it are bytes, numbers and texts, so it may be kept. */
export interface PreparedMessage {
  /** Its header `ce_id` stays the same however often it is sent. */
  readonly message: OutgoingMessage;
  /** Not before that time, ms since 1970. */
  readonly dueAtMs?: number;
}

/** Messages that are made now and sent later, perhaps by another process: what an outbox in a database is made of. */
export class PreparedMessages {
  /** Why a relay cannot send its messages, by relay. The bus's health is `down` while there is an entry. */
  readonly stalled = new Map<object, string>();

  constructor(
    private readonly parts: BusParts,
    private readonly pubSub: PubSub,
    private readonly workQueue: WorkQueue,
  ) {}

  /** What `publish` or `enqueue` would send, interceptors and claims included. Needs neither the engine nor a started bus. */
  async make<T, In>(
    contract: Topic<T, In> | Queue<T, In>,
    value: NoInfer<In>,
    options: PublishOptions | EnqueueOptions = {},
  ): Promise<PreparedMessage> {
    this.parts.channels.claim(contract);
    let made: PreparedMessage | undefined;
    const keep: Post = async (message, dueAtMs) => {
      made = dueAtMs === undefined ? { message } : { message, dueAtMs };
    };
    if (contract.kind === 'topic') await this.pubSub.write(contract, value, options, keep);
    else await this.workQueue.write(contract, value, options, keep);
    if (made !== undefined) return made;
    throw new TrunklineError(
      'MISUSE',
      `${contract.name}: an interceptor kept the message back; there is nothing to send`,
    );
  }

  /**
   * Sends them in their order and tells of each how it went: undefined once the engine is answerable for it. Rejects when
   * their channels cannot be made.
   */
  async send(prepared: readonly PreparedMessage[]): Promise<readonly (TrunklineError | undefined)[]> {
    const { channels, outbox, delays, limits } = this.parts;
    const names = new Set(prepared.map(({ message }) => message.channel));
    await channels.make([...names].flatMap((name) => specsOf(channels, name)));
    const sent = prepared.map(async ({ message, dueAtMs }) => {
      checkPrepared(message, dueAtMs, limits);
      await (dueAtMs === undefined ? outbox.send(message) : delays.send(message, dueAtMs));
    });
    const results = await Promise.allSettled(sent);
    return results.map((result) => {
      return result.status === 'fulfilled' ? undefined : TrunklineError.from(result.reason, 'ENGINE_UNAVAILABLE');
    });
  }
}

/** As its contract says, where this process knows it; else as the engine makes channels. */
function specsOf(channels: Channels, name: string): ReturnType<typeof channelsOf> {
  const contract = channels.contractOf(name);
  return contract === undefined ? [{ channel: name }] : channelsOf(contract);
}
