import { type Dedupe, GrowingPause, type PublishCall, TrunklineError } from '@trunkline/bus';
import { type ChannelAbout, logLifeMs } from './channels.js';
import type { Argument } from './connection.js';
import { isOutOfMemory } from './errors.js';
import type { PartitionKeys } from './keys.js';
import type { RedisParts } from './parts.js';
import { APPEND, APPEND_WHEN_FULL } from './scripts.js';

/** What goes in one batch at most. A message larger than that goes alone. */
const BATCH_MESSAGES = 500;
const BATCH_BYTES = 1_048_576;
const BATCH_ARGUMENTS = 50_000;
/** A batch no larger than that goes with the word that it is there: its readers need not ask for it. */
const PUSHED_BYTES = 65_536;

/** A message on its way. */
export interface Sending {
  readonly fields: readonly Argument[];
  readonly notBeforeMs: number;
  readonly dedupe: Dedupe | undefined;
  readonly bytes: number;
  /** After it no further try is begun, ms of the monotonic clock. */
  readonly lastTryMs: number;
  readonly call: PublishCall;
  readonly index: number;
}

/**
 * Writes to one partition: one batch at a time, so that nothing overtakes. What comes meanwhile is the next batch; alone,
 * a message leaves at once. Batches are numbered, and Redis takes each number once: one whose answer was lost is sent again
 * without being there twice.
 */
export class Outlet {
  #waiting: Sending[] = [];
  #number = 0;
  #isSending = false;
  readonly #pause: GrowingPause;

  constructor(
    private readonly parts: RedisParts,
    private readonly keys: PartitionKeys,
    private readonly about: ChannelAbout,
    private readonly sender: string,
    private readonly settled: (sending: Sending) => void,
  ) {
    this.#pause = new GrowingPause(parts.settings.clock);
  }

  send(sending: Sending): void {
    this.#waiting.push(sending);
    if (this.#isSending) return;
    this.#isSending = true;
    queueMicrotask(() => void this.#sendAll()); // What is published in one turn leaves together.
  }

  async #sendAll(): Promise<void> {
    while (this.#waiting.length > 0) await this.#sendBatch(this.#takeBatch());
    this.#isSending = false;
  }

  #takeBatch(): readonly Sending[] {
    let count = 0;
    let bytes = 0;
    let size = 0;
    for (const sending of this.#waiting) {
      bytes += sending.bytes;
      size += sending.fields.length + 2;
      if (count > 0 && (count === BATCH_MESSAGES || bytes > BATCH_BYTES || size > BATCH_ARGUMENTS)) break;
      count += 1;
    }
    if (count < this.#waiting.length) return this.#waiting.splice(0, count);
    const all = this.#waiting;
    this.#waiting = [];
    return all;
  }

  async #sendBatch(batch: readonly Sending[]): Promise<void> {
    this.#number += 1;
    let left = batch;
    let failure: TrunklineError | undefined;
    while (left.length > 0) {
      left = this.#inTime(left, failure);
      if (left.length === 0) return;
      try {
        await this.#append(left);
        this.parts.trimmer.used(this.keys, this.about, left.length, bytesOf(left));
        return this.#settle(left);
      } catch (reason) {
        failure = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
        if (!failure.retriable) return this.#settle(left, failure);
        if (isOutOfMemory(failure)) void this.parts.trimmer.trim(this.keys, this.about);
      }
      await this.#pause.pause();
    }
  }

  async #append(batch: readonly Sending[]): Promise<void> {
    const { writes, settings } = this.parts;
    const { log, end, due, ids, groups, own } = this.keys;
    // In a cluster every node hears each word.
    const isSmall = bytesOf(batch) <= PUSHED_BYTES && settings.nodes.length === 0;
    const args: Argument[] = [this.#number, this.sender, logLifeMs(this.about), isSmall ? batch.length : 0];
    for (const { notBeforeMs, dedupe, fields } of batch) {
      const count = fields.length;
      args.push(notBeforeMs, dedupe === undefined ? count : `${count} ${dedupe.windowMs} ${dedupe.id}`);
      for (const field of fields) args.push(field);
    }
    const append = this.about.isEssential ? APPEND_WHEN_FULL : APPEND;
    await writes.run(append, [log, end, due, `${own}:sender:${this.sender}`, ids, groups], args);
    this.#pause.reset();
    if (settings.waitAof > 0) await this.#onDisk();
  }

  async #onDisk(): Promise<void> {
    const { writes, settings } = this.parts;
    const copies = settings.waitAof;
    const answer = await writes.ask('waitaof', [1, copies - 1, Math.floor(settings.requestTimeoutMs / 2)]);
    const [local, replicas] = answer as readonly [number, number];
    if (local >= 1 && replicas >= copies - 1) return;
    const detail = `${local + replicas} of ${copies} copies (waitAof) have it on disk; are the replicas connected?`;
    throw new TrunklineError('ENGINE_UNAVAILABLE', `Redis at ${settings.where}: ${detail}`);
  }

  /** Those that may still be tried; the others are told why not. */
  #inTime(batch: readonly Sending[], failure: TrunklineError | undefined): readonly Sending[] {
    const nowMs = this.parts.settings.clock.monotonicMs();
    if (batch.every(({ lastTryMs }) => lastTryMs >= nowMs)) return batch;
    const late = batch.filter(({ lastTryMs }) => lastTryMs < nowMs);
    const { where, deliveryTimeoutMs } = this.parts.settings;
    const detail = `Redis at ${where}: not written within deliveryTimeoutMs (${deliveryTimeoutMs}); too much waits for it`;
    this.#settle(late, failure ?? new TrunklineError('ENGINE_UNAVAILABLE', detail));
    return batch.filter(({ lastTryMs }) => lastTryMs >= nowMs);
  }

  #settle(batch: readonly Sending[], failure?: TrunklineError): void {
    for (const sending of batch) {
      this.settled(sending);
      sending.call.done(sending.index, failure);
    }
  }
}

function bytesOf(batch: readonly Sending[]): number {
  return batch.reduce((sum, sending) => sum + sending.bytes, 0);
}
