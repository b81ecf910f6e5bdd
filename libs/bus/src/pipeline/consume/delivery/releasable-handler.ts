import { invariant } from '@trunkline/kernel';
import type { Handler } from './intercepted-handler.js';

/**
 * The handler that a consumer is built around. The consumer outlives it if the handlers of other kinds stay open, and
 * must then not retain what it refers to.
 */
export class ReleasableHandler {
  #handler: Handler | undefined;

  constructor(handler: Handler) {
    this.#handler = handler;
  }

  readonly run: Handler = (payload, message) => {
    const handler = this.#handler;
    invariant(handler !== undefined, 'a handler is released after its last run');
    return handler(payload, message);
  };

  release(): void {
    this.#handler = undefined;
  }
}
