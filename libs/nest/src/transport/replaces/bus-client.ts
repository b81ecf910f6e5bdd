import type { ReadPacket, WritePacket } from '@nestjs/microservices';
import { type Bus, type Call, HEADER, type PublishOptions, type SendInterceptor, type Topic } from '@trunkline/bus';
import { waitAtMost } from '@trunkline/bus/engine';
import { StreamedReply, busInternals, isInternalName } from '@trunkline/bus/internal';
import { type Clock, channelFor, utf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { createBus } from '../../module/create-bus.js';
import type { TrunklineClientOptions } from '../client-options.js';
import { markAsJson } from '../json-values.js';
import { StartupGate } from '../startup-gate.js';
import { topicOf } from '../topic-name.js';
import { toRpcError } from './call-errors.js';
import { type UnwrappedPacket, unwrap } from './envelope.js';
import { patternCall, patternTopic } from './pattern-contracts.js';

/** How long a pattern is taken to have no call, before it is looked up again. */
const RECHECK_MS = 5_000;
/** After this, the request is sent as a call, whose deadline reports the outage. */
const LOOKUP_TIMEOUT_MS = 2_000;
const SPARE_CONTROLLERS_MAX = 256;
const EXPIRES_AT = Symbol('trunkline:expires-at');

type Callback = (packet: WritePacket) => void;

/** Sends a request as a record of its pattern's topic, and returns the function that stops waiting for it. */
type SendAsRecord = (route: string, packet: ReadPacket, callback: Callback) => () => void;

/** What the client knows of one pattern. */
interface Target {
  readonly route: string;
  readonly topic: Topic<unknown>;
  readonly call: Call<unknown, unknown>;
  isCall: boolean;
  hasEmitted: boolean;
  lookup?: { readonly atMs: number; readonly done: Promise<void> };
}

/** The client's side of `replaces`: an emit is a `publish`, and a send is a `request`. */
export class BusClient {
  readonly bus: Bus;
  readonly #clock: Clock;
  readonly #targets = new Map<string, Target>();
  /** Those of requests that have had their only reply. Creating a signal is a large part of a request's cost. */
  readonly #spareControllers: AbortController[] = [];

  constructor(
    private readonly options: TrunklineClientOptions,
    private readonly sendAsRecord: SendAsRecord,
  ) {
    const sendInterceptors = [...(options.sendInterceptors ?? []), addEventHeaders];
    // The clients and the server of a process usually have one service name, so their series would collide.
    this.bus = createBus({ metrics: false, ...options, sendInterceptors });
    this.#clock = options.clock ?? nodeClock;
  }

  async emit(route: string, packet: ReadPacket, key: PublishOptions['key']): Promise<void> {
    const target = this.#targetOf(route);
    const { payload, headers, expirationMs } = this.#unwrap(target, packet);
    StartupGate.beforeSend(target.topic.name, false);
    if (!target.hasEmitted && isInternalName(target.topic.name)) {
      const advice = 'handle it by its exact name';
      this.bus.logger.warn(`${route}: wildcards skip this pattern, which is named like an internal channel; ${advice}`);
    }
    target.hasEmitted = true;
    await this.bus.publish(target.topic, payload, {
      ...(key !== undefined && { key }),
      ...(headers !== undefined && { headers }),
      ...(expirationMs !== undefined && { [EXPIRES_AT]: Math.ceil(this.#clock.nowMs()) + expirationMs }),
    });
  }

  /** Returns the function that cancels the request. */
  send(route: string, packet: ReadPacket, callback: Callback): () => void {
    const cancellation = this.#spareControllers.pop() ?? new AbortController();
    let hasEnded = false;
    const respond: Callback = (response) => {
      hasEnded = response.isDisposed === true;
      callback(response);
    };
    this.#request(route, packet, cancellation, respond).catch((reason: unknown) =>
      respond({ err: toRpcError(reason), isDisposed: true }),
    );
    // An abort builds an exception, which is too slow for the end of every request.
    return () => void (hasEnded || cancellation.abort());
  }

  async #request(route: string, packet: ReadPacket, cancellation: AbortController, respond: Callback): Promise<void> {
    const { signal } = cancellation;
    const target = this.#targetOf(route);
    const { payload, headers } = this.#unwrap(target, packet);
    StartupGate.beforeSend(target.call.name, true);
    if (!target.isCall) await this.#lookUp(target);
    if (!target.isCall && !signal.aborted && this.bus.health().state === 'running') {
      const stop = this.sendAsRecord(route, { ...packet, data: payload, metadata: headers ?? {} }, respond);
      return signal.addEventListener('abort', stop);
    }
    const reply = await this.bus.request(
      target.call,
      payload,
      headers === undefined ? { signal } : { signal, headers },
    );
    if (!(reply instanceof StreamedReply)) {
      this.#recycle(cancellation);
      return respond({ response: reply, isDisposed: true });
    }
    for await (const response of reply.items) respond({ response });
    respond({ isDisposed: true });
  }

  /** An application's interceptor may still hold the signal. */
  #recycle(controller: AbortController): void {
    const isUnused = !controller.signal.aborted && this.options.sendInterceptors === undefined;
    if (isUnused && this.#spareControllers.length < SPARE_CONTROLLERS_MAX) this.#spareControllers.push(controller);
  }

  /**
   * A topic without a control channel belongs to an `@EventPattern`, or to a server without `replaces`. Both respond only to
   * records. A call would also create that channel, which hides the topic from the subscribers of a `topicPattern`.
   */
  #lookUp(target: Target): Promise<void> {
    const atMs = this.#clock.monotonicMs();
    if (target.lookup !== undefined && atMs < target.lookup.atMs + RECHECK_MS) return target.lookup.done;
    const isFirst = target.lookup === undefined;
    const done = this.#isPlainTopic(this.bus.channelOf(target.call)).then((isPlain = !isFirst) => {
      target.isCall = !isPlain;
      if (!isPlain || !isFirst) return;
      const advice = 'handle it with @MessagePattern on a server that has replaces';
      const effect = this.options.redeliver === false ? ', so they can run twice despite redeliver: false' : '';
      this.bus.logger.warn(`${target.route}: its requests are stored in full and are not routed${effect}; ${advice}`);
    });
    target.lookup = { atMs, done };
    return done;
  }

  /** Resolves with undefined if the engine does not respond. */
  async #isPlainTopic(name: string): Promise<boolean | undefined> {
    const { hasChannel } = busInternals(this.bus).connection.engine.capabilities;
    let isPlain: boolean | undefined;
    const lookup = async (): Promise<void> => {
      isPlain = (await hasChannel(name)) && !(await hasChannel(channelFor(name, 'control')));
    };
    await waitAtMost(
      this.#clock,
      LOOKUP_TIMEOUT_MS,
      lookup().catch(() => {}),
    );
    return isPlain;
  }

  #targetOf(route: string): Target {
    let target = this.#targets.get(route);
    if (target === undefined) {
      const { timeoutMs, record = 'payloads' } = this.options;
      const name = topicOf(route);
      // A record would break the promise of an explicit `record`.
      target = {
        route,
        topic: patternTopic(name),
        call: patternCall(name, this.options, timeoutMs),
        isCall: record !== 'payloads',
        hasEmitted: false,
      };
      this.#targets.set(route, target);
    }
    return target;
  }

  #unwrap({ route, topic }: Target, packet: ReadPacket): UnwrappedPacket {
    return unwrap(packet, this.options.headers, route === topic.name ? undefined : route);
  }
}

/** Adds the reserved headers that the options of `publish` cannot set. */
const addEventHeaders: SendInterceptor = (next) => (exchange) => {
  if (exchange.kind !== 'publish') return next(exchange);
  markAsJson(exchange.headers);
  const expiresAtMs: unknown = Reflect.get(exchange.options, EXPIRES_AT);
  if (typeof expiresAtMs === 'number') exchange.headers.set(HEADER.expiresAt, utf8(String(expiresAtMs)));
  return next(exchange);
};
