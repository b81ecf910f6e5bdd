import { ClientProxy, KafkaHeaders, KafkaParser, type ReadPacket, type WritePacket } from '@nestjs/microservices';
import { KafkaResponseDeserializer } from '@nestjs/microservices/deserializers/kafka-response.deserializer.js';
import { KafkaRequestSerializer } from '@nestjs/microservices/serializers/kafka-request.serializer.js';
import {
  type Delivery,
  type Engine,
  HEADER,
  type LimitOptions,
  type Limits,
  Outbox,
  TrunklineError,
  limitsOf,
} from '@trunkline/bus';
import { type Clock, type Random, utf8 } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type Observable, from } from 'rxjs';
import { misuse } from '../errors.js';
import { sharedEngine } from '../shared-engine.js';
import { type KafkaPacket, outgoing, recordOf } from './packets.js';
import { ReplyInbox, anyPartition } from './reply-inbox.js';
import { type PartitionForm, partitionBytes } from './reply-to.js';
import type { PacketOptions } from './server-options.js';
import { StartupGate } from './startup-gate.js';
import { topicOf } from './topic-name.js';

/** What a `TrunklineClient` takes. */
export interface TrunklineClientOptions extends PacketOptions {
  /** The service that asks: its answers come in `<service>.replies`. */
  readonly service: string;
  /** May be the one of the module, of a `TrunklineServer` or of other clients, too. */
  readonly engine: Engine;
  /** The longest silence of a responder, before its first answer and between two. Default 30,000. */
  readonly timeoutMs?: number;
  /** How `kafka_replyPartition` is written. `text` (default): for responders of Nest and ours; `int32`: of Spring and ours. */
  readonly replyPartition?: PartitionForm;
  readonly limits?: LimitOptions;
  /** Missing: Node's. */
  readonly clock?: Clock;
  readonly random?: Random;
}

const TIMEOUT_MS = 30_000;

/** A request that waits for answers. */
interface Pending {
  readonly callback: (packet: WritePacket) => void;
  timer: { cancel(): void };
}

/**
 * Nest's `ClientProxy` over any engine of the bus:
 * `ClientsModule.register([{ name: 'BILLING', customClass: TrunklineClient, options: { service: 'shop', engine } }])`.
 *
 * `emit` resolves when the engine is answerable for the event. `send` asks whoever has the pattern, be it a
 * `TrunklineServer` or Nest's Kafka transport on the same broker, and fails with `TIMED_OUT` after a silence of `timeoutMs`.
 */
export class TrunklineClient extends ClientProxy {
  readonly #options: TrunklineClientOptions;
  readonly #engine: Engine;
  readonly #clock: Clock;
  readonly #limits: Limits;
  readonly #outbox: Outbox;
  readonly #inbox: ReplyInbox;
  readonly #parser: KafkaParser;
  readonly #pending = new Map<string, Pending>();
  #connecting: Promise<Engine> | undefined;

  constructor(options: TrunklineClientOptions) {
    super();
    const { service, engine, limits, parser, clock = nodeClock, random = nodeRandom, timeoutMs = TIMEOUT_MS } = options;
    if (!/^[a-zA-Z0-9._-]{1,100}$/.test(service)) throw misuse(`service "${service}": 1 to 100 of a-z A-Z 0-9 . _ -`);
    if (!(timeoutMs >= 1)) throw misuse(`timeoutMs is ${timeoutMs}; give 1 or more`);
    this.#options = options;
    this.#engine = sharedEngine(engine);
    this.#clock = clock;
    this.#limits = limitsOf(limits, engine);
    this.#outbox = new Outbox(engine, this.#limits);
    this.#inbox = new ReplyInbox(service, anyPartition(random), engine, (answer) => this.#receive(answer));
    this.#parser = new KafkaParser({ keepBinary: parser?.keepBinary ?? false });
    this.serializer = options.serializer ?? new KafkaRequestSerializer();
    this.deserializer = options.deserializer ?? new KafkaResponseDeserializer();
  }

