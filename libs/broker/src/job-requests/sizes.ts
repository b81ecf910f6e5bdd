import type { DecodedJobCall } from '@trunkline/protocol';
import type { CallResult } from './job-call.js';

/** A call, its closures and its share of its request's context. */
const CALL_BYTES = 1_500;
const ELEMENT_BYTES = 100;
const LEASE_BYTES = 64;
const JOB_BYTES = 256;

/** The estimated heap that a call holds until its result is sent. */
export function callBytes({ topic, settle, renew, claim, join, lookup, progress }: DecodedJobCall): number {
  let bytes = CALL_BYTES + 2 * (topic.length + (lookup?.id.length ?? 0) + (progress?.json.length ?? 0));
  bytes += 8 * ((renew?.length ?? 0) + (join?.lostClaims.length ?? 0));
  for (const kind of claim?.kinds ?? []) bytes += ELEMENT_BYTES + 4 * kind.length;
  for (const { result, error } of settle ?? []) {
    bytes += ELEMENT_BYTES + (result?.length ?? 0) + 2 * (error?.text.length ?? 0);
  }
  return bytes;
}

/** The approximate size of a result in a response. */
export function resultBytes({ records, leases = [], jobs = [], lost = [], revoked = [] }: CallResult): number {
  let bytes = (records?.length ?? 0) + 8 * (lost.length + revoked.length);
  for (const { id, kind } of leases) bytes += LEASE_BYTES + (id?.length ?? 0) + kind.length;
  for (const { id, progress, error, failedAttempts, result } of jobs) {
    bytes +=
      JOB_BYTES + (id?.length ?? 0) + (progress?.length ?? 0) + (error?.text.length ?? 0) + (result?.length ?? 0);
    for (const attempt of failedAttempts) bytes += ELEMENT_BYTES + attempt.error.text.length;
  }
  return bytes;
}
