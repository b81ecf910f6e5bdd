// Tracked jobs between two Nest processes with 1, 8 and 200 enqueues in flight, against BullMQ and the last release.
import { LAST_RELEASE, whyUnavailable } from '../../upgrade/release.mjs';
import { RELEASE_GOAL } from '../lib/goals.mjs';
import { BULLMQ_SYSTEMS, reportLoad, selectLoads, startSystem, trunklineSystems } from '../lib/in-flight.mjs';
import { scaled } from '../lib/measure.mjs';
import { SYNC_ALWAYS, startRedis } from '../lib/servers.mjs';

/** With one send in flight, the CPU time for a job keeps falling for about 15,000 jobs. */
const WARM_UP_JOBS_MIN = 20_000;

const OURS = trunklineSystems('jobs');
const REDIS_ALWAYS = { ...OURS.redis, name: 'redis, appendfsync always', startServer: () => startRedis(SYNC_ALWAYS) };
const SEMI_SPACE = { ...OURS.broker, name: 'broker, semi-space of 16 MB', nodeFlags: ['--max-semi-space-size=16'] };
const CURRENT = { ...OURS, 'redis-always': REDIS_ALWAYS, 'broker-semi-space': SEMI_SPACE, ...BULLMQ_SYSTEMS };

const releasedSystems = (commit) =>
  Object.fromEntries(
    Object.entries(trunklineSystems('jobs', commit)).map(([key, system]) => {
      const whyMissing = () => whyUnavailable(commit) ?? system.whyMissing?.();
      return [`released-${key}`, { ...system, name: `${commit}, ${system.name}`, whyMissing }];
    }),
  );

/** @type {import('../lib/in-flight.mjs').Load[]} */
const LOADS = [
  {
    inFlight: 1,
    count: 5_000,
    comparisons: [
      ['broker', 'bullmq'],
      ['broker', 'bullmq-always', { atLeast: 1.1, aim: 2 }],
      ['broker-os', 'bullmq', { atLeast: 0.9, aim: 1.5 }],
      ['redis', 'bullmq', { atLeast: 0.75, aim: 1.2 }],
      ['redis-always', 'bullmq-always'],
    ],
  },
  {
    inFlight: 8,
    count: 20_000,
    comparisons: [
      ['broker', 'bullmq', { atLeast: 1.2, aim: 2 }],
      ['redis', 'bullmq', { atLeast: 1.5, aim: 2 }],
      ['redis-always', 'bullmq-always'],
    ],
  },
  {
    inFlight: 200,
    count: 50_000,
    comparisons: [
      ['broker', 'bullmq', { aimAtLeast: 5 }],
      ['broker', 'bullmq-always'],
      ['broker-os', 'bullmq'],
      ['broker-semi-space', 'broker'],
      ['redis', 'bullmq', { aimAtLeast: 5 }],
      ['redis-always', 'bullmq-always'],
      ['broker', 'released-broker', { atLeast: 0.97 }],
      ['redis', 'released-redis', { atLeast: 0.97 }],
    ],
  },
];

/** With `--against`, each engine is compared only with itself in that commit. */
function loadsOf({ against, engine }) {
  if (against === undefined) return LOADS;
  const engines = engine === undefined ? ['broker', 'redis'] : [engine];
  return LOADS.map((load) => ({ ...load, comparisons: engines.map((key) => [key, `released-${key}`, RELEASE_GOAL]) }));
}

/**
 * Every run has a new server and new processes, so that none inherits the finished jobs of another.
 *
 * @type {(report: object, runs: number, options: object) => Promise<void>}
 */
export async function jobsInFlightSuite(report, runs, options) {
  const systems = options.documented ? CURRENT : { ...CURRENT, ...releasedSystems(options.against ?? LAST_RELEASE) };
  for (const load of selectLoads(loadsOf(options), systems, options)) {
    const warmUp = { ...load, count: Math.max(load.count, scaled(WARM_UP_JOBS_MIN, options)) };
    const rounds = new Map(load.keys.map((key) => [key, []]));
    for (let run = 0; run < runs; run++) {
      for (const key of run % 2 === 0 ? load.keys : load.keys.toReversed()) {
        const running = await startSystem(systems[key]);
        await running.round(warmUp);
        rounds.get(key).push(await running.round(load));
        await running.stop();
      }
    }
    reportLoad(report, 'tracked jobs', systems, load, rounds);
  }
}
