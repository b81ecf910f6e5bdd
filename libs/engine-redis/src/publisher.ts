import { randomBytes } from 'node:crypto';
import { type OutgoingMessage, PublishCall, TrunklineError, hashOf } from '@trunkline/bus';
import type { ChannelAbout } from './channels.js';
import { fieldsOf } from './delivery.js';
import { Outlet, type Sending } from './outlet.js';
import type { RedisParts } from './parts.js';

/** More would not fit on the stack of Redis's Lua. */
const HEADERS_MAX = 1_000;

/** A message whose channel is looked up. */
interface Unplaced {
  readonly message: OutgoingMessage;
  readonly call: PublishCall;
  readonly index: number;
}

/** Puts messages into partitions: by key, in turn without one, or where they ask to go. */
export class Publisher {
  /** Twelve characters, as the scripts count on. */
  readonly #sender = randomBytes(9).toString('base64url');
  readonly #outlets = new Map<string, readonly Outlet[]>();
  readonly #unplaced = new Map<string, Unplaced[]>();
  #turn = 0;
  #bytes = 0;
  #count = 0;
  #isClosed = false;
  #idle: (() => void) | undefined;

  constructor(private readonly parts: RedisParts) {}

  publish(messages: readonly OutgoingMessage[]): Promise<void> {
    if (this.#isClosed) return Promise.reject(new TrunklineError('CLOSED', 'the engine is closed'));
    const call = new PublishCall(messages.length);
    for (const [index, message] of messages.entries()) this.#place({ message, call, index });
    return call.settled;
  }

  /** Sends what waits; each message settles by its delivery timeout at the latest. */
  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#count > 0 || this.#unplaced.size > 0) await new Promise<void>((resolve) => (this.#idle = resolve));
  }

  #place(unplaced: Unplaced): void {
    const { channel } = unplaced.message;
    const before = this.#unplaced.get(channel);
    const about = this.parts.channels.known(channel);
    if (before !== undefined) before.push(unplaced);
    else if (about !== undefined) this.#send(unplaced, about);
    else {
      this.#unplaced.set(channel, [unplaced]);
      void this.#find(channel);
    }
  }

  async #find(channel: string): Promise<void> {
    let found: ChannelAbout | TrunklineError;
    try {
      found = await this.parts.channels.find(channel);
    } catch (reason) {
      found = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
    }
    const waiting = this.#unplaced.get(channel) ?? [];
    this.#unplaced.delete(channel);
    for (const unplaced of waiting) {
      if (found instanceof TrunklineError) unplaced.call.done(unplaced.index, found);
      else this.#send(unplaced, found);
    }
    this.#maybeIdle();
  }

  #send({ message, call, index }: Unplaced, about: ChannelAbout): void {
    const { clock, deliveryTimeoutMs, requestTimeoutMs } = this.parts.settings;
    const bytes = sizeOf(message);
    const outlet = this.#outletFor(message, about);
    const refusal = outlet === undefined ? this.#noPartition(message, about) : this.#refusal(message, bytes);
    if (outlet === undefined || refusal !== undefined) return call.done(index, refusal);
    this.#bytes += bytes;
    this.#count += 1;
    outlet.send({
      fields: fieldsOf(message),
      notBeforeMs: message.notBeforeMs ?? 0,
      dedupe: message.dedupe,
      bytes,
      lastTryMs: clock.monotonicMs() + deliveryTimeoutMs - requestTimeoutMs,
      call,
      index,
    });
  }

  #outletFor({ channel, key, partition, dedupe }: OutgoingMessage, about: ChannelAbout): Outlet | undefined {
    let outlets = this.#outlets.get(channel);
    if (outlets === undefined || outlets.length < about.partitions) {
      // Existing instances are kept: they hold the batch numbers by which Redis recognises a resent batch.
      const existing = outlets;
      const settled = (sending: Sending): void => this.#settled(sending);
      outlets = Array.from({ length: about.partitions }, (_, index) => {
        return (
          existing?.[index] ??
          new Outlet(this.parts, this.parts.keys.partition(channel, index), about, this.#sender, settled)
        );
      });
      this.#outlets.set(channel, outlets);
    }
    // Jobs that are to be told as one must come to one place.
    const spread = key ?? (dedupe === undefined ? undefined : Buffer.from(dedupe.id));
    return outlets[partition ?? (spread === undefined ? this.#turn++ : hashOf(spread)) % outlets.length];
  }

  #noPartition({ channel, partition }: OutgoingMessage, about: ChannelAbout): TrunklineError {
    const detail = `${channel} has ${about.partitions} partitions; there is no partition ${partition}`;
    return new TrunklineError('ENGINE_REFUSED', detail);
  }

  #refusal({ channel, value, headers, isCopy }: OutgoingMessage, bytes: number): TrunklineError | undefined {
    const { messageBytesMax, bufferBytesMax } = this.parts.settings;
    const valueBytes = value?.byteLength ?? 0;
    if (valueBytes > messageBytesMax && isCopy !== true) {
      const detail = `${channel}: a value of ${valueBytes} bytes is over messageBytesMax (${messageBytesMax})`;
      return new TrunklineError('MESSAGE_TOO_LARGE', detail);
    }
    if (headers.size > HEADERS_MAX) {
      return new TrunklineError('ENGINE_REFUSED', `${channel}: ${headers.size} headers; at most ${HEADERS_MAX} fit`);
    }
    if (this.#count === 0 || this.#bytes + bytes <= bufferBytesMax) return undefined;
    const detail = `${this.#bytes} bytes wait for Redis already; raise bufferBytesMax (${bufferBytesMax})`;
    return new TrunklineError('OVERLOADED', detail);
  }

  #settled({ bytes }: Sending): void {
    this.#bytes -= bytes;
    this.#count -= 1;
    this.#maybeIdle();
  }

  #maybeIdle(): void {
    if (this.#count === 0 && this.#unplaced.size === 0) this.#idle?.();
  }
}

function sizeOf({ key, value, headers }: OutgoingMessage): number {
  let bytes = (key?.byteLength ?? 0) + (value?.byteLength ?? 0) + 100;
  for (const [name, header] of headers) bytes += name.length + header.byteLength;
  return bytes;
}
