// Tracked jobs between two Nest processes with 1, 8 and 200 enqueues in flight, against BullMQ and 0.4.0.
import { FIFTH_RELEASE, whyUnavailable } from '../../upgrade/release.mjs';
import { BULLMQ_SYSTEMS, reportLoad, selectLoads, startSystem, trunklineSystems } from '../lib/in-flight.mjs';
import { scaled } from '../lib/measure.mjs';

/** With one send in flight, the CPU time for a job keeps falling for about 15,000 jobs. */
const WARM_UP_JOBS_MIN = 20_000;

const CURRENT = { ...trunklineSystems('jobs'), ...BULLMQ_SYSTEMS };

const RELEASED = Object.fromEntries(
  Object.entries(trunklineSystems('jobs', FIFTH_RELEASE)).map(([key, system]) => {
    const whyMissing = () => whyUnavailable(FIFTH_RELEASE) ?? system.whyMissing?.();
    return [`released-${key}`, { ...system, name: `${FIFTH_RELEASE}, ${system.name}`, whyMissing }];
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
    ],
  },
  {
    inFlight: 8,
    count: 20_000,
    comparisons: [
      ['broker', 'bullmq', { atLeast: 1.2, aim: 2 }],
      ['redis', 'bullmq', { atLeast: 1.5, aim: 2 }],
    ],
  },
  {
    inFlight: 200,
    count: 50_000,
    comparisons: [
      ['broker', 'bullmq', { aimAtLeast: 5 }],
      ['redis', 'bullmq', { aimAtLeast: 5 }],
      ['broker', 'released-broker', { atLeast: 0.97 }],
      ['redis', 'released-redis', { atLeast: 0.97 }],
    ],
  },
];

/**
 * Every run has a new server and new processes, so that none inherits the finished jobs of another.
 *
 * @type {(report: object, runs: number, options: object) => Promise<void>}
 */
export async function jobsInFlightSuite(report, runs, options) {
  const systems = options.documented ? CURRENT : { ...CURRENT, ...RELEASED };
  for (const load of selectLoads(LOADS, systems, options)) {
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
