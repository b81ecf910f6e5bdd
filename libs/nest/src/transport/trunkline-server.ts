import {
  type CustomTransportStrategy,
  KafkaHeaders,
  KafkaParser,
  KafkaRetriableException,
  type MessageHandler,
  type MsPattern,
  type ReadPacket,
  Server,
  Transport,
} from '@nestjs/microservices';
import { NO_MESSAGE_HANDLER } from '@nestjs/microservices/constants.js';
import { KafkaRequestDeserializer } from '@nestjs/microservices/deserializers/kafka-request.deserializer.js';
import { KafkaRequestSerializer } from '@nestjs/microservices/serializers/kafka-request.serializer.js';
import {
  type Bus,
  type BusHealth,
  HEADER,
  type HandlerLane,
  type Message,
  Outbox,
  bytes,
  limitsOf,
  topic,
} from '@trunkline/bus';
import { utf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { type Observable, lastValueFrom } from 'rxjs';
import { misuse } from '../errors.js';
import { makeBus } from '../trunkline.module.js';
import { type Answer, Answers, asError } from './answers.js';
import { type KafkaPacket, outgoing, recordOf } from './packets.js';
import { type ReplyTo, replyToOf } from './reply-to.js';
import { markAsEvent, preserveRpcOutcomes } from './rpc-outcomes.js';
import type { TrunklineServerOptions } from './server-options.js';
import { StartupGate } from './startup-gate.js';
import { topicOf } from './topic-name.js';
import { TrunklineContext } from './trunkline-context.js';

/** How long running handlers may take to finish when the server closes, ms, when the options do not say. */
const DRAIN_MS = 10_000;

/**
 * Runs `@MessagePattern` and `@EventPattern` controllers over any engine of the bus:
 * `app.connectMicroservice({ strategy: new TrunklineServer({ service: 'billing', engine: kafka({ brokers }) }) })`.
 *
 * Patterns, packets, headers and errors are those of Nest's Kafka transport, so that both may share a broker. Each pattern
 * is a lane of its own, in the group `<topic>.<service>`. An event is acknowledged when its handler is through; one that
 * throws is tried again by the retry policy, then dead-lettered. A request is acknowledged when its answers are written.
 */
export class TrunklineServer
  extends Server<Record<string, () => void>, 'connected' | 'disconnected'>
  implements CustomTransportStrategy
{
  override readonly propagatesEventHandlerErrors = true;
  /** The bus that the handlers are on: its health, its dead letters. */
  readonly bus: Bus;
  /** @internal Lets the application's lifecycle delay the handlers until start-up has finished. */
  readonly startupGate: StartupGate;
  readonly #options: TrunklineServerOptions;
  readonly #parser: KafkaParser;
  readonly #outbox: Outbox;

  /** Throws `MISUSE` for a wrong name, limit or policy. */
  constructor(options: TrunklineServerOptions) {
    super();
    preserveRpcOutcomes();
    const { engine, limits, parser, transportId = Transport.KAFKA } = options;
    this.#options = options;
    this.transportId = transportId;
    this.bus = makeBus(options);
    this.startupGate = new StartupGate(this.bus);
    this.#outbox = new Outbox(engine, limitsOf(limits, engine));
    this.#parser = new KafkaParser({ keepBinary: parser?.keepBinary ?? false });
    this.serializer = options.serializer ?? new KafkaRequestSerializer();
    this.deserializer = options.deserializer ?? new KafkaRequestDeserializer();
  }

  /** Resolves the start of the microservice once every handler reads; hands `callback` what is wrong otherwise. */
  async listen(callback: (error?: unknown) => void): Promise<void> {
    try {
      const handlers = new Map<string, HandlerLane>();
      for (const [route, handler] of this.messageHandlers)
        handlers.set(topicOf(route), this.#subscribe(route, handler));
      await this.startupGate.start(handlers);
    } catch (reason) {
      return callback(reason);
    }
    this._status$.next('connected');
    callback();
  }

  /** Stops fetching, lets running handlers finish, acknowledges, closes. */
  async close(): Promise<void> {
    this.startupGate.cancel();
    await this.bus.drain(this.#options.drainMs ?? DRAIN_MS);
    this._status$.next('disconnected');
  }

  /** Stops fetching and lets running handlers finish. `TrunklineModule` calls it before the first destroy hook. */
  stopConsuming(): Promise<void> {
    this.startupGate.cancel();
    return this.bus.handlerControl.stop(this.#options.drainMs ?? DRAIN_MS);
  }

  health(): BusHealth {
    return this.bus.health();
  }

  on(event: string): never {
    throw misuse(`TrunklineServer has no event "${event}"; look at status, or health()`);
  }

  /** The bus. */
  unwrap<T = Bus>(): T {
    return this.bus as T;
  }

  /** Throws `MISUSE` for a regular expression: groups are made for topics, not for whatever may come. */
  override addHandler(pattern: MsPattern | RegExp, callback: MessageHandler, isEvent = false, extras = {}): void {
    if (pattern instanceof RegExp)
      throw misuse(`the pattern ${String(pattern)} is no topic; name the topics one by one`);
    super.addHandler(pattern, callback, isEvent, extras);
  }

  #subscribe(route: string, handler: MessageHandler): HandlerLane {
    const { concurrency, order } = this.#options;
    const isEvent = handler.isEventHandler === true;
    const from = this.#options.from ?? (isEvent ? 'earliest' : 'latest');
    return this.bus.subscribe(
      topic(topicOf(route), bytes(), { tombstones: true }),
      (_value, message) => this.#handle(route, message),
      { from, ...(concurrency !== undefined && { concurrency }), ...(order !== undefined && { order }) },
    );
  }

  async #handle(route: string, message: Message): Promise<void> {
    if (Number(message.header(HEADER.deadline) ?? Infinity) <= (this.#options.clock ?? nodeClock).nowMs()) return;
    const record = this.#parser.parse<ParsedRecord>(recordOf(message, message.keyBytes, message.raw));
    const packet = await this.deserializer.deserialize(record, { channel: route });
    const handler = this.messageHandlers.get(
      route === packet.pattern ? route : this.getRouteFromPattern(packet.pattern),
    );
    const context = new TrunklineContext(record, message);
    // Without an address for the answer it is an event, whatever the handler was made for.
    const replyTo = handler?.isEventHandler === true ? undefined : replyToOf(message.headers);
    if (replyTo !== undefined) return await this.#answer(handler, packet, context, replyTo);
    if (handler === undefined) throw misuse(`no handler for the pattern ${this.normalizePattern(packet.pattern)}`);
    markAsEvent(context);
    await this.#hooked(context, async () => {
      const result = this.#run(handler, packet, context);
      await lastValueFrom(result, { defaultValue: undefined }).catch((reason: unknown) => {
        throw asError(reason);
      });
    });
  }

  async #answer(
    handler: MessageHandler | undefined,
    packet: ReadPacket,
    context: TrunklineContext,
    replyTo: ReplyTo,
  ): Promise<void> {
    const send = (answer: Answer): Promise<void> => this.#send(answer, replyTo);
    if (handler === undefined) return await send({ err: NO_MESSAGE_HANDLER, isDisposed: true });
    const isThrown = (error: unknown): boolean => error instanceof KafkaRetriableException;
    await this.#hooked(context, () =>
      new Answers(send, isThrown).of(this.#run(handler, packet, context), context.message.signal),
    );
  }

  #run(handler: MessageHandler, packet: ReadPacket, context: TrunklineContext): Observable<unknown> {
    return this.transformToObservable(handler(packet.data, context) as Promise<unknown>);
  }

  /** Runs a handler between Nest's processing hooks, which Nest 11.0 does not have. */
  #hooked(context: TrunklineContext, run: () => Promise<void>): Promise<void> {
    if (typeof this.onProcessingStartHook !== 'function') return run();
    const transportId = this.transportId ?? Transport.KAFKA;
    // The start hook need not return the result of its callback.
    return new Promise((resolve, reject) => {
      const started: unknown = this.onProcessingStartHook(transportId, context, async () => {
        await run().then(resolve, reject);
        this.onProcessingEndHook?.(transportId, context);
      });
      Promise.resolve(started).catch(reject);
    });
  }

  /** An answer that cannot be sent is logged: its caller times out, and the handler has done its work. */
  async #send(answer: Answer, { channel, partition, correlationId }: ReplyTo): Promise<void> {
    try {
      const packet = (await this.serializer.serialize(answer.response as never)) as KafkaPacket;
      const headers = new Map([[KafkaHeaders.CORRELATION_ID as string, correlationId]]);
      if (answer.err !== undefined) headers.set(KafkaHeaders.NEST_ERR, utf8(errorText(answer.err)));
      if (answer.isDisposed === true) headers.set(KafkaHeaders.NEST_IS_DISPOSED, new Uint8Array(1));
      // Nest cannot tell an end from a last null; a client of ours reads it here.
      if (!('response' in answer)) headers.set(HEADER.frame, utf8('end'));
      const message = outgoing(channel, packet, headers);
      // Several answers keep their order: in their partition, or by their key.
      const place = partition === undefined ? { key: message.key ?? correlationId } : { partition };
      await this.#outbox.send({ ...message, ...place });
    } catch (reason) {
      this.logger.error(`an answer to ${channel} cannot be sent: ${asError(reason).message}`);
    }
  }
}

type ParsedRecord = ReturnType<TrunklineContext['getMessage']>;

/** As Nest writes it: objects as JSON. An `Error` has its text in it, which JSON alone leaves out. */
function errorText(error: unknown): string {
  if (typeof error === 'string') return error;
  const said: unknown = error instanceof Error ? { status: 'error', message: error.message } : error;
  return JSON.stringify(said) ?? 'error';
}
