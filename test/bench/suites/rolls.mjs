// What producers feel when full segments go to the disk, with `flush=os`: partitions that are written evenly roll together.
import { makeTopic } from '../lib/kafka-wire.mjs';
import { median, play } from '../lib/measure.mjs';
import { startBroker } from '../lib/servers.mjs';

const LOAD = { topic: 'ingest', connections: 2, window: 4, ms: 10_000, records: 100, size: 1_024 };
const PARTITIONS = 8;
const SEGMENT_BYTES = { rolling: 2 ** 28, steady: 2 ** 31 - 1 };

async function silenceMs(segmentBytes) {
  const broker = await startBroker('os', { 'log.segment.bytes': segmentBytes });
  try {
    await makeTopic(broker.port, LOAD.topic, { partitions: PARTITIONS });
    const leaders = Array.from({ length: PARTITIONS }, () => broker.port);
    return (await play('cluster-ingest.mjs', { ...LOAD, leaders })).silenceMs;
  } finally {
    await broker.stop();
  }
}

export async function rollsSuite(report, runs) {
  const [rolling, steady] = [[], []];
  for (let run = 0; run < runs; run++) {
    rolling.push(await silenceMs(SEGMENT_BYTES.rolling));
    steady.push(await silenceMs(SEGMENT_BYTES.steady));
  }
  const row = { name: `longest silence of ${PARTITIONS} partitions that roll at 256 MiB`, mode: 'os', unit: 'ms' };
  report.add({ ...row, ours: median(rolling), yardstickName: 'without rolls', yardstick: median(steady) });
}
