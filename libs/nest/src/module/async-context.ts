import { AsyncResource } from 'node:async_hooks';
import type { BusObserver, Deliver } from '@trunkline/bus';

/** The async context in which this file was loaded, before the application has entered any `AsyncLocalStorage`. */
const ROOT = new AsyncResource('Trunkline');

/**
 * Runs each delivery in a clean async context of its own. An engine calls `deliver` from whichever context woke it up,
 * which may be that of a sender or of the previous message.
 */
export function isolated(deliver: Deliver): Deliver {
  // Before Node 24, `enterWith` writes to the current resource, so deliveries cannot share one.
  const inOwnScope: Deliver = (delivery) =>
    new AsyncResource('TrunklineDelivery').runInAsyncScope(deliver, undefined, delivery);
  return (delivery) => ROOT.runInAsyncScope(inOwnScope, undefined, delivery);
}

/**
 * Returns an observer that runs each batch in a clean async context. The bus starts a batch from the context of the message
 * that filled it or that set its timer. `inner` observes the batch inside the clean context.
 */
export function withIsolatedBatches(inner: BusObserver | undefined): BusObserver {
  return {
    batch: (by, messages, run) =>
      ROOT.runInAsyncScope(() =>
        new AsyncResource('TrunklineBatch').runInAsyncScope(() => inner?.batch(by, messages, run) ?? run()),
      ),
    retried: (...args) => inner?.retried(...args),
    deadLettered: (...args) => inner?.deadLettered(...args),
    lateReply: (frame) => inner?.lateReply(frame),
  };
}
