// The cost of acknowledging only what is synced: on a volume with slow writes, and on the local disk.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { LAST_RELEASE, whyUnavailable } from '../../upgrade/release.mjs';
import { BULLMQ_SYSTEMS, reportLoad, startSystem, trunklineSystems } from '../lib/in-flight.mjs';
import { bundledPrograms, jobSystems } from '../lib/job-systems.mjs';
import { createTopic, waitForLeaders } from '../lib/kafka-wire.mjs';
import { median, runRole, scaled } from '../lib/measure.mjs';
import { isAvailable } from '../lib/report.mjs';
import { LOADS, ROUNDS_PER_RUN, alternate, logRatios } from '../lib/round-trips.mjs';
import { DEFAULT_FLUSH, whyNoRedis } from '../lib/servers.mjs';

const AWAITED_JOBS = { inFlight: 1, comparisons: [['broker', 'bullmq-always', { atLeast: 2.2, aim: 3.5 }]] };
const JOBS_PER_ROUND = 1_500;
const WRITES_GOAL = { yardstickName: 'minimum', yardstick: 1, goal: { atMost: 1.3, aim: 1 } };
const ROUND_MS = 400;
const BULK = { topic: 'bulk', connections: 2, window: 4, records: 100, size: 1_024 };

/** @type {(report: object, runs: number, options: object) => Promise<void>} */
export async function cloudDiskSuite(report, runs, options) {
  const { DATA, WRITES } = process.env;
  const whyMissing = DATA && WRITES ? whyNoRedis() : 'set DATA and WRITES, as test/bench/README.md describes';
  if (!isAvailable('cloud-disk', whyMissing)) return;
  bundledPrograms(); // This creates the folder of the bundles, which must not be on the volume.
  process.env.TMPDIR = DATA;
  const countWrites = () => Number(readFileSync(WRITES).readBigUInt64LE());
  const systems = { ...trunklineSystems('jobs'), ...BULLMQ_SYSTEMS };
  const load = { ...AWAITED_JOBS, count: scaled(JOBS_PER_ROUND, options) };
  const keys = ['broker', 'bullmq-always'];
  const rounds = new Map(keys.map((key) => [key, []]));
  for (let run = 0; run < runs; run++) {
    for (const key of run % 2 === 0 ? keys : keys.toReversed()) {
      const running = await startSystem(systems[key]);
      await running.round(load);
      const before = countWrites();
      const round = await running.round(load);
      rounds.get(key).push({ ...round, writes: (countWrites() - before) / load.count });
      await running.stop();
    }
  }
  reportLoad(report, 'mock volume: tracked jobs', systems, load, rounds);
  for (const [key, all] of rounds) {
    const row = { name: 'mock volume: disk writes for a job', mode: systems[key].name, unit: 'writes' };
    report.add({ ...row, ours: median(all.map(({ writes }) => writes)), ...(key === 'broker' && WRITES_GOAL) });
  }
}

/** @type {(servers: { port: number }[], rounds: number, ms: number) => Promise<number[][]>} */
async function alternateBulk(servers, rounds, ms) {
  const sides = servers.map(({ port }) => ({ port, rates: [] }));
  for (const { port } of sides) {
    await createTopic(port, BULK.topic);
    await waitForLeaders(BULK.topic, [port]);
  }
  for (let round = 0; round < rounds; round++) {
    for (const { port, rates } of round % 2 === 0 ? sides : sides.toReversed()) {
      execFileSync('sync');
      rates.push((await runRole('cluster-ingest.mjs', { ...BULK, leaders: [port], ms })).mbPerSecond);
    }
  }
  return sides.map(({ rates }) => rates);
}

/** @type {(report: object, runs: number, options: object) => Promise<void>} */
export async function localDiskSuite(report, runs, options) {
  if (!isAvailable(LAST_RELEASE, whyUnavailable())) return;
  const setup = { engines: ['broker'], jobStores: [undefined], brokers: [{ flush: DEFAULT_FLUSH }], isBundled: true };
  const [current, released] = jobSystems({ ...setup, peers: [LAST_RELEASE] });
  const ms = scaled(ROUND_MS, options);
  const compare = async (name, unit, measure) => {
    if (!options.isLoadSelected(name)) return;
    const rates = await current.withServer((site, server) =>
      released.withServer((oldSite, oldServer) => measure([site, oldSite], [server, oldServer])),
    );
    const [ours, yardstick] = rates.map(median);
    const goal = { atLeast: 0.95 };
    report.add({ name, mode: current.mode, unit, ours, yardstickName: LAST_RELEASE, yardstick, goal });
    logRatios(rates);
  };
  for (const name of ['tracked jobs', 'events']) {
    for (const inFlight of [1, 200]) {
      const measure = (sites) => alternate(sites, { ...LOADS[name], inFlight }, runs * ROUNDS_PER_RUN, ms);
      await compare(`${name}, ${inFlight} in flight`, 'msg/s', measure);
    }
  }
  await compare('bulk produce', 'MB/s', (_, servers) => alternateBulk(servers, 2 * runs, ms));
}
