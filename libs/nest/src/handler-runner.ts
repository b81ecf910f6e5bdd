import { ContextIdFactory, type ExternalContextCreator, ModuleRef, type ModulesContainer } from '@nestjs/core';
import type { Message } from '@trunkline/bus';
import { checkDeclaredEnhancers } from './declared-enhancers.js';
import { outcomeOf } from './errors.js';
import { type FoundHandler, type HostModule, isSingleton } from './explorer.js';
import type { WithGlobals } from './global-enhancers.js';
import { type HandlerPipeline, handlerPipeline } from './handler-pipeline.js';
import type { RunHandler } from './wiring.js';

export { CONTEXT_TYPE } from './handler-pipeline.js';

/** What request-scoped providers get when they inject Nest's `REQUEST`. */
export interface TrunklineRequest {
  readonly payload: unknown;
  readonly message: Message;
}

/** Runs handler methods through Nest's guards, pipes, interceptors and filters, request scope included. */
export class HandlerRunner {
  readonly #contexts: ExternalContextCreator;
  readonly #modules: ModulesContainer;
  readonly #withGlobals: WithGlobals;

  constructor(contexts: ExternalContextCreator, modules: ModulesContainer, withGlobals: WithGlobals) {
    this.#withGlobals = withGlobals;
    this.#contexts = contexts;
    this.#modules = modules;
  }

  /** Returns the handler as a function of payload and message. `isCall` decides how Nest's HTTP errors are reported. */
  runner(handler: FoundHandler, isCall: boolean): RunHandler {
    const failed = (reason: unknown): never => {
      throw outcomeOf(reason, isCall);
    };
    const { wrapper } = handler;
    const [moduleKey, host] = this.#hostOf(handler);
    checkDeclaredEnhancers(handler, host);
    const pipeline = handlerPipeline(this.#contexts, handler, moduleKey);
    if (isSingleton(wrapper)) return this.#withGlobals(() => pipeline.singleton(wrapper.instance, failed));
    const run = requestScoped(handler, host, pipeline, this.#withGlobals);
    return (payload, message) => run(payload, message).catch(failed);
  }

  #hostOf({ wrapper, where }: FoundHandler): readonly [string, HostModule] {
    for (const entry of this.#modules.entries()) if (entry[1] === wrapper.host) return entry;
    throw new Error(`${where} does not belong to a module`);
  }
}

/** Resolves a request-scoped or transient handler, with its dependencies, for each message. */
function requestScoped(
  { wrapper }: FoundHandler,
  host: HostModule,
  pipeline: HandlerPipeline,
  withGlobals: WithGlobals,
): (payload: unknown, message: Message) => Promise<unknown> {
  // The ModuleRef of the handler's own module: another module may provide the same token.
  const moduleRef = host.getProviderByKey<ModuleRef>(ModuleRef).instance;
  const isDurable = wrapper.isDependencyTreeDurable();
  return async (payload, message) => {
    const request: TrunklineRequest = { payload, message };
    const contextId = ContextIdFactory.getByRequest(request);
    const parent: unknown = contextId.payload;
    moduleRef.registerRequestByContextId(isDurable ? parent : Object.assign(request, parent), contextId);
    const instance = await moduleRef.resolve<object>(wrapper.token, contextId, { strict: true });
    return withGlobals(() => pipeline.scoped(instance, contextId))(payload, message);
  };
}