  /** Rejects when the engine is out of reach; the next call tries again. */
  async connect(): Promise<Engine> {
    this.#connecting ??= this.#engine.start().then(() => {
      this._status$.next('connected');
      return this.#engine;
    });
    try {
      return await this.#connecting;
    } catch (reason) {
      this.#connecting = undefined;
      throw reason;
    }
  }

  /** Requests that wait fail with `CLOSED`; what was emitted is sent. */
  async close(): Promise<void> {
    for (const id of this.#pending.keys()) {
      this.#settle(id, { err: new TrunklineError('CLOSED', 'the client was closed before the answer came') });
    }
    if (this.#connecting === undefined) return;
    await this.#connecting.catch(() => {});
    this.#connecting = undefined;
    await this.#inbox.close();
    await this.#outbox.idle();
    await this.#engine.close();
    this._status$.next('disconnected');
  }

  /** Nothing has to be told before: it is here for code that was written for Nest's Kafka client. */
  subscribeToResponseOf(_pattern: unknown): void {}

  /** Several events at once, as Nest's Kafka client takes them. */
  emitBatch<T = unknown>(pattern: unknown, { messages }: { readonly messages: readonly T[] }): Observable<void> {
    const sent = this.connect().then(async () => {
      await Promise.all(messages.map((data) => this.dispatchEvent(this.createPacket(pattern, data))));
    });
    sent.catch(() => {}); // Whoever subscribes is told; nobody has to.
    return from(sent);
  }

  /** The engine. */
  unwrap<T = Engine>(): T {
    return this.#engine as T;
  }

  protected async dispatchEvent<T>(packet: ReadPacket): Promise<T> {
    await this.#send(packet, new Map());
    return undefined as T;
  }

  protected publish(partial: ReadPacket, callback: (packet: WritePacket) => void): () => void {
    const { id, ...packet } = this.assignPacketId(partial);
    if (this.#pending.size >= this.#limits.requestsPendingMax) {
      const text = `${this.#pending.size} requests wait for answers (limits.requestsPendingMax); await earlier ones first`;
      callback({ err: new TrunklineError('OVERLOADED', text) });
      return () => {};
    }
    this.#pending.set(id, { callback, timer: this.#timer(id, packet.pattern) });
    this.#ask(id, packet).catch((err: unknown) => this.#settle(id, { err }));
    return () => this.#forget(id);
  }

  async #ask(id: string, packet: ReadPacket): Promise<void> {
    await this.#inbox.open();
    const { timeoutMs = TIMEOUT_MS, replyPartition = 'text' } = this.#options;
    const headers = new Map([
      [KafkaHeaders.CORRELATION_ID as string, utf8(id)],
      [KafkaHeaders.REPLY_TOPIC, utf8(this.#inbox.channel)],
      [KafkaHeaders.REPLY_PARTITION, partitionBytes(this.#inbox.partition, replyPartition)],
      [HEADER.deadline, utf8(String(this.#clock.nowMs() + timeoutMs))],
    ]);
    if (this.#pending.has(id)) await this.#send(packet, headers);
  }

  async #send({ pattern, data, metadata }: ReadPacket, own: ReadonlyMap<string, Uint8Array>): Promise<void> {
    const route = this.normalizePattern(pattern as string);
    const channel = topicOf(route);
    StartupGate.beforeSend(channel, own.has(KafkaHeaders.REPLY_TOPIC));
    await this.#engine.ensure([{ channel }]);
    const packet = (await this.serializer.serialize(data as never, { pattern: route })) as KafkaPacket;
    await this.#outbox.send(outgoing(channel, { ...packet, headers: { ...metadata, ...packet.headers } }, own));
  }

  async #receive(delivery: Delivery): Promise<void> {
    const id = delivery.headers.get(KafkaHeaders.CORRELATION_ID);
    if (id === undefined || !this.#pending.has(Buffer.from(id).toString())) return;
    const record = this.#parser.parse<unknown>(recordOf(delivery, delivery.key, delivery.value));
    const packet = await this.deserializer.deserialize(record);
    const { err, response, isDisposed = false } = packet;
    if (err !== undefined) return this.#settle(packet.id, { err });
    const isEnd = isDisposed && delivery.headers.has(HEADER.frame);
    if (isDisposed) return this.#settle(packet.id, isEnd ? { isDisposed } : { response, isDisposed });
    const pending = this.#pending.get(packet.id);
    if (pending === undefined) return;
    pending.timer.cancel();
    pending.timer = this.#timer(packet.id, delivery.channel);
    pending.callback({ response });
  }

  #timer(id: string, pattern: unknown): { cancel(): void } {
    const { timeoutMs = TIMEOUT_MS } = this.#options;
    return this.#clock.after(timeoutMs, () => {
      const text = `${JSON.stringify(pattern)}: no answer within ${timeoutMs} ms (timeoutMs)`;
      this.#settle(id, { err: new TrunklineError('TIMED_OUT', text) });
    });
  }

  /** The last thing that a request hears. */
  #settle(id: string, packet: WritePacket): void {
    const pending = this.#pending.get(id);
    this.#forget(id);
    pending?.callback(packet);
  }

  #forget(id: string): void {
    this.#pending.get(id)?.timer.cancel();
    this.#pending.delete(id);
  }
}
