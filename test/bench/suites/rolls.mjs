// Producer stalls while full segments are flushed with `flush=os`. Evenly loaded partitions roll at the same time.
import { createTopic } from '../lib/kafka-wire.mjs';
import { median, runRole } from '../lib/measure.mjs';
import { startBroker } from '../lib/servers.mjs';

const LOAD = { topic: 'ingest', connections: 2, window: 4, ms: 10_000, records: 100, size: 1_024 };
const PARTITIONS = 8;
const SEGMENT_BYTES = { rolling: 2 ** 28, steady: 2 ** 31 - 1 };

async function longestStallMs(segmentBytes) {
  const broker = await startBroker('os', { 'log.segment.bytes': segmentBytes });
  try {
    await createTopic(broker.port, LOAD.topic, { partitions: PARTITIONS });
    const leaders = Array.from({ length: PARTITIONS }, () => broker.port);
    return (await runRole('cluster-ingest.mjs', { ...LOAD, leaders })).longestStallMs;
  } finally {
    await broker.stop();
  }
}

export async function rollsSuite(report, runs) {
  const [rolling, steady] = [[], []];
  for (let run = 0; run < runs; run++) {
    rolling.push(await longestStallMs(SEGMENT_BYTES.rolling));
    steady.push(await longestStallMs(SEGMENT_BYTES.steady));
  }
  const row = { name: `longest stall of ${PARTITIONS} partitions that roll at 256 MiB`, mode: 'os', unit: 'ms' };
  report.add({ ...row, ours: median(rolling), yardstickName: 'without rolls', yardstick: median(steady) });
}
