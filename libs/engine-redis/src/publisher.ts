import { randomBytes, randomInt } from 'node:crypto';
import {
  KeylessRotation,
  type OutgoingMessage,
  PublishCall,
  StallDetector,
  TrunklineError,
} from '@trunkline/bus/engine';
import { alignedClock } from '@trunkline/kernel';
import { JOB_HEADER } from '@trunkline/job-store';
import type { ChannelConfig } from './channel-config.js';
import { FIXED_FIELDS, fieldsOf } from './delivery.js';
import type { Evictor } from './evictor.js';
import type { PartitionKeys } from './keys.js';
import { MAX_BATCH_MESSAGES, PartitionWriter } from './partition-writer.js';
import { PendingMessage, isCallCopy } from './pending-message.js';
import type { RedisContext } from './context.js';
import { partitionOfKey } from './partitioning.js';

/** More would not fit on Redis's Lua stack. */
const MAX_HEADERS = 1_000;
/** In a fast stream, a call of up to this many messages is not split, because each partition costs a script. */
const MAX_UNSPLIT_MESSAGES = 128;

/** A message that waits for its channel's settings. */
interface UnroutedMessage {
  readonly message: OutgoingMessage;
  readonly call: PublishCall;
  readonly index: number;
  /** Messages without a key that share it should share a partition. */
  readonly group: object | undefined;
  /** Set for the copies of calls. No worker needs them spread, so a write puts those without a key in one partition. */
  readonly copyTurn: number | undefined;
}

/** Routes messages to partitions: to the requested one, by key, or round-robin. */
export class Publisher {
  /** The scripts rely on this being twelve characters long. */
  readonly #sender = randomBytes(9).toString('base64url');
  readonly #writers = new Map<string, readonly PartitionWriter[]>();
  readonly #unrouted = new Map<string, UnroutedMessage[]>();
  readonly #rotations = new Map<string, KeylessRotation>();
  /** A blocked event loop must not use up the delivery timeout. */
  readonly #stalls: StallDetector;
  #copyTurn = randomInt(2 ** 16);
  #bytes = 0;
  #count = 0;
  #isClosed = false;
  #idle: (() => void) | undefined;

  constructor(
    private readonly context: RedisContext,
    private readonly evictor?: Evictor,
  ) {
    this.#stalls = new StallDetector(alignedClock(context.settings.clock), context.settings.requestTimeoutMs);
  }

  /** The rejection of a send that is being retried because Redis is full. */
  get whyFull(): string | undefined {
    if (this.#count === 0) return undefined;
    return [...this.#writers.values()].flat().find(({ whyFull }) => whyFull !== undefined)?.whyFull;
  }

  publish(messages: readonly OutgoingMessage[], onStored?: (index: number) => void): Promise<void> {
    if (this.#isClosed) return Promise.reject(new TrunklineError('CLOSED', 'the engine is closed'));
    // Workers start on a burst while it is being written, so its first senders must not wait for the last message.
    const call = new PublishCall(messages.length, messages.length > MAX_BATCH_MESSAGES ? onStored : undefined);
    const group = messages.length <= MAX_UNSPLIT_MESSAGES ? call : undefined;
    const copyTurn = messages.every(isCallCopy) ? this.#copyTurn++ : undefined;
    for (const [index, message] of messages.entries()) this.#route({ message, call, index, group, copyTurn });
    return call.settled;
  }

  /** Flushes pending messages. Each settles within its delivery timeout. */
  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#count > 0 || this.#unrouted.size > 0) await new Promise<void>((resolve) => (this.#idle = resolve));
    this.#stalls.close();
  }

  #route(unrouted: UnroutedMessage): void {
    const { channel } = unrouted.message;
    const before = this.#unrouted.get(channel);
    const config = this.context.channels.known(channel);
    if (before !== undefined) before.push(unrouted);
    else if (config !== undefined) this.#send(unrouted, config);
    else {
      this.#unrouted.set(channel, [unrouted]);
      void this.#find(channel);
    }
  }

  async #find(channel: string): Promise<void> {
    let found: ChannelConfig | TrunklineError;
    try {
      found = await this.context.channels.find(channel);
    } catch (reason) {
      found = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
    }
    const waiting = this.#unrouted.get(channel) ?? [];
    this.#unrouted.delete(channel);
    for (const unrouted of waiting) {
      if (found instanceof TrunklineError) unrouted.call.done(unrouted.index, found);
      else this.#send(unrouted, found);
    }
    this.#maybeIdle();
  }

