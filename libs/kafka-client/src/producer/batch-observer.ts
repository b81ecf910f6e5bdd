import { KafkaError } from '../error.js';
import type { ClientObserver } from '../observer.js';
import type { BatchResponse } from './produce-response.js';
import type { ProduceRequest } from './effects.js';

/** Notifies the observer of each batch that is sent. */
export function notifySent(observer: ClientObserver, { batches }: ProduceRequest): void {
  if (observer.batchSent === undefined) return;
  for (const { writer, batch, bytes } of batches) {
    observer.batchSent(writer.topic, writer.partition, batch.recordCount, bytes.byteLength);
  }
}

/** Notifies the observer of each batch's result, or that no response will arrive. */
export function notifyCompleted(
  observer: ClientObserver,
  { batches }: ProduceRequest,
  tookMs: number,
  failure: KafkaError | undefined,
  responses: readonly (BatchResponse | undefined)[] | undefined,
): void {
  if (observer.batchCompleted === undefined) return;
  for (const [at, { writer, batch, bytes }] of batches.entries()) {
    const { topic, partition } = writer;
    const error = failure ?? (responses === undefined ? undefined : errorOf(responses[at], writer.about));
    observer.batchCompleted(topic, partition, batch.recordCount, bytes.byteLength, tookMs, error);
  }
}

function errorOf(response: BatchResponse | undefined, about: string): KafkaError | undefined {
  if (response !== undefined) return KafkaError.ofCode(response.code, about, response.message);
  return new KafkaError('PROTOCOL_VIOLATION', "the broker's response does not include this partition", { about });
}
