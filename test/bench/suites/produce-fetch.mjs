// Plain produce and fetch over raw connections: the working tree's broker against the released commit's.
import { compareWithRelease } from '../lib/compare-with-release.mjs';
import { createTopic } from '../lib/kafka-wire.mjs';
import { runRole } from '../lib/measure.mjs';
import { startBroker } from '../lib/servers.mjs';

const WARM_MS = 1_000;
const MS = 2_000;

async function measure(program) {
  const broker = await startBroker('os', {}, program);
  const { port } = broker;
  const produce = (topic, size, ms) => runRole('raw-ingest.mjs', { port, topic, partitions: 1, window: 64, ms, size });
  try {
    for (const topic of ['small', 'large']) await createTopic(port, topic);
    await produce('small', 1_024, WARM_MS);
    const small = await produce('small', 1_024, MS);
    const large = await produce('large', 16_384, MS);
    const fetched = await runRole('raw-fetch.mjs', { port, topic: 'large', ms: MS });
    return { small: small.perSecond, large: large.mbPerSecond, fetched: fetched.mbPerSecond };
  } finally {
    await broker.stop();
  }
}

export function produceFetchSuite(report, runs) {
  const goal = { atLeast: 0.95 };
  const rows = [
    ['produce 1 KB batches', 'requests/s', 'small', goal],
    ['produce 16 KB batches', 'MB/s', 'large', goal],
    ['fetch 1 MB chunks', 'MB/s', 'fetched', goal],
  ];
  return compareWithRelease(report, runs, { bundle: (tree) => tree.bundleBroker(), measure, rows });
}
