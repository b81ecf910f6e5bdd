// The working tree against the released commit, on the queue and call loads of `library-steady`. Both versions run the
// same programs, bundled the same way, and take turns going first.
import { fileURLToPath } from 'node:url';
import { RELEASED_COMMIT, SourceTree, whyUnavailable } from '../../upgrade/release.mjs';
import { median, runRole, Role } from '../lib/measure.mjs';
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

export async function releaseSuite(report, runs) {
  const reason = whyUnavailable();
  if (reason !== undefined) return console.log(`left out: ${reason}`);
  const trees = [SourceTree.current(), SourceTree.released()];
  const versions = [];
  try {
    for (const tree of trees) versions.push({ programs: await bundlePrograms(tree), results: [] });
    for (let run = 0; run < runs; run++) {
      for (const { programs, results } of run % 2 === 0 ? versions : versions.toReversed())
        results.push(await measure(programs));
    }
  } finally {
    for (const tree of trees) tree.close();
  }
  const rows = [
    ['call p50, 1 in flight', 'µs', 'p50', { atMost: 1.05 }],
    ['queue: add and work, concurrency 50', 'jobs/s', 'perSecond', { atLeast: 0.95 }],
  ];
  for (const [name, unit, field, goal] of rows) {
    const samples = versions.map(({ results }) => results.map((result) => result[field]));
    const [ours, yardstick] = samples.map(median);
    report.add({ name, mode: 'os', unit, ours, yardstickName: RELEASED_COMMIT, yardstick, goal });
    const [current, released] = samples.map(
      (values) => `${Math.round(Math.min(...values))} to ${Math.round(Math.max(...values))}`,
    );
    console.log(`  range: ${current}; ${RELEASED_COMMIT}: ${released}`);
  }
}
