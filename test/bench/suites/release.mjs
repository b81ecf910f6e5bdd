// The throughput of events, jobs and calls against the last release. In each run, each version has a new server and process.
import { LAST_RELEASE } from '../../upgrade/release.mjs';
import { RELEASE_GOAL as GOAL } from '../lib/goals.mjs';
import { jobSystems } from '../lib/job-systems.mjs';
import { median, scaled } from '../lib/measure.mjs';
import { LOADS, SEND_MS, alternate, logRatios } from '../lib/round-trips.mjs';

const ROUNDS_PER_PROCESS = 10;
const WITH_METRICS = { ...LOADS.jobs, inFlight: 200, program: 'scraped-round-trips.mjs' };
const WITH_CODEC = {
  ...LOADS.events,
  program: 'codec-round-trips.mjs',
  payload: {
    id: 1,
    email: 'ada@example.com',
    total: 12.5,
    isPaid: true,
    address: { city: 'London', street: 'Strand' },
  },
};
const VALIDATED_GOAL = { ...GOAL, atLeast: 0.9 };
const RELEASE_LOADS = {
  ...LOADS,
  'events, 1 in flight': { ...LOADS.events, inFlight: 1 },
  'events, 200 in flight': { ...LOADS.events, inFlight: 200 },
  'codec json()': { ...WITH_CODEC, codec: 'json' },
  'codec schema()': { ...WITH_CODEC, codec: 'schema', goal: VALIDATED_GOAL },
  'codec dto()': { ...WITH_CODEC, codec: 'dto', goal: VALIDATED_GOAL },
  'tracked jobs, 1 in flight': { ...LOADS['tracked jobs'], inFlight: 1 },
  'jobs with metrics, 200 in flight': WITH_METRICS,
  'jobs of a kind with metrics, 200 in flight': { ...WITH_METRICS, kind: 'resize' },
  'batches of events': { ...LOADS.events, inFlight: 1_000, batchSize: 100 },
  'batches of jobs': { ...LOADS.jobs, inFlight: 1_000, batchSize: 100 },
  'batches of tracked jobs': { ...LOADS['tracked jobs'], inFlight: 1_000, batchSize: 100 },
};

export async function releaseSuite(report, runs, options) {
  const { flush, jobStores, against = LAST_RELEASE } = options;
  const engines = options.engine === undefined ? ['broker', 'redis'] : [options.engine];
  const systems = jobSystems({ engines, jobStores, brokers: [{ flush }], peers: [against], isBundled: true });
  const loads = Object.entries(RELEASE_LOADS).filter(([name]) => options.isLoadSelected(name));
  for (const current of systems.filter(({ peer }) => peer === undefined)) {
    const released = systems.find(({ peer, engine }) => peer !== undefined && engine === current.engine);
    if (released === undefined) continue;
    for (const [name, { goal = GOAL, ...load }] of loads) {
      const measure = (...sites) => alternate(sites, load, ROUNDS_PER_PROCESS, scaled(SEND_MS, options));
      const pairs = [];
      // A process keeps its heap's size and its optimized code for life, so two of one version can differ by a fifth.
      for (let run = 0; run < runs; run++)
        pairs.push(await current.withServer((one) => released.withServer((other) => measure(one, other))));
      const sides = [0, 1].map((side) => pairs.map((rates) => rates[side]));
      const [ours, yardstick] = sides.map((processes) => median(processes.map(median)));
      report.add({ name, mode: current.mode, unit: 'msg/s', ours, yardstickName: against, yardstick, goal });
      logRatios(sides.map((processes) => processes.flat()));
    }
  }
}
