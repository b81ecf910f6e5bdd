import type { DecodedJobCall } from '@trunkline/kafka-protocol';
import type { CallResult } from './job-call.js';

/** A call, its closures and its share of its request's context. */
const CALL_BYTES = 1_500;
const ELEMENT_BYTES = 100;
const LEASE_BYTES = 64;
const OUTPUT_BYTES = 16;
const JOB_BYTES = 256;

/** The estimated heap that a call holds until its result is sent. */
export function callBytes(call: DecodedJobCall): number {
  const { topic, settle, renew, claim, join, lookup, progress, checkpoint, emit, watchJob, admissions } = call;
  let bytes = CALL_BYTES + 2 * (topic.length + (lookup?.id.length ?? 0) + (progress?.json.length ?? 0));
  for (const key of call.stats?.keys ?? []) bytes += 8 + key.length;
  bytes += 8 * ((renew?.length ?? 0) + (join?.lostClaims.length ?? 0) + (admissions?.length ?? 0));
  bytes += (checkpoint?.json.length ?? 0) + 2 * ((watchJob?.id.length ?? 0) + (watchJob?.seen?.progress?.length ?? 0));
  for (const { id } of call.retryEach?.jobs ?? []) bytes += ELEMENT_BYTES + 2 * id.length;
  for (const item of emit?.items ?? []) bytes += ELEMENT_BYTES + item.length;
  for (const kind of claim?.kinds ?? []) bytes += ELEMENT_BYTES + 4 * kind.length;
  for (const { result, error, stack } of settle ?? []) {
    bytes += ELEMENT_BYTES + (result?.length ?? 0) + 2 * ((error?.text.length ?? 0) + stack.length);
  }
  return bytes;
}

/** The approximate size of a result in a response. */
export function resultBytes(all: CallResult): number {
  const { records, leases = [], jobs = [], lost = [], revoked = [], admissions, tenants, sets, outputs, updates } = all;
  let bytes = (records?.length ?? 0) + 8 * (lost.length + revoked.length) + (admissions?.length ?? 0);
  bytes += 16 * (all.stats?.keyTimes?.length ?? 0) + 8 * (all.blocking?.length ?? 0);
  for (const { id, kind, resume } of leases)
    bytes += LEASE_BYTES + (id?.length ?? 0) + kind.length + (resume?.checkpoint?.length ?? 0);
  for (const { name } of tenants ?? sets ?? []) bytes += ELEMENT_BYTES + name.length;
  for (const { value } of outputs ?? []) bytes += OUTPUT_BYTES + value.length;
  for (const { id, kind, progress } of updates?.items ?? [])
    bytes += OUTPUT_BYTES + id.length + kind.length + (progress?.length ?? 0);
  for (const { id, progress, error, failedAttempts, result, stack = '' } of jobs) {
    bytes += stack.length;
    bytes +=
      JOB_BYTES + (id?.length ?? 0) + (progress?.length ?? 0) + (error?.text.length ?? 0) + (result?.length ?? 0);
    for (const attempt of failedAttempts) bytes += ELEMENT_BYTES + attempt.error.text.length;
  }
  return bytes;
}
