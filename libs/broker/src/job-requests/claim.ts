import type { JobClaim, JobSettlement } from '@trunkline/job-store';
import { ApiError, fromUtf8 } from '@trunkline/kernel';
import type { DecodedJobCall } from '@trunkline/kafka-protocol';
import type { JobPartition, LeasedJob } from '../jobs/job-partition.js';
import type { StoredRecord } from '../jobs/stored-record.js';
import { batchOf, leaseOf } from './encoding.js';
import type { CallResult, JobCall } from './job-call.js';
import type { QueueEndpoint } from './queue-endpoint.js';

/** The most that one claim leases, in keys and values. */
const CLAIM_BYTES_MAX = 4 * 1024 * 1024;
/** Headers are not part of a job's size, so the records of a claim have a limit of their own. */
const RECORDS_BYTES_MAX = 2 * CLAIM_BYTES_MAX;
/** Neither are checkpoints. In characters. */
const CHECKPOINTS_LENGTH_MAX = 1024 * 1024;
/** A job whose record or checkpoint cannot be read is tried again after this time. It keeps its position in its key. */
const UNREADABLE_DELAY_MS = 10_000;

/** Leases jobs to a worker, and returns them with their records once the leases are committed. */
export async function claimJobs(
  call: JobCall,
  queue: QueueEndpoint,
  body: NonNullable<DecodedJobCall['claim']>,
): Promise<CallResult> {
  const { jobs, workers, claims } = queue;
  const worker = workers.find(call, body.workerId, body.epoch);
  if (worker.claim !== undefined) throw new ApiError('INVALID_REQUEST', 'a worker may have one claim at a time');
  const { number, count, perKeyMax, kinds, ignoresKeys, takesInternal } = body;
  const { leaseMs } = worker.join;
  const bytes = Math.min(body.maxBytes, CLAIM_BYTES_MAX);
  const claim: JobClaim = {
    worker: worker.name,
    number,
    leaseMs,
    count,
    bytes,
    perKeyMax,
    kinds,
    ignoresKeys,
    takesInternal,
  };
  worker.claim = call;
  try {
    for (;;) {
      const { leases, isAvailable, atMs } = await claims.claim(call, claim, body.waits);
      if (leases.length === 0) return { value: isAvailable ? 1 : 0 };
      call.onUndelivered = () => void undo(queue, claim);
      const reading = read(jobs, withinCheckpointLimit(leases));
      const [records, resumed] = reading instanceof Promise ? await reading : reading;
      if (records.includes(undefined) || resumed.includes(undefined)) {
        const isUnreadable = (at: number): boolean => at < records.length && !(records[at] && resumed[at]);
        await settle(jobs, leases, (lease, at) => (isUnreadable(at) ? postponed(lease) : released(lease)));
        call.release();
        continue;
      }
      const batch = batchOf(records as readonly StoredRecord[], call.components.crc32c, RECORDS_BYTES_MAX);
      if (batch.count < leases.length) await settle(jobs, leases.slice(batch.count), released);
      const sent = resumed.slice(0, batch.count).map((lease, at) => leaseOf(lease!, records[at]!));
      const sentBytes = sent.reduce((sum, { resume }) => sum + (resume?.checkpoint?.length ?? 0), batch.bytes.length);
      call.hold(call.session.budgets.claims, sentBytes);
      call.charge('consumer_byte_rate', sentBytes);
      // Leases that take longer than this to commit are of no use to the worker.
      await call.committed(jobs, leaseMs / 2);
      return { leases: sent, records: batch.bytes, grantedAtMs: atMs };
    }
  } finally {
    worker.claim = undefined;
  }
}

/** The first leases whose checkpoints fit into a result. */
function withinCheckpointLimit(leases: readonly LeasedJob[]): readonly LeasedJob[] {
  let length = 0;
  const count = leases.findIndex(
    ({ checkpoint, offloadedCheckpoint }) =>
      (length += checkpoint?.length ?? offloadedCheckpoint?.bytes ?? 0) > CHECKPOINTS_LENGTH_MAX,
  );
  return count < 0 ? leases : leases.slice(0, count);
}

/** The records of leases, and the leases with their checkpoints. Whatever is unreadable is undefined. */
type ReadLeases = readonly [readonly (StoredRecord | undefined)[], readonly (LeasedJob | undefined)[]];

function read(jobs: JobPartition, leases: readonly LeasedJob[]): ReadLeases | Promise<ReadLeases> {
  const records = jobs.readRecords(leases.map(({ payload }) => payload));
  if (leases.some(({ offloadedCheckpoint }) => offloadedCheckpoint !== undefined)) {
    return Promise.all([records, withCheckpoints(jobs, leases)]);
  }
  return records instanceof Promise ? records.then((found) => [found, leases]) : [records, leases];
}

async function withCheckpoints(jobs: JobPartition, leases: readonly LeasedJob[]): Promise<ReadLeases[1]> {
  const values = await jobs.readByHandle(
    leases.flatMap(({ offloadedCheckpoint }) => offloadedCheckpoint?.handle ?? []),
  );
  return leases.map((lease) => {
    if (lease.offloadedCheckpoint === undefined) return lease;
    const json = values.get(lease.offloadedCheckpoint.handle);
    return json && { ...lease, checkpoint: fromUtf8(json) };
  });
}

/** If this fails, the worker's next join repeats it, or the leases expire. */
async function undo(queue: QueueEndpoint, { worker, number }: JobClaim): Promise<void> {
  try {
    await queue.jobs.run((jobs, now) => jobs.undoClaim(worker, number, now));
  } catch (reason) {
    queue.host.errorOf(reason);
  }
}

async function settle(
  partition: JobPartition,
  leases: readonly LeasedJob[],
  settlementOf: (lease: LeasedJob, at: number) => JobSettlement,
): Promise<void> {
  await partition.run((jobs, now) => leases.forEach((lease, at) => jobs.settle(settlementOf(lease, at), now)));
}

function released({ token }: LeasedJob): JobSettlement {
  return { token, kind: 'release', hasStarted: false };
}

function postponed({ token, attempt, failures }: LeasedJob): JobSettlement {
  return { token, kind: 'retry', delayMs: UNREADABLE_DELAY_MS, attempt, failures };
}
