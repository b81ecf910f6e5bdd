// Requests whose caller gets a response while their work continues, as it does after a Nest interceptor's timeout.
import type { Delivery } from '../engine.js';
import { DeliveredMessage } from './message.js';

const runs = new WeakMap<Delivery, Promise<void>>();

/**
 * Keeps a request's slot after its response, and makes a shutdown wait, until `ended` resolves. Call it before the handler
 * returns. `ended` must not reject.
 */
export function continueAfterResponse(message: unknown, ended: Promise<void>): void {
  if (!(message instanceof DeliveredMessage)) return;
  const { delivery } = message;
  const all: Promise<void> = Promise.all([runs.get(delivery), ended]).then(() => {
    if (runs.get(delivery) === all) runs.delete(delivery);
  });
  runs.set(delivery, all);
}

/** The work of a request that continues after its response, if there is any. */
export function remainingWork(delivery: Delivery): Promise<void> | undefined {
  return runs.get(delivery);
}

/** Calls `end` once a request has no remaining work, which is usually immediately. */
export function afterRemainingWork(delivery: Delivery, end: () => void): void {
  const work = runs.get(delivery);
  if (work === undefined) end();
  else void work.then(end);
}

/**
 * Like {@link remainingWork}, but also resolves when a shutdown stops waiting. The request is then acknowledged, because
 * another responder would repeat it for a caller that has its response.
 */
export function untilSlotIsFree(message: unknown): Promise<void> | undefined {
  if (!(message instanceof DeliveredMessage)) return undefined;
  const work = runs.get(message.delivery);
  if (work === undefined) return undefined;
  const { original } = message;
  return new Promise((resolve) => {
    const resolveIfGivenUp = (): void => {
      if (original.isPastDrain || original.isAbandoned) resolve();
    };
    original.signals.onAbort = resolveIfGivenUp;
    resolveIfGivenUp();
    void work.then(resolve);
  });
}
