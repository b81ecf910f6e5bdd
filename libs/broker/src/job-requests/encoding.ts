import {
  JOB_STATES,
  type JobScope,
  type JobSetInfo,
  type JobSettlement,
  type JobUpdates,
  type TenantInfo,
} from '@trunkline/job-store';
import { type Crc32c, utf8 } from '@trunkline/kernel';
import {
  type DecodedJobCall,
  type EncodableJobResult,
  JOB_SET_STATES,
  JOB_SETTLEMENT_KINDS,
} from '@trunkline/kafka-protocol';
import { BatchBuilder, BatchSlab, type EncodedRecord, type LogRecord } from '@trunkline/kafka-records';
import type { HostedJob, LeasedJob } from '../jobs/job-partition.js';

type WireLease = NonNullable<EncodableJobResult['leases']>[number];
type WireJob = NonNullable<EncodableJobResult['jobs']>[number];
type WireTenant = NonNullable<EncodableJobResult['tenants']>[number];
type WireSet = NonNullable<EncodableJobResult['sets']>[number];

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
  const { token, offset, id = null, kind, attempt, failures = null, crashes, isRestarted, checkpoint, dueAtMs } = lease;
  const { starts = 1 } = lease;
  const isFirst = starts === 1 && attempt === 1 && failures === null && crashes === 0 && !isRestarted;
  return {
    token,
    offset,
    timestampMs,
    id,
    kind,
    history: isFirst ? null : { attempt, failures, crashes, isRestarted, starts },
    resume:
      checkpoint === undefined && dueAtMs === undefined
        ? null
        : { checkpoint: checkpoint === undefined ? null : utf8(checkpoint), dueAtMs: optionalNumber(dueAtMs) },
  };
}

export function jobOf(job: HostedJob, result: Uint8Array | null = null): WireJob {
  const { id = null, progress = null, error = null, tenant = null, set = null, letter = null } = job;
  const { offset, priority, kind, starts, enqueuedAtMs, dueAtMs, startedAtMs, finishedAtMs, failedAttempts } = job;
  const times = { enqueuedAtMs, dueAtMs, startedAtMs, finishedAtMs, retryAtMs: job.retryAtMs ?? 0 };
  const attempts = { starts, failedAttempts, maxAttempts: job.maxAttempts ?? 0 };
  const state = JOB_STATES.indexOf(job.state);
  return { id, offset, state, priority, kind, tenant, set, ...attempts, ...times, progress, error, letter, result };
}

export function scopeOf({ kind, tenant, set }: NonNullable<DecodedJobCall['countScope']>): JobScope {
  return { kind: kind ?? undefined, tenant: tenant ?? undefined, set: set ?? undefined };
}

export function tenantOf({ name, counts, settings }: TenantInfo): WireTenant {
  return {
    name,
    counts: countsOf(counts),
    concurrency: optionalNumber(settings.concurrency),
    rate: settings.rate ?? null,
    weight: optionalNumber(settings.weight),
    heldUntilMs: optionalNumber(settings.heldUntilMs),
    isPaused: settings.isPaused === true,
  };
}

export function setOf({ name, counts, state, isCancelled }: JobSetInfo): WireSet {
  return { name, counts: countsOf(counts), state: JOB_SET_STATES.indexOf(state), isCancelled };
}

export function countsOf(counts: Partial<JobSetInfo['counts']>): number[] {
  return JOB_STATES.map((state) => counts[state] ?? 0);
}

export function updatesOf({ updates, cursor, hasGap }: JobUpdates): EncodableJobResult['updates'] {
  const items = updates.map(({ id, kind, state, starts, progress = null }) => ({
    id,
    kind,
    state: JOB_STATES.indexOf(state),
    starts,
    progress,
  }));
  return { items, cursor, hasGap };
}

function optionalNumber(value: number | undefined): { readonly value: number } | null {
  return value === undefined ? null : { value };
}

/** The settlement must have been validated. */
export function settlementOf(body: NonNullable<DecodedJobCall['settle']>[number]): JobSettlement {
  const { token, result, error, retry, postpone, maxAttempts } = body;
  const stack = body.stack || undefined;
  const kind = JOB_SETTLEMENT_KINDS[body.kind]!;
  switch (kind) {
    case 'complete':
      return { token, kind, result: result ?? undefined };
    case 'fail':
      return { token, kind, error: error!, stack, maxAttempts, letter: body.letter ?? undefined };
    case 'retry': {
      const { delayMs, attempt, failures } = retry!;
      return {
        token,
        kind,
        delayMs,
        attempt,
        hasStarted: !body.isUnstarted,
        failures: failures ?? undefined,
        error: error ?? undefined,
        stack,
        maxAttempts,
      };
    }
    case 'release':
    case 'releaseStarted':
      return { token, kind: 'release', hasStarted: kind === 'releaseStarted', delayMs: postpone?.delayMs };
    case 'expire':
      return { token, kind };
    case 'repeat':
      return { token, kind, dueAtMs: body.repeat!.dueAtMs };
  }
}
