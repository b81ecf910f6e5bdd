import {
  type FailureDetails,
  JOB_HEADER,
  type JobError,
  type JobSettlement,
  type LetterPosition,
  type OutputAdmission,
} from '@trunkline/job-store';
import type { Delivery } from '../../../core/engine.js';
import { HEADER } from '../../../core/messages/headers.js';
import type { ClaimedJob, JobRecord, JobWorker, LeaseReference } from '../../../core/port/job-store.js';
import type { Lease, Settlement } from '../../../engine-kit/leases/lease-source.js';
import { LEASE, type RevokedRun } from '../../../pipeline/send/erased-runs.js';
import type { PermitWait } from './permit-wait.js';

/** It never occurs in UTF-8. */
const TENANT_END = 0xff;

/** A record with one of these continues the message of an earlier job, which may have open dead letters. */
const CONTINUATION_HEADERS = [JOB_HEADER.redrives, JOB_HEADER.corrects, JOB_HEADER.history];

type JobDelivery = Delivery & { readonly [LEASE]: LeasedJob };

/** A lease of a job store, and what its deliveries have found out for its settlement. */
export class LeasedJob implements Lease, LeaseReference {
  /** For the dispatcher, which orders by key. Pass it through `withOwnKey` for a handler. */
  readonly delivery: JobDelivery;
  readonly key: Uint8Array | null;
  readonly partition: number;
  /** It changes if the store leases the job to this worker again during its run. */
  token: number;
  /** When its claim or its latest confirmed renewal was sent, on the monotonic clock. */
  renewedMs: number;
  isSettling = false;
  /** Whether another job with the same key was waiting in the store when this job's lease was last renewed. */
  hasSuccessor = false;
  /**
   * Whether the job must be returned to the store without starting, because an earlier job with its key may be in
   * another partition.
   */
  isWithheld = false;
  /** If the job is returned to the store, the minimum delay before it becomes available again. */
  postponedMs = 0;
  readonly kind: string;
  id: string | undefined;
  hasStarted = false;
  /** Set while the job waits for a permit to start and the store is told so, to count the job as waiting. */
  permitWait: PermitWait | undefined;
  /** The job was cancelled or replaced. */
  isRevoked = false;
  /** Set if a tenant's job was revoked while its handler ran. */
  revokedRun: RevokedRun | undefined;
  /** Set while its handler runs. */
  onRevoked: (() => void) | undefined;
  /** Set once the job has completed or failed permanently. */
  outcome: 'complete' | 'fail' | undefined;
  result: Uint8Array | undefined;
  /** Why its latest attempt failed. */
  error: JobError | undefined;
  /** Only for a tracked job. */
  errorDetails: FailureDetails | undefined;
  /** The position of its dead letter, if {@link mayHaveEarlierLetter} rules out others. */
  letter: LetterPosition | undefined;
  /** The JSON that was saved last. */
  checkpoint: string | undefined;
  /** The number of items that this lease has stored. */
  emitted = 0;
  /** Whether each earlier start of the job has used an attempt, unlike a crash or an interruption. */
  readonly #hasPlainPast: boolean;

  constructor(
    readonly worker: JobWorker,
    { record, token, id, kind, attempt, starts = attempt, failures, crashes, isRestarted, checkpoint }: ClaimedJob,
    readonly sinceMs: number,
  ) {
    const { channel, partition, offset, key, value, timestampMs } = record;
    this.partition = partition;
    this.key = key;
    this.token = token;
    this.renewedMs = sinceMs;
    this.id = id;
    this.kind = kind;
    this.checkpoint = checkpoint;
    this.#hasPlainPast = !isRestarted && starts === attempt && attempt === (failures?.count ?? 0) + 1;
    this.delivery = {
      channel,
      partition,
      offset,
      key: keyWithinTenant(record),
      value,
      headers: isRestarted ? withoutExpiry(record.headers) : record.headers,
      timestampMs,
      attempt: Math.max(attempt, starts),
      ...(failures !== undefined && { failures }),
      crashes,
      repeatReason: crashes > 0 ? 'lease-expired' : starts > attempt ? 'interrupted' : undefined,
      fencingToken: token,
      [LEASE]: this,
    };
  }

  static of(delivery: Delivery): LeasedJob {
    return (delivery as JobDelivery)[LEASE];
  }

  /**
   * Whether the message may have got a dead letter before the one of this delivery. A redelivery may repeat a write whose
   * response was lost. The store does not count the lease of a job that is given back without a run, so a job that fails
   * without a run may have failed that way before.
   */
  mayHaveEarlierLetter({ attempt, headers }: Delivery): boolean {
    if (!this.#hasPlainPast || !this.hasStarted || attempt !== this.delivery.attempt) return true;
    return CONTINUATION_HEADERS.some((name) => headers.has(name));
  }

  saveCheckpoint(checkpoint: string): Promise<boolean> {
    return this.worker.checkpoint(this, checkpoint);
  }

  emit(index: number, items: readonly Uint8Array[]): Promise<OutputAdmission> {
    return this.worker.emit(this, index, items);
  }

  revoke(): void {
    this.isRevoked = true;
    this.onRevoked?.();
  }
}

/**
 * The dispatcher decides how a lease ends. It accepts every acknowledged message, also a dead-lettered or expired one,
 * so the mark that `LeaseTracker` has left on the job distinguishes `fail` from `complete`.
 */
export function jobSettlement(settlement: Settlement<LeasedJob>): JobSettlement & LeaseReference {
  const { partition, token, outcome, result, error, errorDetails, letter, hasStarted } = settlement.lease;
  switch (settlement.kind) {
    case 'accept':
      if (outcome === 'fail' && error !== undefined)
        return { partition, token, kind: 'fail', error, letter, ...errorDetails };
      return { partition, token, kind: 'complete', result };
    case 'release':
      return {
        partition,
        token,
        kind: 'release',
        hasStarted,
        delayMs: Math.ceil(Math.max(settlement.delayMs ?? 0, settlement.lease.postponedMs)),
      };
    case 'expire':
      return { partition, token, kind: 'expire' };
    case 'retry': {
      const { delayMs, attempt, failures } = settlement;
      return {
        partition,
        token,
        kind: 'retry',
        hasStarted,
        delayMs: Math.ceil(delayMs),
        attempt,
        failures,
        error,
        ...errorDetails,
      };
    }
  }
}

/** A delivery of the dispatcher, with the key that its sender gave. */
export function withOwnKey(delivery: Delivery): Delivery {
  const { key } = LeasedJob.of(delivery);
  return key === delivery.key ? delivery : { ...delivery, key };
}

/** Each tenant has keys of its own, so equal keys of two tenants must not wait for each other. */
function keyWithinTenant({ key, headers }: JobRecord): Uint8Array | null {
  const tenant = key === null ? undefined : headers.get(JOB_HEADER.tenant);
  if (key === null || tenant === undefined) return key;
  const scoped = new Uint8Array(tenant.length + 1 + key.length);
  scoped.set(tenant);
  scoped[tenant.length] = TENANT_END;
  scoped.set(key, tenant.length + 1);
  return scoped;
}

/** A job that is retried on request runs although its `expiresAt` has passed. */
function withoutExpiry(headers: Delivery['headers']): Delivery['headers'] {
  const copy = new Map(headers);
  copy.delete(HEADER.expiresAt);
  return copy;
}
