import { TrunklineError } from '@trunkline/bus/engine';
import { KafkaError } from '@trunkline/kafka-client';
import { asTrunklineError } from '../errors.js';

/** Whether a call has failed because its topic does not belong to the job store. */
export function isPlainTopic(reason: unknown): boolean {
  return reason instanceof KafkaError && reason.is('INVALID_TOPIC_EXCEPTION');
}

/** Throws the failure of a call on the job store as a `TrunklineError`. */
export function rethrow(reason: unknown): never {
  if (reason instanceof KafkaError && reason.is('GROUP_AUTHORIZATION_FAILED')) {
    const queue = /^(.+)\/\d+$/.exec(reason.about ?? '')?.[1] ?? '<queue>';
    const detail = `${reason.about}: ${reason.code}: Read on the group ${queue}.workers is required`;
    throw new TrunklineError('ENGINE_REFUSED', detail, { cause: reason });
  }
  if (!isPlainTopic(reason)) throw asTrunklineError(reason);
  const detail = `${(reason as KafkaError).about}: the topic is no longer a queue of the job store`;
  throw new TrunklineError('UNSUPPORTED', detail, { cause: reason });
}
