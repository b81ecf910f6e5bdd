import type { ExternalContextCreator } from '@nestjs/core';
import type { Message } from '@trunkline/bus';
import { isPromise } from '@trunkline/bus/engine';
import { type NestInternals, withOverrides } from './nest-internals.js';
import type { NestParameter } from './parameter-pipes.js';
import { needNoPipes, resultOf } from './fast-path.js';
import type { RunHandler } from '../module/test-hooks.js';

type Filtered = (reason: unknown, payload: unknown, message: Message) => Promise<unknown>;

/**
 * Records the enhancers that Nest applies to one handler. A handler with only filters is called directly, which saves four
 * promises per message. If Nest does not report every kind of enhancer here, its own pipeline runs, so no guard is skipped.
 */
export class EnhancerRecorder {
  /** The context creator with which that handler's pipeline must be created. */
  readonly contexts: ExternalContextCreator;
  #guards: number | undefined;
  #interceptors: number | undefined;
  #unpiped: readonly NestParameter[] | undefined;
  #filtered: Filtered | undefined;

  constructor(contexts: ExternalContextCreator, internals: NestInternals) {
    const { interceptorsContextCreator: interceptors, externalErrorProxy: errors } = internals;
    const createGuardsFn: typeof contexts.createGuardsFn = (guards, ...rest) => {
      this.#guards = guards.length;
      return contexts.createGuardsFn(guards, ...rest);
    };
    const createPipesFn: typeof contexts.createPipesFn = (pipes, parameters) => {
      if (needNoPipes(pipes, parameters)) this.#unpiped = parameters;
      return contexts.createPipesFn(pipes, parameters);
    };
    const create: typeof interceptors.create = (...args) => {
      const created = interceptors.create(...args);
      this.#interceptors = created.length;
      return created;
    };
    const createProxy: typeof errors.createProxy = (target, ...filters) => {
      this.#filtered = (reason, ...given) => errors.createProxy(() => Promise.reject(reason), ...filters)(...given);
      return errors.createProxy(target, ...filters);
    };
    this.contexts = withOverrides(contexts, {
      createGuardsFn,
      createPipesFn,
      interceptorsContextCreator: { create },
      externalErrorProxy: { createProxy },
    });
  }

  /**
   * Returns undefined if the handler has guards, pipes or interceptors. `failed` receives errors that no filter
   * handles.
   */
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
        const result = resultOf(method(...args));
        return isPromise(result) ? settled(result, payload, message) : result;
      } catch (reason) {
        return filtered(reason, payload, message).catch(failed);
      }
    };
  }
}
