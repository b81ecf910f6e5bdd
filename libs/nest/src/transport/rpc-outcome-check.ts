import { type MessageHandler, Server } from '@nestjs/microservices';
import { withoutGlobals } from '../pipeline/global-enhancers.js';
import { outcomeProblem, outcomeWarning } from '../pipeline/outcome-check.js';
import { type HandlerContext, IS_HANDLER_CONTEXT } from './handler-context.js';
import type { RpcContexts } from './rpc-enhancers.js';
import { markAsEvent } from './rpc-outcomes.js';

/**
 * Warns if the wrappers of `rpc-outcomes.ts` and `rpc-enhancers.ts` have no effect on a server's handlers. `contexts` is
 * undefined if Nest has bound the handlers without passing through `watchHandlerBinding`.
 */
export async function checkRpcOutcomes(contexts: RpcContexts | undefined, warn: (text: string) => void): Promise<void> {
  const problem = await problemOf(contexts).catch((reason: unknown) => `the check failed with ${String(reason)}`);
  if (problem !== undefined) warn(outcomeWarning('@nestjs/microservices', problem));
}

/** A second copy of Nest bypasses every wrapper, so only the stack distinguishes its calls from the application's. */
export function isCalledByNestBinder(): boolean {
  return /registerPatternHandlers|listeners-controller/.test(String(new Error().stack));
}

async function problemOf(contexts: RpcContexts | undefined): Promise<string | undefined> {
  const config = contexts?.interceptorsContextCreator?.config;
  if (contexts === undefined || config === undefined) return 'Trunkline cannot observe how it runs handlers';
  if (!linksEventHandlers()) return 'a retry may repeat the handlers of an event that have already succeeded';
  return await outcomeProblem(({ instance, method, methodName }) => {
    const context = {
      [IS_HANDLER_CONTEXT]: true,
      message: {},
      getTopic: () => methodName,
    } as unknown as HandlerContext;
    markAsEvent(context);
    const handler = withoutGlobals(config, () => contexts.create(instance, method, '', methodName));
    return (handler as (data: unknown, context: HandlerContext) => unknown)(undefined, context);
  });
}

/** `routes.ts` finds the handlers of one pattern by following `next`, so that it can retry each of them alone. */
function linksEventHandlers(): boolean {
  const server: Server = Reflect.construct(Server, []);
  const first: MessageHandler = () => Promise.resolve();
  const second: MessageHandler = () => Promise.resolve();
  for (const handler of [first, second]) server.addHandler('probe', handler, true);
  return server.getHandlerByPattern('probe')?.next !== undefined;
}