  #send(unrouted: UnroutedMessage, config: ChannelConfig): void {
    const { message: given, call, index } = unrouted;
    const message = config.isStored ? withDueHeader(given) : given;
    const { deliveryTimeoutMs, requestTimeoutMs } = this.context.settings;
    const fields = fieldsOf(message);
    const bytes = sizeOf(fields);
    const writer = this.#writerFor(unrouted, config);
    const error = writer === undefined ? this.#noPartition(message, config) : this.#validate(message, bytes);
    if (writer === undefined || error !== undefined) return call.done(index, error);
    this.#bytes += bytes;
    this.#count += 1;
    const lastTryMs = this.#stalls.activeMs() + deliveryTimeoutMs - requestTimeoutMs;
    writer.send(new PendingMessage(message, fields, bytes, lastTryMs, call, index));
  }

  #writerFor({ message, group, copyTurn }: UnroutedMessage, config: ChannelConfig): PartitionWriter | undefined {
    const { channel, key, partition, dedupe } = message;
    let writers = this.#writers.get(channel);
    if (writers === undefined || writers.length < config.partitions) {
      // Existing instances are kept: they hold the batch numbers by which Redis recognises a resent batch.
      const existing = writers;
      const settled = (pending: PendingMessage): void => this.#settled(pending);
      writers = Array.from({ length: config.partitions }, (_, index) => {
        return (
          existing?.[index] ??
          new PartitionWriter(
            this.context,
            this.context.keys.partition(channel, index),
            config,
            this.#sender,
            this.#stalls,
            settled,
            (keys, bytes) => this.#makeSpace(keys, config, bytes),
          )
        );
      });
      this.#writers.set(channel, writers);
    }
    // Deduplication is per partition, so jobs with the same ID must go to the same one.
    const routingKey = key ?? (dedupe === undefined ? undefined : Buffer.from(dedupe.id));
    if (partition !== undefined) return writers[partition];
    const { length } = writers;
    if (routingKey !== undefined) return writers[partitionOfKey(routingKey, length)];
    return writers[copyTurn === undefined ? this.#rotationOf(channel, length).next(length, group) : copyTurn % length];
  }

  /**
   * Starts an eviction, and returns what the last one advises. Telemetry displaces nothing. It frees its own space, which
   * the program that has filled Redis may need.
   */
  #makeSpace(keys: PartitionKeys, config: ChannelConfig, bytes: number): string | undefined {
    if (config.isTelemetry === true) void this.context.trimmer.dropTelemetry(keys, config);
    else void this.evictor?.makeSpace(keys, bytes);
    return this.evictor?.deadLetters.advice;
  }

  #rotationOf(channel: string, partitions: number): KeylessRotation {
    let rotation = this.#rotations.get(channel);
    if (rotation === undefined)
      this.#rotations.set(
        channel,
        (rotation = new KeylessRotation(this.context.settings.clock, randomInt(partitions))),
      );
    return rotation;
  }

  #noPartition({ channel, partition }: OutgoingMessage, config: ChannelConfig): TrunklineError {
    const detail = `${channel} has ${config.partitions} partitions; there is no partition ${partition}`;
    return new TrunklineError('ENGINE_REFUSED', detail);
  }

  #validate({ channel, value, headers, isCopy }: OutgoingMessage, bytes: number): TrunklineError | undefined {
    const { maxMessageBytes, maxBufferBytes } = this.context.settings;
    const valueBytes = value?.byteLength ?? 0;
    if (valueBytes > maxMessageBytes && isCopy !== true) {
      const detail = `${channel}: a value of ${valueBytes} bytes exceeds maxMessageBytes (${maxMessageBytes})`;
      return new TrunklineError('MESSAGE_TOO_LARGE', detail);
    }
    if (headers.size > MAX_HEADERS) {
      return new TrunklineError(
        'ENGINE_REFUSED',
        `${channel}: a message has ${headers.size} headers; the limit is ${MAX_HEADERS}`,
      );
    }
    if (this.#count === 0 || this.#bytes + bytes <= maxBufferBytes) return undefined;
    const detail = `the send buffer is full with ${this.#bytes} bytes; send more slowly or raise maxBufferBytes (${maxBufferBytes})`;
    return new TrunklineError('OVERLOADED', detail);
  }

  #settled({ bytes }: PendingMessage): void {
    this.#bytes -= bytes;
    this.#count -= 1;
    this.#maybeIdle();
  }

  #maybeIdle(): void {
    if (this.#count === 0 && this.#unrouted.size === 0) this.#idle?.();
  }
}

/** The job store delays a job by its header. */
function withDueHeader(message: OutgoingMessage): OutgoingMessage {
  const { notBeforeMs = 0 } = message;
  if (notBeforeMs === 0) return message;
  const headers = new Map(message.headers).set(JOB_HEADER.dueAt, Buffer.from(String(Math.ceil(notBeforeMs))));
  return { ...message, headers, notBeforeMs: 0 };
}

function sizeOf(fields: PendingMessage['fields']): number {
  const [, value, , key] = fields;
  let bytes = 100 + value!.length + key!.length;
  for (let at = FIXED_FIELDS; at < fields.length; at++) bytes += fields[at]!.length;
  return bytes;
}
