// The cost of waiting for the replica of Sentinel's primary.
// Imported by path, because the index of @trunkline/test-support needs Jest.
import { startRedisSentinel } from '../../../libs/test-support/dist/redis-sentinel.js';
import { compareVariants } from '../lib/alternating-roles.mjs';
import { isAvailable } from '../lib/report.mjs';
import { whyNoRedis } from '../lib/servers.mjs';

async function startServer() {
  const group = await startRedisSentinel({}, '--appendonly', 'no');
  return { address: group.address, stop: () => group.close() };
}

export async function replicaWaitSuite(report, runs, { scale = 1 } = {}) {
  if (!isAvailable('Redis', whyNoRedis())) return;
  await compareVariants(report, {
    name: 'jobs with the wait for a replica',
    yardstickName: 'no wait',
    goal: { atLeast: 0.7, aim: 0.9 },
    file: 'replicated-jobs.mjs',
    variants: [true, false].map((waitForReplicas) => ({ waitForReplicas, inFlight: 200 })),
    startServer,
    runs,
    scale: scale / 2,
  });
}
