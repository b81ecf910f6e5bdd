// Three nodes with empty data directories: the time and CPU time from spawn to the first acknowledged record, and idle memory.
import { ClusterClient, SequentialProducer, sleep } from '../lib/cluster-wire.mjs';
import { addKafkaRow } from '../lib/cluster-rows.mjs';
import { cpuUs, median, nowMs, residentMb } from '../lib/measure.mjs';
import { clusterFactories, withNodes } from '../lib/three-nodes.mjs';

const SETTLE_MS = 3_000;

async function measureOnce(nodes) {
  const startedMs = nowMs();
  const started = nodes.start();
  started.catch(() => {}); // Awaited below.
  for (const id of nodes.ids) nodes.running.add(id); // Send requests to the nodes while they are still starting.
  const client = new ClusterClient(nodes);
  const sends = new SequentialProducer(nodes, 'first', 0);
  try {
    await Promise.race([client.createTopic('first', [[1, 2, 3]]), started.then(() => new Promise(() => {}))]);
    sends.start();
    const { atMs } = await sends.acknowledged(() => true, startedMs);
    await sends.stop();
    client.close();
    await started;
    const cpuMs = median(nodes.ids.map((id) => cpuUs(nodes.pid(id)))) / 1e3;
    await sleep(SETTLE_MS);
    return {
      firstMs: atMs - startedMs,
      cpuMs,
      residentMb: Math.max(...nodes.ids.map((id) => residentMb(nodes.pid(id)))),
    };
  } finally {
    await sends.stop();
    client.close();
  }
}

export async function clusterBootSuite(report, runs, options) {
  const all = {};
  for (const [kind, create] of Object.entries(clusterFactories(options))) {
    all[kind] = [];
    for (let run = 0; run < runs; run++) all[kind].push(await withNodes(create, measureOnce));
  }
  const medianOf = (kind, key) => all[kind] && median(all[kind].map((results) => results[key]));
  const add = (name, unit, key) =>
    addKafkaRow(report, { name, unit, ours: medianOf('ours', key), kafka: medianOf('kafka', key) });
  add('3 nodes: start to the first acknowledged record', 'ms', 'firstMs');
  add('3 nodes: CPU time of the start, the median node', 'ms', 'cpuMs');
  add('3 nodes: idle resident memory, the largest node', 'MB', 'residentMb');
}
