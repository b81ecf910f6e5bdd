import { type Timer, utf8 } from '@trunkline/kernel';
import { RUNGS, nextRung, slackOf } from './delay-ladder.js';
import type { ChannelSpec, Delivery, OutgoingMessage, Subscription } from './engine.js';
import { RedeliverAfter, TrunklineError } from './error.js';
import { HEADER, headerNumber } from './headers.js';
import { headerText } from './message.js';
import type { BusParts } from './parts.js';

/** The log in which delayed messages wait, on engines that have no delay of their own. One for all services. */
export const DELAY_CHANNEL = 'trunkline.delays';
const GROUP = 'trunkline.delays.keepers';

/** Longer than the last rung, and than all services may be down at once. */
const RETENTION_MS = 14 * 86_400_000;
/** A year and a day. */
export const DELAY_MS_MAX = 366 * 86_400_000;
/** Forwarded at once; more wait their turn. */
const CONCURRENCY = 1_000;
/** Short-lived processes never join. */
const JOIN_AFTER_MS = 1_000;
/** Who was not let in (a group may be full: enough others look after it) asks again. */
const JOIN_AGAIN_MS = 30_000;

const SPEC: ChannelSpec = { channel: DELAY_CHANNEL, partitions: RUNGS, retentionMs: RETENTION_MS, isWork: true };

/**
 * Messages that are due later. Where the engine cannot delay, they wait in a log of rungs ({@link nextRung}), which every
 * process with workers helps to look after: a message that waits needs no memory, and outlives its sender.
 *
 * At least once, as everything: who dies between forwarding and acknowledging a message forwards it twice, with one
 * `ce_id`.
 */
export class Delays {
  #subscription: Subscription | undefined;
  #keeping: Promise<void> | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(readonly parts: Omit<BusParts, 'delays'>) {}

  /** Resolves once the engine is answerable for the message. In the past, or now: sent at once. */
  async send(message: OutgoingMessage, dueAtMs: number): Promise<void> {
    const { clock, engine, outbox, channels } = this.parts;
    const delayMs = dueAtMs - clock.nowMs();
    if (delayMs <= 0) return await outbox.send(message);
    if (engine.features.nativeDelay) return await outbox.send({ ...message, notBeforeMs: dueAtMs });
    if (this.#subscription === undefined) await channels.make([SPEC]);
    this.keep(0);
    const headers = new Map(message.headers);
    headers.set(HEADER.delayFor, utf8(message.channel));
    headers.set(HEADER.notBefore, utf8(String(dueAtMs)));
    headers.set(HEADER.delaySlack, utf8(String(Math.floor(slackOf(delayMs)))));
    await this.#climb(message, headers, dueAtMs, slackOf(delayMs));
  }

  /** Looks after delayed messages from `afterMs` on, whoever sent them. */
  keep(afterMs = JOIN_AFTER_MS): void {
    const { engine, clock } = this.parts;
    if (this.#isClosed || this.#keeping !== undefined || engine.features.nativeDelay) return;
    this.#timer?.cancel();
    if (afterMs === 0) this.#keeping = this.#join();
    else this.#timer = clock.after(afterMs, () => this.keep(0));
  }

  async close(deadlineMs: number): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#keeping;
    await this.#subscription?.close(deadlineMs);
  }

  async #join(): Promise<void> {
    const { engine, channels, logger } = this.parts;
    try {
      await channels.make([SPEC]);
      if (this.#isClosed) return;
      this.#subscription = await engine.subscribe(
        { channels: [DELAY_CHANNEL], mode: { kind: 'group', group: GROUP }, ...HOW },
        (delivery) => this.#deliver(delivery),
      );
    } catch (reason) {
      logger.debug('delayed messages are looked after by others', { error: String(reason) });
      this.#keeping = undefined;
      this.keep(JOIN_AGAIN_MS);
    }
  }

  async #deliver(delivery: Delivery): Promise<void> {
    const { clock, outbox, logger } = this.parts;
    const { headers, key, value } = delivery;
    const nowMs = clock.nowMs();
    const readyAtMs = headerNumber(headers, HEADER.delayReady) ?? 0;
    if (readyAtMs > nowMs) throw new RedeliverAfter(readyAtMs - nowMs);
    const channel = headerText(headers, HEADER.delayFor);
    const dueAtMs = headerNumber(headers, HEADER.notBefore);
    if (channel === undefined || dueAtMs === undefined || !isQueue(channel)) {
      return logger.warn('a delayed message that says not what it is for is left out', { offset: delivery.offset });
    }
    const own = new Map(headers);
    const message = { channel, value, headers: own, ...(key !== null && { key }) };
    if (dueAtMs > nowMs) return await this.#climb(message, own, dueAtMs, headerNumber(headers, HEADER.delaySlack) ?? 0);
    for (const name of [HEADER.delayFor, HEADER.delayReady, HEADER.delaySlack]) own.delete(name);
    try {
      await outbox.send(message);
    } catch (reason) {
      // A queue that is gone must not hold up the others for good.
      if (TrunklineError.from(reason).retriable) throw reason;
      logger.error(`${channel}: a delayed message cannot be sent`, { error: String(reason) });
    }
  }

  /** `headers` stand in for those of the message, and are added to. */
  #climb(message: OutgoingMessage, headers: Map<string, Uint8Array>, dueAtMs: number, slackMs: number): Promise<void> {
    const { index, readyAtMs } = nextRung(this.parts.clock.nowMs(), dueAtMs, slackMs);
    headers.set(HEADER.delayReady, utf8(String(Math.ceil(readyAtMs))));
    return this.parts.outbox.send({ ...message, channel: DELAY_CHANNEL, partition: index, headers });
  }
}

const HOW = { order: 'none', concurrency: CONCURRENCY, from: 'earliest' } as const;

/** Headers are untrusted: nobody makes a keeper write into inboxes or what is not the bus's. */
function isQueue(channel: string): boolean {
  return /^(?!__|trunkline\.)[a-zA-Z0-9._-]{1,249}$/.test(channel) && !/\.(inbox|control)$/.test(channel);
}
