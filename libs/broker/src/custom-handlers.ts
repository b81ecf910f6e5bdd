import type { AnyApi } from '@trunkline/kafka-protocol';
import type { BrokerComponents } from './components.js';
import * as narrow from './server/handler.js';

// The handler types of the public API. A handler that is passed in `BrokerOptions.handlers` may use any component.

/** The handler of one API. */
export type ApiHandler<A extends AnyApi> = narrow.ApiHandler<A, BrokerComponents>;

/** A handler with its request and response types erased. */
export type AnyHandler = narrow.AnyHandler<BrokerComponents>;

/** Infers and checks a handler's types from its API, and then erases them. */
export function handler<A extends AnyApi>(definition: ApiHandler<A>): AnyHandler {
  return narrow.handler(definition);
}
