import type { Connection, Waiting } from '../../core/lifetime/send-queues.js';
import type { TrackedEnqueueOptions } from '../../core/options/send-options.js';
import type { SendLimit } from '../../core/send-limit.js';
import type { OneWayContract, PreparedMessage } from './message-builder.js';

/** Takes a built message. It runs inside the send interceptors, which may cause several calls, or none. */
export type Output = (prepared: PreparedMessage) => Promise<unknown>;

/** Leads a send through whatever it must wait for, and then calls {@link PendingSend.to}. Throws or rejects. */
export type Route<T> = (send: PendingSend) => Promise<T>;

interface Builder {
  build(contract: OneWayContract, payload: unknown, options: TrackedEnqueueOptions, output: Output): Promise<unknown>;
}

/**
 * An event or job on its way to the engine or the outbox. Its call does two things: the route takes its place in the
 * order of sends, and its message is built. So a send that must wait keeps only bytes, and an invalid one fails
 * immediately.
 */
export class PendingSend implements Waiting {
  connection: Connection | undefined;
  withdraw: Waiting['withdraw'];
  /** Set once the route has ended. */
  #output: Output | undefined;
  /** Set if the message was built before the route had ended. */
  #ahead: { readonly building: Promise<unknown>; readonly built: ((output: Output) => void)[] } | undefined;
  /** Set while the send counts towards a limit. */
  #counted: { readonly limit: SendLimit; readonly bytes: number } | undefined;

  constructor(
    private readonly builder: Builder,
    readonly contract: OneWayContract,
    private payload: unknown,
    readonly options: TrackedEnqueueOptions,
  ) {}

  /** Settles like the route. The send counts towards `limit` while it waits. Throws or rejects. */
  run<T>(route: Route<T>, limit?: SendLimit): Promise<T> {
    const routed = route(this);
    return this.#output === undefined ? this.#buildAhead(routed, route, limit) : routed;
  }

  /** Passes the message to `output`, synchronously unless its build waits. Settles like the send interceptors. */
  to(output: Output): Promise<unknown> {
    this.#output = output;
    this.#count(undefined);
    if (this.#ahead === undefined) return this.#build(output);
    for (const resume of this.#ahead.built.splice(0)) resume(output);
    return this.#ahead.building;
  }

  #build(output: Output): Promise<unknown> {
    const { payload } = this;
    this.payload = undefined;
    return this.builder.build(this.contract, payload, this.options, output);
  }

  /** Replaces what the send has counted so far. Throws `OVERLOADED`. */
  #count(limit: SendLimit | undefined, bytes = 0): void {
    this.#counted?.limit.remove(this.#counted.bytes);
    this.#counted = undefined;
    if (limit === undefined) return;
    limit.check(this.contract.name);
    limit.add(bytes);
    this.#counted = { limit, bytes };
  }

  async #buildAhead<T>(routed: Promise<T>, route: Route<T>, limit: SendLimit | undefined): Promise<T> {
    const { contract, options } = this;
    const built: ((output: Output) => void)[] = [];
    const keep: Output = (prepared) => {
      if (this.#output !== undefined) return this.#output(prepared);
      this.#count(limit, prepared.message.value?.byteLength);
      return new Promise((resolve) => built.push((output) => resolve(Promise.try(output, prepared))));
    };
    // An interceptor that retries after the route has failed starts a new route.
    const retry: Output = (prepared) => {
      const builder: Builder = { build: (_contract, _payload, _options, output) => output(prepared) };
      return (routed = new PendingSend(builder, contract, undefined, options).run(route, limit));
    };
    const failed = (reason: unknown): Promise<unknown> => {
      if (this.#output !== undefined) throw reason;
      return this.to(() => {
        this.#output = retry;
        return Promise.reject(reason);
      });
    };
    const building = Promise.try(() => {
      limit?.check(contract.name);
      const sending = this.#build(keep);
      if (this.#counted === undefined) this.#count(limit); // The build is waiting, so its size is not known yet.
      return sending;
    });
    this.#ahead = { building, built };
    try {
      await Promise.race([building, routed.catch(failed)]);
      return await routed;
    } catch (reason) {
      this.#count(undefined);
      this.withdraw?.(reason);
      throw reason;
    }
  }
}
