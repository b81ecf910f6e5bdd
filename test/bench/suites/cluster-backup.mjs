// `trunkline backup create` against three nodes: how long it stalls sends, and how much a second backup copies.
import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { ClusterClient, SequentialProducer, sleep } from '../lib/cluster-wire.mjs';
import { batchOf, produceFrame } from '../lib/kafka-wire.mjs';
import { nowMs } from '../lib/measure.mjs';
import { tempDirectory } from '../lib/servers.mjs';
import { clusterFactories, withNodes } from '../lib/three-nodes.mjs';

const CLI = fileURLToPath(new URL('../../../apps/cli/bin/trunkline.js', import.meta.url));
/** Each node leads one partition of each topic. */
const ASSIGNMENTS = [
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2],
];
const BATCHES_PER_PARTITION = 100;
const BATCH_RECORDS = 900;
const RECORD_BYTES = 1_024;
const WARM_UP_MS = 2_000;

async function fill(client, batches) {
  const fillPartition = async ([leader], partition) => {
    const connection = await client.connection(leader);
    // Equal partitions would share their chunks.
    const bytes = batchOf(BATCH_RECORDS, RECORD_BYTES + partition);
    for (let sent = 0; sent < batches; sent++) await connection.send(produceFrame('bulk', partition, bytes), 60_000);
  };
  await Promise.all(ASSIGNMENTS.map(fillPartition));
}

/** Resolves with the bytes that were copied. */
async function backUp(nodes, location, ...flags) {
  const env = { TRUNKLINE_BROKERS: nodes.ids.map((id) => `127.0.0.1:${nodes.port(id)}`).join() };
  const args = [CLI, 'backup', 'create', location, '--output', 'json', ...flags];
  return JSON.parse((await promisify(execFile)(process.execPath, args, { env })).stdout).copiedBytes;
}

/** The longest gap between two acknowledgements of one sender that overlaps `action`, and the action's duration. */
async function stallDuring(senders, action) {
  const fromMs = nowMs();
  await action();
  const untilMs = nowMs();
  await Promise.all(senders.map((sender) => sender.acknowledged(({ atMs }) => atMs > untilMs)));
  let stallMs = 0;
  for (const { acks } of senders) {
    for (let index = 1; index < acks.length && acks[index - 1].atMs < untilMs; index++) {
      if (acks[index].atMs > fromMs) stallMs = Math.max(stallMs, acks[index].atMs - acks[index - 1].atMs);
    }
  }
  return { stallMs, tookMs: untilMs - fromMs };
}

async function measure(nodes, runs) {
  const location = tempDirectory('backups');
  const client = new ClusterClient(nodes);
  const senders = ASSIGNMENTS.map((_replicas, partition) => new SequentialProducer(nodes, 'small', partition));
  try {
    await nodes.start();
    for (const topic of ['small', 'bulk']) {
      await client.createTopic(topic, ASSIGNMENTS);
      await client.waitUntilInSync(topic);
    }
    await fill(client, BATCHES_PER_PARTITION);
    const firstBytes = await backUp(nodes, location);
    await fill(client, BATCHES_PER_PARTITION / 100);
    const secondBytes = await backUp(nodes, location);
    for (const sender of senders) sender.start();
    await sleep(WARM_UP_MS);
    const during = await stallDuring(senders, async () => {
      for (let run = 0; run < runs; run++) await backUp(nodes, location, '--full');
    });
    return { firstBytes, secondBytes, during, without: await stallDuring(senders, () => sleep(during.tookMs)) };
  } finally {
    await Promise.all(senders.map((sender) => sender.stop()));
    client.close();
    rmSync(location, { recursive: true, force: true });
  }
}

export async function clusterBackupSuite(report, runs, options) {
  const { ours } = clusterFactories(options);
  if (ours === undefined) return;
  const { firstBytes, secondBytes, during, without } = await withNodes(ours, (nodes) => measure(nodes, runs));
  const stall = { name: '3 nodes: longest stall of sends during full backups', unit: 'ms', ours: during.stallMs };
  report.add({ ...stall, yardstickName: 'limit', yardstick: 1_000, goal: { atMost: 1 } });
  report.add({ ...stall, yardstickName: 'without a backup', yardstick: without.stallMs, goal: { aim: 1 } });
  report.add({
    name: '3 nodes: a second backup after 1% of new data',
    unit: 'MB',
    ours: secondBytes / 2 ** 20,
    yardstickName: 'the first',
    yardstick: firstBytes / 2 ** 20,
    goal: { atMost: 0.05 },
  });
}
