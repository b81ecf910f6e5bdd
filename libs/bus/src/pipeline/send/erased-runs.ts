import type { Logger } from '@trunkline/kernel';
import { TrunklineError } from '../../core/errors/error.js';
import type { EnqueueOptions } from '../../core/options/send-options.js';
import type { FlowIds } from '../telemetry/flow-ids.js';

/** The key of a job's lease in its deliveries. A symbol survives the copies of a redelivery, and stays out of logs. */
export const LEASE = Symbol('lease');

/** A run of a tenant's job that continues although the job was cancelled, replaced or erased. */
export interface RevokedRun {
  readonly queue: string;
  readonly id: string;
  readonly tenant: string;
  /** Whether the store no longer keeps the job. Calls resolve in their order. */
  isErased(): Promise<boolean>;
}

/** The delivery whose handler sends a job. */
export interface SendingRun {
  readonly [LEASE]?: { readonly revokedRun: RevokedRun | undefined };
}

/** Keeps the run of an erased job from adding work for its tenant. */
export class ErasedRuns {
  constructor(private readonly deps: { readonly flowIds: FlowIds; readonly logger: Logger }) {}

  /** The run of a job that starts a send for a tenant now, if there is one. */
  senderOf(options: EnqueueOptions): SendingRun | undefined {
    if (options.tenant === undefined) return undefined;
    const delivery = this.deps.flowIds.deliveryOf(options);
    return delivery !== undefined && LEASE in delivery ? (delivery as SendingRun) : undefined;
  }

  /** Rejects with `JOB_CANCELLED` if `sender` was erased. Returns undefined if it is known not to be. */
  check(sender: SendingRun | undefined, target: string, tenant: string | undefined): Promise<void> | undefined {
    const run = sender?.[LEASE]?.revokedRun;
    if (run === undefined || run.tenant !== tenant) return undefined;
    return run.isErased().then((isErased) => {
      if (!isErased) return;
      const cause = `the job "${run.id}" of ${run.queue}, which sends it, was erased or removed`;
      const text = `${target}: a job for the tenant was not added, because ${cause}; to add it regardless, enqueue it with newFlow: true`;
      // The worker ignores the errors of a cancelled run, so nothing else would report this one.
      this.deps.logger.warn(text, { tenant });
      throw new TrunklineError('JOB_CANCELLED', text);
    });
  }
}
