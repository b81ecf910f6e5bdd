import type { ApiError, Clock, Crc32c } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/metadata';
import type { JobPartitions } from '../jobs/job-partition.js';
import type { ClientQuotas } from '../quotas/client-quotas.js';
import type { Purgatory } from '../replica/purgatory.js';
import type { ReplicaManager } from '../replica/replica-manager.js';
import type { BrokerMetrics } from '../server/metrics.js';
import type { Scheduler } from '../server/scheduler.js';
import type { Leases } from '../share/leases/leases.js';

/** The components of the broker that calls on the job store use. */
export interface JobComponents {
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly scheduler: Scheduler;
  readonly metrics: BrokerMetrics;
  readonly metadata: Pick<MetadataManager, 'image'>;
  readonly replicas: ReplicaManager;
  readonly delayed: Purgatory;
  readonly jobs: JobPartitions;
  readonly quotas?: ClientQuotas;
  readonly shares: { readonly leases: Pick<Leases, 'originOf' | 'isDead'> };
}

/** The broker, as its sessions and queues see it. */
export interface JobHost {
  /** Whether it is shutting down. */
  readonly isDraining: boolean;
  /** Converts a failure for a result, and logs it if it is an internal error. */
  errorOf(reason: unknown): ApiError;
}
