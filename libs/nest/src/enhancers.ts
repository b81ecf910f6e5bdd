import { AsyncResource } from 'node:async_hooks';
import type { ExternalContextCreator } from '@nestjs/core/helpers/external-context-creator.js';
import type { ExternalErrorProxy } from '@nestjs/core/helpers/external-proxy.js';
import type { InterceptorsContextCreator } from '@nestjs/core/interceptors/interceptors-context-creator.js';
import { type Message, isPromise } from '@trunkline/bus';
import { type NestParameter, areAtHand, resultOf } from './shortcuts.js';
import type { RunHandler } from './wiring.js';

type Filtered = (reason: unknown, payload: unknown, message: Message) => Promise<unknown>;

/**
 * Notes what Nest puts around one handler. One that has filters only is called directly: Nest's way to it is four promises
 * a message. A Nest that does not show all of it here keeps its own way, so no guard is ever left out.
 */
export class Enhancers {
  /** To make that one handler with. */
  readonly contexts: ExternalContextCreator;
  #guards: number | undefined;
  #interceptors: number | undefined;
  #unpiped: readonly NestParameter[] | undefined;
  #filtered: Filtered | undefined;

  constructor(contexts: ExternalContextCreator) {
    const interceptors = Reflect.get(contexts, 'interceptorsContextCreator') as InterceptorsContextCreator;
    const errors = Reflect.get(contexts, 'externalErrorProxy') as ExternalErrorProxy;
    const createGuardsFn: typeof contexts.createGuardsFn = (guards, ...rest) => {
      this.#guards = guards.length;
      return contexts.createGuardsFn(guards, ...rest);
    };
    const createPipesFn: typeof contexts.createPipesFn = (pipes, parameters) => {
      if (areAtHand(pipes, parameters)) this.#unpiped = parameters;
      return contexts.createPipesFn(pipes, parameters);
    };
    const create: typeof interceptors.create = (...args) => {
      const made = interceptors.create(...args);
      this.#interceptors = made.length;
      return made;
    };
    const createProxy: typeof errors.createProxy = (target, ...filters) => {
      this.#filtered = (reason, ...given) => errors.createProxy(() => Promise.reject(reason), ...filters)(...given);
      return errors.createProxy(target, ...filters);
    };
    this.contexts = Object.assign(Object.create(contexts) as ExternalContextCreator, {
      createGuardsFn,
      createPipesFn,
      interceptorsContextCreator: { create },
      externalErrorProxy: { createProxy },
    });
  }

  /** Undefined when it has guards, pipes or interceptors. `failed` gets what no filter has handled. */
  directCall(method: (...args: unknown[]) => unknown, failed: (reason: unknown) => never): RunHandler | undefined {
    const [parameters, filtered] = [this.#unpiped, this.#filtered];
    if (this.#guards !== 0 || this.#interceptors !== 0) return undefined;
    if (parameters === undefined || filtered === undefined) return undefined;
    const settled = async (running: unknown, payload: unknown, message: Message): Promise<unknown> => {
      try {
        const result = resultOf(await running);
        return isPromise(result) ? await result : result;
      } catch (reason) {
        return await filtered(reason, payload, message).catch(failed);
      }
    };
    return (payload, message) => {
      try {
        const args: unknown[] = [undefined, undefined];
        for (const parameter of parameters) args[parameter.index] = parameter.extractValue(payload, message);
        // A scope of its own: what it enters into an AsyncLocalStorage must not reach the next message.
        const result = resultOf(new AsyncResource('TrunklineHandler').runInAsyncScope(method, undefined, ...args));
        return isPromise(result) ? settled(result, payload, message) : result;
      } catch (reason) {
        return filtered(reason, payload, message).catch(failed);
      }
    };
  }
}
