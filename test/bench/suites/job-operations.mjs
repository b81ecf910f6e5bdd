// Everyday operations on tracked jobs besides sending and working them, against BullMQ. No server flushes.
import { Role, median, scaled } from '../lib/measure.mjs';
import { isAvailable } from '../lib/report.mjs';
import { startBroker, startRedis, whyNoRedis } from '../lib/servers.mjs';

/** How often the measured round repeats a query or a single change. */
const REPEATS = 30;
/** Enough jobs for a full page, and for the retries that are timed. */
const JOBS_MIN = 50;

const OPERATIONS = {
  limit: { name: 'a globalConcurrency of 5', unit: 'jobs/s', jobs: 3_000, goal: { atLeast: 0.7, aim: 1.5 } },
  rate: { name: 'a rate limit that does not bind', unit: 'jobs/s', jobs: 20_000, goal: { atLeast: 1.5, aim: 3 } },
  page: { name: 'a page of 50 jobs with payloads', unit: 'pages/s', jobs: 30_000, goal: { atLeast: 0.9, aim: 2 } },
  schedules: { name: 'a list of 1,000 schedules', unit: 'lists/s', jobs: 1_000, goal: { atLeast: 0.45, aim: 1 } },
  progress: { name: 'jobs that report progress', unit: 'jobs/s', jobs: 10_000, goal: { atLeast: 0.9, aim: 2 } },
  'retry-all': {
    name: 'retrying all failed jobs',
    unit: 'jobs/s',
    jobs: 3_000,
    goal: { atLeast: 0.4, aim: 1 },
    brokerGoal: { atLeast: 0.5, aim: 1 },
  },
  'retry-one': { name: 'retrying one job at a time', unit: 'jobs/s', jobs: 10_000, goal: { atLeast: 0.2, aim: 0.5 } },
  'first-retry': { name: 'the first retry, with 10,000 dead letters', unit: '1/s', jobs: 10_000, limitMs: 20 },
};

/** The rounds before the measured one. They run the operation itself often enough for V8 to optimize its code. */
const WARM_UPS = {
  limit: { rounds: 2, jobs: 3_000 },
  rate: { rounds: 2, jobs: 20_000 },
  page: { rounds: 2, jobs: 3_000, repeats: 300 },
  schedules: { rounds: 2, jobs: 1_000, repeats: 10 },
  progress: { rounds: 2, jobs: 5_000 },
  'retry-all': { rounds: 2, jobs: 3_000 },
  'retry-one': { rounds: 2, jobs: 1_000, repeats: 500 },
  'first-retry': { rounds: 10, jobs: 100 },
};

const SYSTEMS = {
  BullMQ: { startServer: startRedis, role: 'job-operations/bullmq.mjs' },
  broker: { startServer: () => startBroker('os'), role: 'job-operations/trunkline.mjs' },
  redis: { startServer: startRedis, role: 'job-operations/trunkline.mjs' },
};

/**
 * One run, with a new server and a new process. Resolves with the operations per second.
 *
 * @type {(system: string, operation: string, options: object) => Promise<number>}
 */
async function measure(system, operation, options) {
  const server = await SYSTEMS[system].startServer();
  const role = new Role(SYSTEMS[system].role, { system, port: server.port });
  try {
    const run = (jobs, repeats) => role.request({ operation, jobs: scaled(jobs, options, JOBS_MIN), repeats });
    const { rounds, jobs, repeats = 0 } = WARM_UPS[operation];
    await role.next();
    for (let round = 0; round < Math.min(rounds, scaled(rounds, options)); round++)
      await run(jobs, scaled(repeats, options));
    return (await run(OPERATIONS[operation].jobs, REPEATS)).perSecond;
  } finally {
    await role.stop();
    await server.stop();
  }
}

/** @type {(report: object, runs: number, options: object) => Promise<void>} */
export async function jobOperationsSuite(report, runs, options) {
  const known = Object.keys(OPERATIONS);
  const operations = options.load?.split(',') ?? known;
  if (!operations.every((each) => known.includes(each)))
    throw new Error(`--load must be among ${known.join(', ')}, got ${options.load}`);
  if (!isAvailable('job-operations', whyNoRedis())) return;
  const engines = options.engine === undefined ? ['broker', 'redis'] : [options.engine];
  for (const operation of operations) {
    const rates = new Map(['BullMQ', ...engines].map((system) => [system, []]));
    for (let run = 0; run < runs; run++) {
      for (const [system, own] of rates) own.push(await measure(system, operation, options));
    }
    const { name, unit, goal, brokerGoal = goal, limitMs } = OPERATIONS[operation];
    const against = { yardstickName: 'BullMQ', yardstick: median(rates.get('BullMQ')) };
    for (const mode of engines) {
      const ours = median(rates.get(mode));
      report.add({ name, unit, mode, ours, ...against, goal: mode === 'broker' ? brokerGoal : goal });
      if (limitMs === undefined) continue;
      const limit = { yardstickName: 'limit', yardstick: limitMs, goal: { atMost: 1 } };
      report.add({ name: `${name}: time`, unit: 'ms', mode, ours: 1e3 / ours, ...limit });
    }
  }
}
