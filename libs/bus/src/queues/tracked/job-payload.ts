import { type DecoderSettings, decodePayload } from '../../core/contracts/decoding.js';
import { payloadCodec } from '../../core/contracts/job-kinds.js';
import type { JobRecord } from '../../core/port/job-store.js';
import { jobError } from './job-errors.js';
import type { JobStatus } from './job-types.js';
import type { AnyQueue } from '../queue-backend.js';

/** How many jobs of a page have their payloads read concurrently. */
export const CONCURRENT_PAYLOAD_READS = 100;

/** A payload that cannot be decoded must not hide its job, or the rest of a page. */
export async function payloadOf(
  settings: DecoderSettings,
  queue: AnyQueue,
  kind: string,
  record: JobRecord,
): Promise<Pick<JobStatus, 'payload' | 'payloadError'>> {
  try {
    return { payload: await decodePayload(payloadCodec(queue, kind), { ...record, attempt: 1 }, settings) };
  } catch (reason) {
    return { payloadError: jobError(reason) };
  }
}
