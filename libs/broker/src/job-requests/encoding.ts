import { JOB_STATES, type JobSettlement } from '@trunkline/jobs';
import type { Crc32c } from '@trunkline/kernel';
import { type DecodedJobCall, type EncodableJobResult, JOB_SETTLEMENT_KINDS } from '@trunkline/protocol';
import { BatchBuilder, BatchSlab, type EncodedRecord, type LogRecord } from '@trunkline/records';
import type { HostedJob, LeasedJob } from '../jobs/job-partition.js';

type WireLease = NonNullable<EncodableJobResult['leases']>[number];
type WireJob = NonNullable<EncodableJobResult['jobs']>[number];

const slab = new BatchSlab();

/** Encodes the first records as a batch. It takes no further one once it has `bytesMax`. */
export function batchOf(
  records: readonly EncodedRecord[],
  crc32c: Crc32c,
  bytesMax = Infinity,
): { readonly bytes: Uint8Array; readonly count: number } {
  const builder = new BatchBuilder({ crc32c, slab });
  for (const record of records) {
    if (builder.sizeBytes >= bytesMax) break;
    builder.appendEncoded(record, 0);
  }
  return { bytes: builder.build(), count: builder.recordCount };
}

export function leaseOf(lease: LeasedJob, { timestampMs }: LogRecord): WireLease {
  const { token, offset, id = null, kind, attempt, failures = null, crashes, isRestarted } = lease;
  const isFirst = attempt === 1 && failures === null && crashes === 0 && !isRestarted;
  return {
    token,
    offset,
    timestampMs,
    id,
    kind,
    history: isFirst ? null : { attempt, failures, crashes, isRestarted },
  };
}

export function jobOf(job: HostedJob, result: Uint8Array | null = null): WireJob {
  const { id = null, progress = null, error = null } = job;
  const { offset, priority, kind, starts, enqueuedAtMs, dueAtMs, startedAtMs, finishedAtMs, failedAttempts } = job;
  const times = { enqueuedAtMs, dueAtMs, startedAtMs, finishedAtMs };
  const state = JOB_STATES.indexOf(job.state);
  return { id, offset, state, priority, kind, starts, ...times, progress, error, failedAttempts, result };
}

/** The settlement must have been validated. */
export function settlementOf(body: NonNullable<DecodedJobCall['settle']>[number]): JobSettlement {
  const { token, result, error, retry, postpone } = body;
  const kind = JOB_SETTLEMENT_KINDS[body.kind]!;
  switch (kind) {
    case 'complete':
      return { token, kind, result: result ?? undefined };
    case 'fail':
      return { token, kind, error: error! };
    case 'retry': {
      const { delayMs, attempt, failures } = retry!;
      return { token, kind, delayMs, attempt, failures: failures ?? undefined, error: error ?? undefined };
    }
    case 'release':
    case 'releaseStarted':
      return { token, kind: 'release', hasStarted: kind === 'releaseStarted', delayMs: postpone?.delayMs };
    case 'expire':
      return { token, kind };
  }
}
