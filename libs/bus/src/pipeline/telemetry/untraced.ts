import type { BusContext } from '../../core/context.js';

/** Sends the message of a schedule without the active trace, so that each run starts its own. */
export function sendUntraced<T>({ capabilities: { runtime } }: BusContext['engine'], send: () => T): T {
  return runtime.untraced === undefined ? send() : runtime.untraced(send);
}
