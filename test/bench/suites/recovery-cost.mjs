// Bulk produce and restarts of a healthy broker or cluster, which include the checks for lost records, against the
// last release.
import { execFileSync } from 'node:child_process';
import { ListOffsets, Produce, decodeResponse } from '@trunkline/kafka-protocol';
import { LAST_RELEASE, whyUnavailable } from '../../upgrade/release.mjs';
import { ClusterClient, sleep } from '../lib/cluster-wire.mjs';
import { bundledPrograms } from '../lib/job-systems.mjs';
import { batchOf, produceFrame, waitForLeaders } from '../lib/kafka-wire.mjs';
import { median, nowMs, runRole, scaled } from '../lib/measure.mjs';
import { isAvailable } from '../lib/report.mjs';
import { logRatios } from '../lib/round-trips.mjs';
import { trunklineNodes, withNodes } from '../lib/three-nodes.mjs';

const BULK = { topic: 'bulk', connections: 2, window: 4, records: 100, size: 1_024 };
const ROUND_MS = 600;
const ROUNDS_PER_RUN = 4;
const RESTARTED = 'restarted';
const EXTRA_RESTART_MS = 1_000;
const SYSTEMS = [
  { mode: 'one broker', ids: [1], partitions: 3_000 },
  { mode: 'three nodes', ids: [1, 2, 3], partitions: 60 },
];

/** Measures each side in turn, and changes which goes first. Returns the results of each side. */
async function inTurns(sides, rounds, measure) {
  const results = new Map(sides.map((side) => [side, []]));
  for (let round = 0; round < rounds; round++)
    for (const side of round % 2 === 0 ? sides : sides.toReversed()) results.get(side).push(await measure(side));
  return [...results.values()];
}

async function withClient(nodes, use) {
  const client = new ClusterClient(nodes);
  return use(client).finally(() => client.close());
}

/** Creates a topic with a copy on each node and one record in each partition. */
const createTopic = (nodes, name, partitions) =>
  withClient(nodes, async (client) => {
    const { ids } = nodes;
    const assignments = Array.from({ length: partitions }, (_, index) =>
      ids.map((_id, at) => ids[(index + at) % ids.length]),
    );
    await client.createTopic(name, assignments, { ms: 60_000 });
    await client.waitUntilInSync(name);
    const leaders = assignments.map(([leader]) => leader);
    await waitForLeaders(name, leaders.map(nodes.port));
    for (const [index, leader] of leaders.entries()) {
      const frame = await (await client.connection(leader)).send(produceFrame(name, index, batchOf(1, 100)));
      const { errorCode } = decodeResponse(Produce, 9, frame).body.responses[0].partitionResponses[0];
      if (errorCode !== 0) throw new Error(`Produce to ${name}-${index}: error ${errorCode}`);
    }
  });

async function produceRate(nodes, ms) {
  execFileSync('sync');
  return (await runRole('cluster-ingest.mjs', { ...BULK, leaders: [nodes.port(1)], ms })).mbPerSecond;
}

/** The time from the start of all nodes until every partition has a leader, and the first one is served. */
async function restartMs(nodes, how) {
  await Promise.all(nodes.ids.map((id) => nodes[how](id)));
  const startedMs = nowMs();
  await nodes.start();
  return withClient(nodes, async (client) => {
    await client.topic(RESTARTED, (all) => all.every(({ leaderId }) => leaderId >= 0), { everyMs: 25 });
    const body = { replicaId: -1, topics: [{ name: RESTARTED, partitions: [{ partitionIndex: 0, timestamp: -1n }] }] };
    await client.request(ListOffsets, 6, body, ({ topics }) => topics[0].partitions[0].errorCode === 0 || undefined);
    const elapsedMs = nowMs() - startedMs;
    await client.waitUntilInSync(RESTARTED);
    await sleep(2_000); // Logs are still being opened in the background.
    return elapsedMs;
  });
}

/** @type {(report: object, runs: number, options: object) => Promise<void>} */
export async function recoveryCostSuite(report, runs, options) {
  if (!isAvailable(LAST_RELEASE, whyUnavailable())) return;
  const programs = [await bundledPrograms().broker(), await bundledPrograms(LAST_RELEASE).broker()];
  for (const { mode, ids, partitions } of SYSTEMS) {
    const withBoth = (topic, count, measure) => {
      const [ours, released] = programs.map((program) => () => trunklineNodes({}, program, ids));
      return withNodes(ours, (one) =>
        withNodes(released, async (other) => {
          for (const nodes of [one, other]) await nodes.start().then(() => createTopic(nodes, topic, count));
          return measure([one, other]);
        }),
      );
    };
    const add = (name, unit, results, goalOf) => {
      const [ours, yardstick] = results.map(median);
      report.add({ name, mode, unit, ours, yardstickName: LAST_RELEASE, yardstick, goal: goalOf(yardstick) });
      logRatios(results);
    };
    if (options.isLoadSelected('bulk produce'))
      await withBoth(BULK.topic, 1, async (sides) => {
        const rates = await inTurns(sides, runs * ROUNDS_PER_RUN, (nodes) =>
          produceRate(nodes, scaled(ROUND_MS, options)),
        );
        add('bulk produce', 'MB/s', rates, () => ({ atLeast: 0.95 }));
      });
    if (options.isLoadSelected('restart'))
      await withBoth(RESTARTED, scaled(partitions, options), async (sides) => {
        for (const how of ['stop', 'kill']) {
          const times = await inTurns(sides, runs, (nodes) => restartMs(nodes, how));
          const goalOf = (ms) => ({ atMost: Number((1 + EXTRA_RESTART_MS / ms).toFixed(2)) });
          add(`restart after a ${how}, ${scaled(partitions, options)} partitions`, 'ms', times, goalOf);
        }
      });
  }
}
