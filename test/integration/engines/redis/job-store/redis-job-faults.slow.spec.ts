import { expect, it } from '@jest/globals';
import { describeUnless, startRedis, whyLeftOut } from '@trunkline/test-support';
import { RecordedJobs, summarizeJobs } from '../../../../e2e/cluster/jobs.js';
import { sleep } from '../../../../e2e/cluster/nemesis.js';
import { seededRandom } from '../../../../e2e/cluster/random.js';

const SECONDS = Number(process.env['SECONDS'] ?? 60);
const SEED = Number(process.env['SEED'] ?? Date.now() % 1_000_000);
const BETWEEN_FAULTS_MS = 8_000;
/** Some outages outlast a lease. */
const DOWN_MS_MAX = 9_000;

describeUnless(
  whyLeftOut('redis-server'),
  'leased jobs on Redis, while it and the workers are killed and frozen',
  () => {
    it.each(['server', 'log'] as const)(`lose no job, lease none twice and keep the order of keys: %s store, seed ${SEED}`, async (store) => {
    const server = await startRedis();
    const random = seededRandom(SEED);
    const injectServerFaults = async (endMs: number): Promise<void> => {
      for (let kills = true; performance.now() < endMs; kills = !kills) {
        await sleep(BETWEEN_FAULTS_MS);
        if (kills) await server.kill();
        else process.kill(server.pid, 'SIGSTOP');
        await sleep(random(DOWN_MS_MAX));
        if (kills) await server.start();
        else process.kill(server.pid, 'SIGCONT');
      }
    };
    let jobs: RecordedJobs | undefined;
    try {
      jobs = await RecordedJobs.start(server.url, store);
      await Promise.all([
        injectServerFaults(performance.now() + SECONDS * 1_000 - BETWEEN_FAULTS_MS),
        jobs.workers.injectFaults(seededRandom(SEED + 1), SECONDS * 1_000),
      ]);
      const result = await jobs.check();
      console.log(`Redis, ${store} store, seed ${SEED}: ${summarizeJobs(result)}`);
      expect(result.anomalies.slice(0, 10)).toEqual([]);
      expect(result.useLeases).toBe(store === 'server');
      expect(result.deadLettered).toBeGreaterThan(0);
    } finally {
      await jobs?.close();
      await server.close();
    }
  }, SECONDS * 1_000 + 300_000); // prettier-ignore
  },
);
