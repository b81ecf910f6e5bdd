import type { BaseRpcContext } from '@nestjs/microservices';
import type { Message } from '@trunkline/bus';
import { TrunklineContext } from './trunkline-context.js';

/** Marks the contexts of a server with `replaces`. */
export const IS_HANDLER_CONTEXT = Symbol('trunkline:handler-context');

/** The `@Ctx()` of a `TrunklineServer`'s handler. Its class depends on the transport that the server replaces. */
export interface HandlerContext extends BaseRpcContext {
  readonly message: Message;
  getTopic(): string;
}

export function isHandlerContext(value: unknown): value is HandlerContext {
  return value instanceof TrunklineContext || IS_HANDLER_CONTEXT in Object(value);
}
