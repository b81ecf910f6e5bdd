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
  type RegisteredHandler,
  type Message,
  bytes,
  topic,
  topicPattern,
} from '@trunkline/bus';
import { FlowIds, SendBatcher, adaptEngine, resolveLimits, watchRequest } from '@trunkline/bus/engine';
import { utf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { types } from 'node:util';
import { type Observable, lastValueFrom } from 'rxjs';
import { misuse } from '../errors.js';
import { createBus } from '../module/create-bus.js';
import { drainMsOf } from '../module/drain-option.js';
import { type RpcResponse, ResponseSender, asError } from './response-sender.js';
import { checkNoWildcard, routeOptions } from './route-options.js';
import { hasJsonValue, jsonError, jsonPacket, markAsJson, parseJson, usesJsonValues } from './json-values.js';
import { type KafkaPacket, outgoing, recordOf } from './packets.js';
import { type ReplyTo, replyToOf } from './reply-to.js';
import { ReplyTopics } from './reply-topics.js';
import { markAsEvent, preserveRpcOutcomes } from './rpc-outcomes.js';
import type { TrunklineServerOptions } from './server-options.js';
import { StartupGate } from './startup-gate.js';
import { topicOf } from './topic-name.js';
import { TrunklineContext } from './trunkline-context.js';

/**
 * Runs `@MessagePattern` and `@EventPattern` controllers on any engine of the bus.
 *
 * Patterns, packets, headers and errors are those of Nest's Kafka transport, so both can share a broker. With
 * `values: 'json'`, payloads, responses and errors are those of its Redis, NATS and TCP transports. Each topic
 * has its own subscription, in the group `<topic>.<service>`. An event is acknowledged when its handler finishes; if
 * the handler throws, it is retried according to the retry policy and then dead-lettered. A request is acknowledged
 * when its responses have been written.
 *
 * A pattern that is a RegExp matches existing and later topics. As in Nest, a handler for the exact name takes
 * precedence, and otherwise the first RegExp that matches.
 *
 * @example
 * app.connectMicroservice({ strategy: new TrunklineServer({ service: 'billing', engine: kafka({ brokers }) }) });
 */
export class TrunklineServer
  extends Server<Record<string, () => void>, 'connected' | 'disconnected'>
  implements CustomTransportStrategy
{
  override readonly propagatesEventHandlerErrors = true;
  /** The bus that runs the handlers. Use it for health and dead letters. */
  readonly bus: Bus;
  /** @internal Lets the application's lifecycle delay the handlers until start-up has finished. */
  readonly startupGate: StartupGate;
  readonly #options: TrunklineServerOptions;
  readonly #usesJson: boolean;
  readonly #parser: KafkaParser;
  readonly #batcher: SendBatcher;
  readonly #flowIds: FlowIds;
  readonly #replyTopics: ReplyTopics;
  /** The regular expressions among the patterns, by route. */
  readonly #expressions = new Map<string, RegExp>();

  /** @throws {TrunklineError} `MISUSE` for an invalid name, limit or retry policy. */
  constructor(options: TrunklineServerOptions) {
    super();
    preserveRpcOutcomes();
    const { engine, limits, parser, transportId = Transport.KAFKA } = options;
    this.#options = options;
    this.#usesJson = usesJsonValues(options);
    this.transportId = transportId;
    this.bus = createBus(options);
    this.startupGate = new StartupGate(this.bus);
    this.#batcher = new SendBatcher(engine, resolveLimits(limits, engine));
    this.#flowIds = new FlowIds(
      adaptEngine(engine).capabilities,
      resolveLimits(limits, engine),
      options.flowIds ?? true,
    );
    this.#replyTopics = new ReplyTopics(options.replyTopics, adaptEngine(engine), (text) => this.logger.warn(text));
    this.#parser = new KafkaParser({ keepBinary: parser?.keepBinary ?? false });
    this.serializer = options.serializer ?? new KafkaRequestSerializer();
    this.deserializer = options.deserializer ?? new KafkaRequestDeserializer();
  }

  /**
   * Calls `callback` once every handler is consuming or is held until the end of start-up, or with the error that
   * prevented it.
   */
  async listen(callback: (error?: unknown) => void): Promise<void> {
    try {
      const handlers = new Map<string | RegExp, RegisteredHandler>();
      for (const [route, handler] of this.messageHandlers)
        handlers.set(this.#expressions.get(route) ?? topicOf(route), this.#subscribe(route, handler));
      await this.startupGate.start(handlers);
    } catch (reason) {
      return callback(reason);
    }
    this._status$?.next('connected'); // Nest 10 has no status.
    callback();
  }

  /** Stops fetching, lets running handlers finish, acknowledges their messages and closes the bus. */
  async close(): Promise<void> {
    this.startupGate.cancel();
    await this.bus.handlerControl.finishShutdown(drainMsOf(this.#options));
    this._status$?.next('disconnected');
  }

  /** Stops fetching and lets running handlers finish. `TrunklineModule` calls it before the first destroy hook. */
  stopConsuming(): Promise<void> {
    this.startupGate.cancel();
    return this.bus.handlerControl.stop(drainMsOf(this.#options));
  }

  health(): BusHealth {
    return this.bus.health();
  }

  on(event: string): never {
    throw misuse(`TrunklineServer does not emit the event "${event}"; use status or health()`);
  }

  /** Returns the bus. */
  unwrap<T = Bus>(): T {
    return this.bus as T;
  }

  override addHandler(pattern: MsPattern | RegExp, callback: MessageHandler, isEvent = false, extras = {}): void {
    if (!types.isRegExp(pattern)) return super.addHandler(pattern, callback, isEvent, extras);
    // The prefix keeps the route apart from a string pattern that looks like a regular expression.
    const route = `RegExp ${String(pattern)}`;
    this.#expressions.set(route, pattern);
    super.addHandler(route, callback, isEvent, extras);
  }

  #subscribe(route: string, handler: MessageHandler): RegisteredHandler {
    const options = routeOptions(route, handler, this.#options);
    const expression = this.#expressions.get(route);
    if (expression === undefined) {
      if (this.#usesJson) checkNoWildcard(route);
      const contract = topic(topicOf(route), bytes(), { tombstones: true });
      return this.bus.subscribe(contract, (_value, message) => this.#handle(route, route, message), options);
    }
    const pattern = topicPattern(expression, bytes(), { ...this.#options.patterns, tombstones: true });
    return this.bus.subscribe(pattern, (_value, message) => this.#handle(route, message.channel, message), options);
  }

  /** The deserializer takes `channel` as the packet's pattern, unless the message names another. */
  async #handle(route: string, channel: string, message: Message): Promise<void> {
    if (Number(message.header(HEADER.deadline) ?? Infinity) <= (this.#options.clock ?? nodeClock).nowMs()) return;
    const record = this.#parser.parse<ParsedRecord>(recordOf(message, message.keyBytes, message.raw));
    const isJson = this.#isJson(message);
    const packet = isJson
      ? await this.#jsonRequest(channel, message)
      : await this.deserializer.deserialize(record, { channel });
    if (packet === undefined) return;
    const handler = this.messageHandlers.get(
      channel === packet.pattern ? route : this.getRouteFromPattern(packet.pattern),
    );
    const context = new TrunklineContext(isJson ? { ...record, value: packet.data } : record, message, channel);
    // A message without a reply address is an event, even for a `@MessagePattern` handler. Nest's JSON transports
    // also respond to a request for an `@EventPattern` handler.
    const replyTo = handler?.isEventHandler === true && !isJson ? undefined : replyToOf(message.headers);
    if (replyTo !== undefined) return await this.#respond(handler, packet, context, replyTo);
    if (handler === undefined) throw misuse(`no handler for the pattern ${this.normalizePattern(packet.pattern)}`);
    markAsEvent(context);
    await this.#withProcessingHooks(context, async () => {
      const result = this.#run(handler, packet, context);
      await lastValueFrom(result, { defaultValue: undefined }).catch((reason: unknown) => {
        throw asError(reason);
      });
    });
  }

  #isJson(message: Message): boolean {
    return this.#usesJson || hasJsonValue(message.headers);
  }

  /** A value that is not JSON dead-letters an event. A request gets an error response, and the result is undefined. */
  async #jsonRequest(pattern: string, message: Message): Promise<ReadPacket | undefined> {
    try {
      return { pattern, data: parseJson(message.raw) };
    } catch (err) {
      const replyTo = replyToOf(message.headers);
      if (replyTo === undefined) throw err;
      await this.#replyTopics.check(replyTo.channel);
      return void (await this.#send({ err, isDisposed: true }, replyTo, message));
    }
  }

  async #respond(
    handler: MessageHandler | undefined,
    packet: ReadPacket,
    context: TrunklineContext,
    replyTo: ReplyTo,
  ): Promise<void> {
    await this.#replyTopics.check(replyTo.channel);
    const send = (response: RpcResponse): Promise<Error | undefined> => this.#send(response, replyTo, context.message);
    if (handler === undefined) return void (await send({ err: NO_MESSAGE_HANDLER, isDisposed: true }));
    const isHandlerFailure = (error: unknown): boolean => error instanceof KafkaRetriableException;
    await this.#withProcessingHooks(context, () =>
      new ResponseSender(send, isHandlerFailure).sendAll(
        this.#run(handler, packet, context),
        watchRequest(context.message),
      ),
    );
  }

  #run(handler: MessageHandler, packet: ReadPacket, context: TrunklineContext): Observable<unknown> {
    return this.transformToObservable(handler(packet.data, context) as Promise<unknown>);
  }

  /** Runs a handler between Nest's processing hooks, which Nest 11.0 does not have. */
  #withProcessingHooks(context: TrunklineContext, run: () => Promise<void>): Promise<void> {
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

  /** Never rejects. If the response cannot be sent, it logs the error and resolves with it. */
  async #send(
    response: RpcResponse,
    { channel, partition, correlationId }: ReplyTo,
    request: Message,
  ): Promise<Error | undefined> {
    try {
      const isJson = this.#isJson(request);
      const packet = isJson
        ? jsonPacket(response.response)
        : ((await this.serializer.serialize(response.response as never)) as KafkaPacket);
      const headers = new Map([[KafkaHeaders.CORRELATION_ID as string, correlationId]]);
      if (isJson) markAsJson(headers);
      if (response.err !== undefined)
        headers.set(KafkaHeaders.NEST_ERR, utf8((isJson ? jsonError : errorText)(response.err)));
      if (response.isDisposed === true) headers.set(KafkaHeaders.NEST_IS_DISPOSED, new Uint8Array(1));
      // Nest's client cannot distinguish the end from a final null. `TrunklineClient` uses this header to do so.
      if (!('response' in response)) headers.set(HEADER.frame, utf8('end'));
      const message = outgoing(channel, packet, headers);
      this.#flowIds.addTo(message, this.#flowIds.causeOf({ cause: request }));
      // The responses to one request stay in order, because they share a partition or a key.
      const routing = partition === undefined ? { key: message.key ?? correlationId } : { partition };
      await this.#batcher.send({ ...message, ...routing });
      return undefined;
    } catch (reason) {
      const error = asError(reason);
      this.logger.error(`a response to ${channel} could not be sent: ${error.message}`);
      return error;
    }
  }
}

type ParsedRecord = ReturnType<TrunklineContext['getMessage']>;

/**
 * Encodes an error as Nest does, with objects as JSON. An `Error` keeps its message, which `JSON.stringify` would omit.
 */
function errorText(error: unknown): string {
  if (typeof error === 'string') return error;
  const body: unknown = error instanceof Error ? { status: 'error', message: error.message } : error;
  return JSON.stringify(body) ?? 'error';
}
