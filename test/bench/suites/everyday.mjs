// Calls, jobs and events that arrive at random and at ordinary rates, on servers that sync every write.
import { bundledPrograms } from '../lib/job-systems.mjs';
import { Role, latencies, scaled, threadCpuUs } from '../lib/measure.mjs';
import { startMockRemoteRedis, whyNoMocks } from '../lib/mock-remote-redis.mjs';
import { isAvailable } from '../lib/report.mjs';
import { BROKER_ENV, DEFAULT_FLUSH, SYNC_ALWAYS, startBroker, startRedis, whyNoRedis } from '../lib/servers.mjs';

/** A rewrite of the log would disturb whichever round it met. */
const REDIS_SETTINGS = [...SYNC_ALWAYS, '--auto-aof-rewrite-percentage', '0'];

const SITES = [
  { name: 'mock', start: startMockRemoteRedis, engines: ['redis'], warmUpCount: 2_000, whyMissing: whyNoMocks },
  { name: 'local', start: startRedis, engines: ['redis', 'broker'], warmUpCount: 5_000 },
];

/** `times` names the latencies that each side reports. */
const PATTERNS = [
  { pattern: 'calls', peer: "Nest's Redis transport", times: { sender: 'reply' } },
  { pattern: 'jobs', peer: 'BullMQ', times: { sender: 'enqueue', receiver: 'to handler' } },
  { pattern: 'events', peer: "floor (Nest's unstored events)", times: { receiver: 'to handler' } },
];

/** At the lowest rate the systems hardly compete, so they run together and get more samples. */
const RATES = [
  { perSecond: 1_000, seconds: 2 },
  { perSecond: 200, seconds: 2 },
  { perSecond: 20, seconds: 5, isTogether: true },
];

const DOCUMENTED_LOADS = /^local \w+ (200|1000)\/s$/;

const BROKER_GOALS = { 'local jobs 200/s: enqueue p50': { atMost: 1.4, aim: 1 } };
const REDIS_GOALS = {
  'mock calls 20/s: reply p50': { atMost: 1.1, aim: 0.8 },
  'mock calls 200/s: reply p50': { atMost: 1.1, aim: 0.8 },
  'mock calls 1000/s: reply p50': { atMost: 1.7, aim: 1 },
  'mock jobs 200/s: enqueue p50': { atMost: 1.3, aim: 1.1 },
  'local jobs 200/s: enqueue p50': { aim: 1.2 },
  'local jobs 200/s: to handler p50': { aim: 1 },
};

/** The peers, followed by Trunkline's systems. */
async function systemsOf(site, { engine, against }) {
  const program = (commit) => bundledPrograms(commit).role('everyday/trunkline.mjs');
  const systems = [{ program: 'everyday/peers.mjs' }];
  for (const system of site.engines.filter((each) => each === (engine ?? each))) {
    systems.push({ mode: system, system, program: await program() });
    if (against === undefined) continue;
    const broker = system === 'broker' ? await bundledPrograms(against).broker() : undefined;
    systems.push({ mode: `${system}, ${against}`, system, program: await program(against), broker });
  }
  return systems;
}

async function startSystem(site, { mode, system, program, broker }) {
  const server = await (system === 'broker'
    ? startBroker(DEFAULT_FLUSH, { 'num.partitions': 4 }, broker, undefined, BROKER_ENV)
    : site.start(REDIS_SETTINGS));
  const [sender, receiver] = ['sender', 'receiver'].map(
    (side) => new Role(program, { system, side, port: server.port }),
  );
  await Promise.all([sender.next(), receiver.next()]);
  const counters = () => ({
    senderUs: threadCpuUs(sender.pid),
    serverUs: threadCpuUs(server.pid),
    receiverUs: threadCpuUs(receiver.pid),
    syncs: server.countSyncs?.() ?? 0,
  });
  return {
    mode,
    async round(round) {
      const before = counters();
      const sent = await sender.request(round);
      const handled = round.pattern === 'calls' ? [] : await receiver.request(round);
      return { sender: sent, receiver: handled, before, after: counters() };
    },
    async stop() {
      await Promise.all([sender.stop('SIGTERM'), receiver.stop('SIGTERM')]);
      await server.stop();
    },
  };
}

