import { deadLetterSpec } from '../../core/dead-letter-channels.js';
import type { Channels } from '../../core/channels.js';
import type { BusContext } from '../../core/context.js';
import type { ChannelSpec, OutgoingMessage } from '../../core/engine.js';
import { ignoreRefusal, isRefusal } from '../../core/errors/engine-errors.js';
import { TrunklineError } from '../../core/errors/error.js';
import { sharedChannels } from '../../core/shared-channels.js';
import type { SendBatcher } from '../../pipeline/send/send-batcher.js';
import { barrierRecord, eventRecord, noticeRecord, redriveSpec } from '../../pipeline/redrives/records.js';
import type { DeadLetter } from './dead-letter.js';
import { engineFor } from '../../core/engine-roles.js';

export interface EventRedriveDependencies extends Pick<BusContext, 'engine' | 'shared'> {
  readonly channels: Channels;
  readonly batcher: SendBatcher;
}

/** A dead letter, and its event without the headers of the failure. */
export interface RedrivenLetter {
  readonly letter: DeadLetter;
  readonly message: OutgoingMessage;
}

/** Gives dead-lettered events back to the subscribers of one group, through `<group>.tl-retry`. */
export class EventRedrive {
  readonly #spec: ChannelSpec;
  #isAnnounced = false;

  constructor(
    private readonly deps: EventRedriveDependencies,
    private readonly group: string,
  ) {
    this.#spec = redriveSpec(group);
  }

  /** Resolves with one result for each letter, which is fulfilled once its event is stored. Never rejects. */
  async send(letters: readonly RedrivenLetter[]): Promise<PromiseSettledResult<void>[]> {
    if (letters.length === 0) return [];
    const announced = this.#announce();
    return await Promise.allSettled(
      letters.map(async ({ letter, message }) => {
        await announced;
        await this.#write(this.#spec, eventRecord(this.#spec.channel, letter, message));
      }),
    );
  }

  /** The notice precedes the events, so that none is stored where no subscriber looks. */
  async #announce(): Promise<void> {
    if (this.#isAnnounced) return;
    const { engine, shared } = this.deps;
    await this.#checkSubscribers();
    // A redrive that may not write its events must not make the subscribers read the channel.
    await this.#write(this.#spec, barrierRecord(this.#spec.channel, 'redrive'));
    await this.#write(shared.pauses, noticeRecord(shared.pauses.channel, this.group));
    // The group's service may have another `sharedTopicPrefix` than the tool that redrives.
    const suffix = sharedChannels().pauses.channel;
    const { listChannels } = engineFor(engine, 'topics').capabilities;
    for (const { channel } of (await listChannels().catch(ignoreRefusal)) ?? []) {
      if (channel.endsWith(suffix) && channel !== shared.pauses.channel)
        await engine.publish([noticeRecord(channel, this.group)]).catch(ignoreRefusal);
    }
    this.#isAnnounced = true;
  }

  async #checkSubscribers(): Promise<void> {
    const [{ group }, { channel }] = [this, this.#spec];
    const { deniedSubscribers } = this.deps.engine.capabilities.admin;
    const denied = (await deniedSubscribers?.({ group, deadLetters: deadLetterSpec(group).channel, channel })) ?? [];
    if (denied.length === 0) return;
    const advice = `allow ${denied.join(', ')} Read and Write on the topic ${channel}, or apply the service's plan again`;
    throw new TrunklineError('ENGINE_REFUSED', `${group}: its subscribers may not receive redriven events; ${advice}`);
  }

  async #write(spec: ChannelSpec, message: OutgoingMessage): Promise<void> {
    try {
      await this.deps.channels.create([spec]);
      await this.deps.batcher.send(message);
    } catch (cause) {
      if (!isRefusal(cause)) throw cause;
      const [own, pauses] = [this.#spec.channel, this.deps.shared.pauses.channel];
      const needs = `a redrive needs Write on ${own} and ${pauses}, and Create if they do not exist; the group's subscribers need Read and Write on ${own}`;
      const detail = `${this.group}: cannot redrive: ${cause.message}; ${needs}`;
      throw new TrunklineError('ENGINE_REFUSED', detail, { cause });
    }
  }
}
