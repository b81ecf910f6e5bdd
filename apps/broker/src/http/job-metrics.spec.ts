import { expect, it } from '@jest/globals';
import { registerJobMetrics } from './job-metrics.js';
import { MetricRegistry } from './metric-registry.js';

it('reports the memory of the job store as unknown until its queues are loaded', async () => {
  const registry = new MetricRegistry();
  const stats = { memoryBytes: 0, memoryBytesMax: 100, fullCount: 0, loadingCount: 1, evictedCount: 0, queues: [] };
  registerJobMetrics(registry, () => stats);
  expect(await registry.text()).toMatch(/^trunkline_job_store_memory_bytes nan$/im);
  Object.assign(stats, { memoryBytes: 120, fullCount: 1, loadingCount: 0 });
  expect((await registry.text()).split('\n')).toEqual(
    expect.arrayContaining(['trunkline_job_store_memory_bytes 120', 'trunkline_job_store_full_queues 1']),
  );
});