/** Returns the rounds of each system. */
async function measure(systems, { pattern, perSecond, seconds, isTogether }, runs, options) {
  const count = scaled(perSecond * seconds, options);
  const rounds = new Map(systems.map((system) => [system, []]));
  const runRound = async (system, seed) =>
    rounds.get(system).push(await system.round({ pattern, perSecond, count, seed }));
  for (let run = 0; run < runs; run++) {
    // With the same seed, systems that run together would always send at the same moment.
    if (isTogether) await Promise.all(systems.map((system, index) => runRound(system, `${run} ${index}`)));
    else for (const system of run % 2 === 0 ? systems : systems.toReversed()) await runRound(system, run);
  }
  return [...rounds.values()];
}

/** The percentiles over all rounds, and the costs of one message. */
function summarize(rounds, times) {
  const count = rounds.flatMap(({ sender }) => sender).length;
  const perMessage = (field) =>
    rounds.reduce((sum, { before, after }) => sum + after[field] - before[field], 0) / count;
  const figures = {};
  for (const [side, name] of Object.entries(times)) {
    const percentiles = latencies(rounds.flatMap((round) => round[side]));
    for (const percentile of ['p50', 'p99']) figures[`${name} ${percentile}`] = percentiles[percentile];
  }
  const cpuUs = ['senderUs', 'serverUs', 'receiverUs'].map(perMessage);
  figures['total CPU'] = cpuUs.reduce((sum, us) => sum + us) / 1e3;
  return { figures, cpuUs, syncs: perMessage('syncs') };
}

function reportLoad(report, load, systems, rounds) {
  const results = systems.map(({ mode }, index) => ({ mode, ...summarize(rounds[index], load.times) }));
  const [peer, ...others] = results;
  for (const [figure, yardstick] of Object.entries(peer.figures)) {
    const name = `${load.name}: ${figure}`;
    for (const { mode, figures } of others) {
      const goal = { redis: REDIS_GOALS, broker: BROKER_GOALS }[mode]?.[name];
      report.add({ name, mode, unit: 'ms', ours: figures[figure], yardstickName: load.peer, yardstick, goal });
    }
  }
  for (const { mode = load.peer, cpuUs, syncs } of results) {
    const disk = syncs > 0 ? `, and ${syncs.toFixed(2)} syncs` : '';
    console.log(`  ${mode}: ${cpuUs.map(Math.round).join(' + ')} µs in the sender, server and receiver${disk}`);
  }
}

/** @type {(report: object, runs: number, options: object) => Promise<void>} */
export async function everydaySuite(report, runs, options) {
  for (const site of SITES) {
    const loads = PATTERNS.flatMap((each) =>
      RATES.map((rate) => ({ ...each, ...rate, name: `${site.name} ${each.pattern} ${rate.perSecond}/s` })),
    ).filter(({ name }) => options.isLoadSelected(name) && (!options.documented || DOCUMENTED_LOADS.test(name)));
    const isSelected = loads.length > 0 && site.engines.includes(options.engine ?? 'redis');
    if (!isSelected || !isAvailable(`everyday, ${site.name}`, whyNoRedis() ?? site.whyMissing?.())) continue;
    const systems = await Promise.all((await systemsOf(site, options)).map((each) => startSystem(site, each)));
    for (const pattern of new Set(loads.map((load) => load.pattern)))
      await Promise.all(systems.map((system) => system.round({ pattern, count: scaled(site.warmUpCount, options) })));
    for (const load of loads) reportLoad(report, load, systems, await measure(systems, load, runs, options));
    await Promise.all(systems.map((system) => system.stop()));
  }
}
