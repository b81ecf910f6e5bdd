import type { BrokerStats } from '@trunkline/broker';
import type { MetricRegistry } from './metric-registry.js';

/** Registers the metrics of the job store's queues that this node leads. */
export function registerJobMetrics(registry: MetricRegistry, stats: () => BrokerStats['jobs']): void {
  const prefix = 'trunkline_job_store';
  registry.gauge(`${prefix}_memory_bytes`, 'Estimated memory of the jobs; NaN while a queue is loading', () =>
    stats()?.loadingCount ? NaN : (stats()?.memoryBytes ?? 0),
  );
  registry.gauge(
    `${prefix}_memory_max_bytes`,
    'Memory at which new jobs are rejected',
    () => stats()?.memoryBytesMax ?? 0,
  );
  registry.gauge(`${prefix}_full_queues`, 'Queues that reject new jobs', () => stats()?.fullCount ?? 0);
  registry.gauge(`${prefix}_loading_queues`, 'Queues whose jobs are not loaded yet', () => stats()?.loadingCount ?? 0);
  registry.counter(
    `${prefix}_evicted_jobs_total`,
    'Finished jobs that were forgotten early',
    () => stats()?.evictedCount ?? 0,
  );
  const queues = (): NonNullable<BrokerStats['jobs']>['queues'] => stats()?.queues ?? [];
  registry.labelledGauge(`${prefix}_jobs`, 'Jobs in each state', ['queue', 'partition', 'state'], (set) => {
    for (const { topic: queue, partition, counts } of queues())
      for (const [state, count] of Object.entries(counts)) set({ queue, partition: String(partition), state }, count);
  });
  const help = 'Wait of the oldest job that a worker could start';
  registry.labelledGauge(`${prefix}_oldest_waiting_seconds`, help, ['queue', 'partition'], (set) => {
    for (const { topic: queue, partition, oldestWaitingMs } of queues())
      set({ queue, partition: String(partition) }, oldestWaitingMs / 1000);
  });
}
