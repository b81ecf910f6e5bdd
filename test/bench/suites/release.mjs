// The working tree against the released commit, on the queue and call loads of `library-steady`. Both versions run the
// same programs, bundled the same way.
import { fileURLToPath } from 'node:url';
import { compareWithRelease } from '../lib/compare-with-release.mjs';
import { runRole, Role } from '../lib/measure.mjs';
import { startBroker } from '../lib/servers.mjs';

const CALLS = { count: 5_000, warm: 20_000, inFlight: 1 };
const QUEUE = { jobs: 100_000, warm: 100_000 };

async function bundlePrograms(tree) {
  const role = (name) => tree.bundle(fileURLToPath(new URL(`../roles/${name}.mjs`, import.meta.url)));
  return {
    broker: await tree.bundleBroker(),
    server: await role('library-server'),
    client: await role('library-client'),
  };
}

async function measure(programs) {
  const broker = await startBroker('os', { 'num.partitions': 4 }, programs.broker);
  const { port } = broker;
  const server = new Role(programs.server, { port, ...QUEUE, concurrency: 50 });
  try {
    await server.next();
    const { p50 } = await runRole(programs.client, { port, workload: 'call', ...CALLS });
    const worked = server.next();
    await runRole(programs.client, { port, workload: 'jobs', count: QUEUE.jobs, warm: QUEUE.warm, inFlight: 64 });
    return { p50, perSecond: (await worked).perSecond };
  } finally {
    await server.stop();
    await broker.stop();
  }
}

export function releaseSuite(report, runs) {
  const rows = [
    ['call p50, 1 in flight', 'µs', 'p50', { atMost: 1.05 }],
    ['queue: add and work, concurrency 50', 'jobs/s', 'perSecond', { atLeast: 0.95 }],
  ];
  return compareWithRelease(report, runs, { bundle: bundlePrograms, measure, rows });
}
