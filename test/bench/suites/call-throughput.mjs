// Small and large calls on Redis, and the latency of single calls on the broker, each against Nest's Redis transport.
// Each load has its own servers and processes, with default settings. The two systems alternate in short rounds.
import { RELEASE_GOAL } from '../lib/goals.mjs';
import { bundledPrograms } from '../lib/job-systems.mjs';
import { Role, median, scaled, threadCpuUs } from '../lib/measure.mjs';
import { isAvailable } from '../lib/report.mjs';
import { DEFAULT_FLUSH, startBroker, startRedis, whyNoRedis } from '../lib/servers.mjs';

const ROUNDS_PER_RUN = 3;
const ROUND = { count: 100_000, maxMs: 1_500 };
const WARM_UP_MS_MAX = 15_000;

const ROLES = ['library-server.mjs', 'library-client.mjs'];

const trunkline = (startServer, system, [responder, caller] = ROLES) => ({
  startServer,
  responder: (port) => new Role(responder, { system, port, jobs: 0, warm: 0, concurrency: 50, respond: {} }),
  caller: (port, bytes) => new Role(caller, { system, port, bytes, workload: 'call' }),
});
const ON_REDIS = trunkline(startRedis, 'redis');
const ON_BROKER = trunkline(() => startBroker(DEFAULT_FLUSH));
const PEER = {
  startServer: startRedis,
  responder: (port) => new Role('nest-transport.mjs', { transport: 'redis', role: 'server', port }),
  caller: (port, bytes) => new Role('nest-transport.mjs', { transport: 'redis', role: 'client', port, bytes }),
};
const PEER_NAME = "Nest's Redis transport";

const LOADS = {
  small: {
    ours: ON_REDIS,
    mode: 'Redis',
    bytes: 80,
    inFlight: 64,
    warmUpCount: 100_000,
    rows: [
      { name: 'calls, 64 in flight', unit: '1/s', field: 'perSecond', goal: { atLeast: 1, aim: 1.25 } },
      { name: "Redis's CPU for a call", unit: 'µs', field: 'serverCpuUs' },
    ],
  },
  large: {
    ours: ON_REDIS,
    mode: 'Redis',
    bytes: 10_000,
    inFlight: 32,
    warmUpCount: 30_000,
    isDocumented: true,
    rows: [
      { name: 'calls of 10 kB, 32 in flight', unit: '1/s', field: 'perSecond', goal: { atLeast: 0.6, aim: 1 } },
      { name: "Redis's CPU for a call of 10 kB", unit: 'µs', field: 'serverCpuUs', goal: { atMost: 2.5, aim: 1.3 } },
    ],
  },
  sequential: {
    ours: ON_REDIS,
    mode: 'Redis',
    bytes: 10_000,
    inFlight: 1,
    warmUpCount: 20_000,
    isDocumented: true,
    rows: [
      { name: 'call of 10 kB p50, 1 in flight', unit: 'µs', field: 'p50' },
      { name: 'call of 10 kB p99, 1 in flight', unit: 'µs', field: 'p99', goal: { atMost: 4, aim: 1.5 } },
    ],
  },
  stored: {
    ours: ON_REDIS,
    mode: 'Redis',
    bytes: 200_000,
    inFlight: 8,
    warmUpCount: 3_000,
    needsCommit: true,
    rows: [
      { name: 'calls of 200 kB, 8 in flight', unit: '1/s', field: 'perSecond' },
      { name: "Redis's CPU for a call of 200 kB", unit: 'µs', field: 'serverCpuUs' },
    ],
  },
  single: {
    ours: ON_BROKER,
    mode: 'one node',
    bytes: 80,
    inFlight: 1,
    warmUpCount: 20_000,
    rows: [{ name: 'call p99, 1 in flight', unit: 'µs', field: 'p99', goal: { aim: 1.2 } }],
  },
};

/** Starts and warms up a system, and adds its processes to `running`. Returns a function that measures one round. */
async function startSystem(system, { bytes, inFlight, warmUpCount }, running, options) {
  const server = await system.startServer();
  running.push(server);
  for (const start of [system.responder, system.caller]) {
    running.push(start(server.port, bytes));
    await running.at(-1).next();
  }
  const caller = running.at(-1);
  const wanted = scaled(warmUpCount, options);
  const { count } = await caller.request({ count: wanted, inFlight, maxMs: WARM_UP_MS_MAX });
  if (count < wanted) console.log(`a warm-up with ${inFlight} in flight reached its time limit after ${count} calls`);
  return async () => {
    const beforeUs = threadCpuUs(server.pid);
    const result = await caller.request({ ...ROUND, count: scaled(ROUND.count, options), inFlight });
    return { ...result, serverCpuUs: (threadCpuUs(server.pid) - beforeUs) / result.count };
  };
}

/** Trunkline on Redis, bundled from a commit or from the working tree. */
async function bundledOnRedis(commit) {
  const roles = await Promise.all(ROLES.map((file) => bundledPrograms(commit).role(file)));
  return trunkline(startRedis, 'redis', roles);
}

/** Returns the results of each round, for each system. */
async function measure(systems, load, rounds, options) {
  const running = [];
  const sides = [];
  try {
    for (const system of systems)
      sides.push({ measureRound: await startSystem(system, load, running, options), results: [] });
    for (let round = 0; round < rounds; round++) {
      for (const side of round % 2 === 0 ? sides : sides.toReversed()) side.results.push(await side.measureRound());
    }
    return sides.map(({ results }) => results);
  } finally {
    for (const each of running.toReversed()) await each.stop();
  }
}

export async function callThroughputSuite(report, runs, options) {
  if (!isAvailable(PEER_NAME, whyNoRedis())) return;
  const names = Object.keys(LOADS).filter((name) => name.includes(options.load ?? ''));
  if (names.length === 0)
    throw new Error(`--load must be one of ${Object.keys(LOADS).join(', ')}, got ${options.load}`);
  const { against } = options;
  const versions = against && [await bundledOnRedis(), await bundledOnRedis(against)];
  const isComparable = ({ ours, needsCommit }) => (against ? ours === ON_REDIS : !needsCommit);
  const loads = names.map((name) => LOADS[name]).filter((load) => load.isDocumented || !options.documented);
  for (const load of loads.filter(isComparable)) {
    const results = await measure(versions ?? [load.ours, PEER], load, runs * ROUNDS_PER_RUN, options);
    for (const { field, ...row } of load.rows) {
      const [ours, yardstick] = results.map((rounds) => median(rounds.map((result) => result[field])));
      const goal = against ? { perSecond: RELEASE_GOAL }[field] : row.goal;
      report.add({ ...row, goal, mode: load.mode, ours, yardstickName: against ?? PEER_NAME, yardstick });
    }
  }
}
