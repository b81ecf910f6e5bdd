import type { Lease, OutgoingMessage } from '@trunkline/bus/engine';
import type { ShareRecord } from '@trunkline/kafka-client';
import { type JobState, decodeJobState, encodeJobState, withJobState } from '../job-state.js';

/** Marks a copy of a job, and holds its {@link JobState}. Handlers do not see it. */
export const STATE_HEADER = 'tl-lease-state';

/** A job that this member has acquired from one of Kafka's share groups. */
export interface ShareJob extends Lease {
  readonly record: ShareRecord;
  readonly state: JobState;
  readonly isCopy: boolean;
}

/**
 * From this delivery count on, a job is replaced by a copy before it runs. That restarts its count far below the limit
 * at which Kafka discards a record.
 */
const COPY_FROM_DELIVERY = 4;
const NO_BYTES = new Uint8Array(0);

export function shareJobOf(record: ShareRecord): ShareJob {
  const { topic: channel, partition, offset, key, value, deliveryCount } = record;
  const headers = new Map(record.headers.map((header) => [header.key, header.value ?? NO_BYTES]));
  const stored = decodeJobState(headers.get(STATE_HEADER));
  const isCopy = headers.delete(STATE_HEADER);
  // Each earlier delivery counts as a crash, because Kafka's count does not say how a delivery ended. The exception is
  // the first delivery of a job that is not a copy, which a healthy worker may have released; see `canRelease`.
  const crashes = stored.crashes + Math.max(0, deliveryCount - (isCopy ? 1 : 2));
  const { timestampMs = record.timestampMs } = stored;
  const delivery = { channel, partition, offset, timestampMs, key, value, headers, attempt: 1 };
  const state = { ...stored, crashes, timestampMs };
  return { record, state, isCopy, delivery: withJobState(delivery, state, crashes) };
}

/** Whether a job can be released without its next delivery counting as a crash. Other jobs are given back as a copy. */
export function canRelease({ record, isCopy }: ShareJob): boolean {
  return !isCopy && record.deliveryCount === 1;
}

export function isNearDeliveryLimit({ record }: ShareJob): boolean {
  return record.deliveryCount >= COPY_FROM_DELIVERY;
}

/** The message that replaces a job at the end of its topic. */
export function copyOf({ delivery: { channel, key, value, headers } }: ShareJob, state: JobState): OutgoingMessage {
  const withState = new Map(headers).set(STATE_HEADER, encodeJobState(state));
  return { channel, ...(key !== null && { key }), value, headers: withState, isCopy: true };
}
