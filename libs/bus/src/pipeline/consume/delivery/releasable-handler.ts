import { invariant } from '@trunkline/kernel';
import type { Handler } from './intercepted-handler.js';

/**
 * Holds a consumer's first handler, and can drop the reference to it. If that handler closes while the handlers of
 * other kinds stay open, the consumer lives on, and must not keep the closed handler's objects in memory.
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
