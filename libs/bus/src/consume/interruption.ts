import { RedeliverAfter } from '../core/errors/engine-errors.js';
import type { DeliveredMessage } from '../core/messages/message.js';
import type { DeliveryTracker } from './delivery-tracker.js';

/**
 * Decides about a run that threw after its signal was aborted. Resolves with the rejection that returns the message with
 * its remaining attempts, or with undefined if the error is an ordinary failure. An error `isDeliberate` if it states
 * whether to retry, or enforces the handler's timeout.
 */
export async function interruptionOf(
  message: DeliveredMessage,
  isDeliberate: boolean,
  tracker: DeliveryTracker | undefined,
): Promise<Error | undefined> {
  const { aborted, delivery } = message;
  if (message.isCutShort || message.isAbandoned) return aborted;
  // The application is closing its pools and clients, so the error may say nothing about the message.
  if (message.isPastDrain && !isDeliberate) return aborted;
  if (tracker?.holds === undefined) return aborted?.code === 'CLOSED' ? undefined : aborted;
  // A dead letter is written before the settlement, so the store could not reject that of a former owner.
  if (await tracker.holds(delivery)) return undefined;
  // Unlike a release, a late retry shows the store that the job ends if its lease lasts long enough.
  return new RedeliverAfter(0, { cause: aborted, ...(delivery.failures && { failures: delivery.failures }) });
}
