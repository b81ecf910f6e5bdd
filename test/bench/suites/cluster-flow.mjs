// Records through three nodes with acks=all, RF 3 and min ISR 2, over the bare wire: beside our single node in the same
// mode, and beside three nodes of Apache Kafka.
import { ClusterClient, pause } from '../lib/cluster-wire.mjs';
import { PEER } from '../lib/cluster-rows.mjs';
import { makeTopic } from '../lib/kafka-wire.mjs';
import { median, play, Role } from '../lib/measure.mjs';
import { startBroker } from '../lib/servers.mjs';
import { kindsOf, withNodes } from '../lib/three-nodes.mjs';

const INGEST = { topic: 'ingest', connections: 4, window: 4, ms: 2_000, records: 100, size: 1_024 };
/** The same load once more: compilers are done by then, and gigabytes wait in the page cache for the disk. */
const LATER = { ...INGEST, ms: 4_000 };
/** So much to a flush that only the disk's bandwidth counts. */
const DISK = { ms: 2_000, bytes: 2 ** 24 };
/** Half of what a partition has in flight: one half is flushed while the other comes. */
const AS_PRODUCED = { ms: 2_000, bytes: (INGEST.connections * INGEST.window * INGEST.records * INGEST.size) / 2 };
/** More than a load writes, all copies together. */
const TOUCHED_BYTES = 6 * 2 ** 30;
const COUNT = 1_500;
/** The first replica leads. Requests and replies are led by two nodes, as they would be. */
const TOPICS = {
  ingest: [
    [1, 2, 3],
    [2, 3, 1],
    [3, 1, 2],
  ],
  deliver: [[1, 2, 3]],
  request1: [[1, 2, 3]],
  reply1: [[2, 3, 1]],
  request64: [[1, 2, 3]],
  reply64: [[2, 3, 1]],
};
const FLOWS = ['deliver', 'rpc1', 'rpc64', 'ingest', 'later'];
/** An ISR may lag behind for a moment after topics were made. */
const SETTLE_MS = 1_000;

/**
 * MB/s of each of the servers, loaded at once. Everybody begins with free memory in the same state: the quick one, in which
 * the single node is at its best.
 */
async function ingest(load, ...servers) {
  await play('memory-toucher.mjs', { bytes: TOUCHED_BYTES });
  const loads = servers.map((at) => ({ ...load, leaders: TOPICS.ingest.map((_, index) => at('ingest', index)) }));
  const rates = await Promise.all(loads.map((each) => play('cluster-ingest.mjs', each)));
  return rates.reduce((sum, { mbPerSecond }) => sum + mbPerSecond, 0) / rates.length;
}

/** `at(topic, partition)`: the port of its leader. */
async function flow(at) {
  const figures = {};
  const deliver = { port: at('deliver', 0), publish: 'deliver', read: 'deliver', count: COUNT, inFlight: 1 };
  figures.deliver = (await play('raw-deliver.mjs', deliver)).p50;
  for (const inFlight of [1, 64]) {
    const [request, reply] = [`request${inFlight}`, `reply${inFlight}`];
    const ports = [at(request, 0), at(reply, 0)];
    const answer = { port: ports[0], publishPort: ports[1], read: request, publish: reply, inFlight };
    const responder = new Role('raw-responder.mjs', answer);
    await responder.next();
    const count = inFlight === 1 ? COUNT : COUNT * 6;
    const call = { port: ports[0], readPort: ports[1], publish: request, read: reply, count, inFlight };
    const { p50, perSecond } = await play('raw-deliver.mjs', call);
    figures[`rpc${inFlight}`] = inFlight === 1 ? p50 : perSecond;
    await responder.stop();
  }
  figures.ingest = await ingest(INGEST, at);
  figures.later = await ingest(LATER, at);
  return figures;
}

async function ofThree(nodes, measure = flow) {
  const client = new ClusterClient(nodes);
  try {
    await nodes.start();
    const leaders = new Map();
    for (const [topic, assignments] of Object.entries(TOPICS)) {
      await client.makeTopic(topic, assignments);
      const partitions = await client.whole(topic);
      leaders.set(topic, partitions.map(({ leaderId }) => leaderId)); // prettier-ignore
    }
    await pause(SETTLE_MS);
    return await measure((topic, partition) => nodes.port(leaders.get(topic)[partition]));
  } finally {
    client.close();
  }
}

async function ofOne(flush, measure = flow) {
  const broker = await startBroker(flush);
  try {
    for (const [topic, { length }] of Object.entries(TOPICS))
      await makeTopic(broker.port, topic, { partitions: length });
    return await measure(() => broker.port);
  } finally {
    await broker.stop();
  }
}

/** MB/s of so many that write to this disk at once, and flush. Three nodes on one machine share it. */
async function ofDisk(files, load) {
  const writers = await Promise.all(Array.from({ length: files }, () => play('disk-writer.mjs', load)));
  return writers.reduce((sum, { mbPerSecond }) => sum + mbPerSecond, 0);
}

