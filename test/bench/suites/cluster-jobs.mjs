// Queues on three nodes with default settings: how soon a job starts, and how soon a large queue survives its leader.
import { LAST_RELEASE } from '../../upgrade/release.mjs';
import { ClusterClient } from '../lib/cluster-wire.mjs';
import { againstField, againstLimit, compareJobs } from '../lib/compare-jobs.mjs';
import { scaled } from '../lib/measure.mjs';
import { DEFAULT_FLUSH } from '../lib/servers.mjs';

const CLUSTER = { engines: ['broker'], brokers: [{ flush: DEFAULT_FLUSH, isCluster: true }], peers: [LAST_RELEASE] };
const PER_SECOND = 200;
/** The queue of the roles `job-queue` and `failover-worker`. */
const QUEUE = 'bench.tracked';

export function clusterEnqueueSuite(report, runs, options) {
  const load = { perSecond: PER_SECOND, count: scaled(1_600, options, 10), warm: scaled(10_000, options) };
  const row = {
    name: `${PER_SECOND} jobs/s: enqueue to handler, p50`,
    unit: 'µs',
    field: 'toHandlerUs',
    against: [againstField('the enqueue', 'enqueueUs', { atMost: 1.3, aim: 1.1 })],
  };
  const measure = (system) => system.withServer((site) => site.run('paced-jobs.mjs', load));
  return compareJobs(report, runs, options, { ...CLUSTER, rows: [row], measure });
}

async function leaderOfQueue(nodes) {
  const client = new ClusterClient(nodes);
  try {
    const [{ leaderId }] = await client.waitUntilInSync(QUEUE);
    return leaderId;
  } finally {
    client.close();
  }
}

/** The queue has one partition, so that no other leader can serve it meanwhile. */
function failover(system, jobs) {
  return system.withServer(async (site, nodes) => {
    const { role: worker } = await site.start('failover-worker.mjs');
    const load = { tracked: true, partitions: 1, jobs, keys: jobs, warm: 0, inFlight: 1_000 };
    await site.run('job-queue.mjs', { ...load, role: 'producer' });
    await worker.request({ action: 'resume' });
    const killed = nodes.kill(await leaderOfQueue(nodes));
    const [result] = await Promise.all([worker.request({ action: 'measure', killedAtMs: Date.now() }), killed]);
    return result;
  });
}

export function clusterJobFailoverSuite(report, runs, options) {
  const jobs = scaled(1_000_000, options, 5_000);
  const row = {
    name: `${jobs.toLocaleString('en')} jobs: served again after SIGKILL of the leader`,
    unit: 's',
    field: 'seconds',
    against: [againstLimit(5, 1)],
  };
  return compareJobs(report, runs, options, { ...CLUSTER, rows: [row], measure: (system) => failover(system, jobs) });
}