/** The most that the disk has for a node; and what it makes of one and three copies of the partitions, without brokers. */
async function diskFigures() {
  const { length } = TOPICS.ingest;
  return {
    ingest: (await ofDisk(3, DISK)) / 3,
    oneCopy: await ofDisk(length, AS_PRODUCED),
    threeCopies: (await ofDisk(3 * length, AS_PRODUCED)) / 3,
  };
}

const ROWS = {
  deliver: ['publish -> deliver p50, 100 B', 'µs', { atMost: 4 }, { atMost: 0.5 }],
  rpc1: ['call over two topics p50, 1 in flight', 'µs', { atMost: 4 }, { atMost: 0.5 }],
  rpc64: ['calls over two topics, 64 in flight', '1/s', undefined, undefined],
  ingest: ['produce 100 x 1 KB batches, 3 partitions', 'MB/s', { atLeast: 0.4 }, { atLeast: 0.8 }],
  later: ['the same produce load, seconds 4 to 8', 'MB/s', { atLeast: 0.4 }, { atLeast: 0.8 }],
};
const OF_DISK = { atLeast: 0.8 };
const MODES = { os: 'os', group: 'group-commit' };

export async function clusterFlowSuite(report, runs, options) {
  const { ours, kafka } = kindsOf(options);
  const all = [];
  for (let run = 0; run < runs; run++) {
    const figures = {};
    for (const [mode, flush] of Object.entries(ours ? MODES : {})) {
      figures[`one-${mode}`] = await ofOne(flush);
      figures[mode] = await withNodes(ours, ofThree, { flush });
    }
    if (ours) figures.disk = await diskFigures();
    if (kafka) figures.kafka = await withNodes(kafka, ofThree);
    all.push(figures);
  }
  const of = (who, key) => all[0][who] && median(all.map((figures) => figures[who][key]));
  for (const key of FLOWS) {
    const [name, unit, ofSingle, ofKafka] = ROWS[key];
    for (const [mode, flush] of Object.entries(MODES)) {
      const row = { name: `3 nodes: ${name}`, mode: flush, unit, ours: of(mode, key) };
      // One node alone may use up the disk; three copies on the same one are then a third as fast at best.
      const isOfDisk = mode === 'group' && unit === 'MB/s';
      const ofOurs = isOfDisk ? undefined : ofSingle;
      report.add({ ...row, yardstickName: 'our single node', yardstick: of(`one-${mode}`, key), goal: ofOurs });
      if (isOfDisk)
        report.add({
          ...row,
          yardstickName: 'one of three bare writers',
          yardstick: of('disk', 'ingest'),
          goal: OF_DISK,
        });
      // Apache Kafka does not flush before it acknowledges.
      const goal = mode === 'os' ? ofKafka : undefined;
      report.add({ ...row, yardstickName: PEER, yardstick: of('kafka', key), goal });
    }
  }
  for (const key of ours ? ['ingest', 'later'] : []) {
    const pairs = all.map((figures) => `${Math.round(figures.os[key])}/${Math.round(figures['one-os'][key])}`);
    console.log(`${ROWS[key][0]} [os], three nodes/one, run by run: ${pairs.join(' ')}`);
  }
  const bare = { name: 'bare writers that flush, three copies on one disk', unit: 'MB/s', yardstickName: 'one copy' };
  if (ours) report.add({ ...bare, ours: of('disk', 'threeCopies'), yardstick: of('disk', 'oneCopy') });
}

/** Three single nodes that know nothing of each other, each with a producer of its own. */
function ofThreeApart(measure, ...started) {
  return started.length === 3 ? measure(...started) : ofOne('os', (at) => ofThreeApart(measure, ...started, at));
}

/**
 * What three nodes lose by sharing a machine, apart from what they lose by replication. With RF 3 each node receives, checks
 * and writes each byte, and so does each of three single nodes that are given the same.
 */
export async function clusterSharingSuite(report, runs, options) {
  const { ours } = kindsOf(options);
  if (ours === undefined) return;
  const measure = (...servers) => ingest(INGEST, ...servers);
  const [alone, apart, cluster] = [[], [], []];
  for (let run = 0; run < runs; run++) {
    alone.push(await ofOne('os', measure));
    apart.push(await ofThreeApart(measure));
    cluster.push(await withNodes(ours, (nodes) => ofThree(nodes, measure), { flush: 'os' }));
  }
  const add = (name, rates, yardstickName, others) =>
    report.add({ name, mode: 'os', unit: 'MB/s', ours: median(rates), yardstickName, yardstick: median(others) });
  add('produce: each of 3 single nodes side by side', apart, 'one alone', alone);
  add('produce: 3 nodes, RF 3', cluster, 'one alone', alone);
  add('produce: 3 nodes, RF 3', cluster, 'each of 3 side by side', apart);
}
