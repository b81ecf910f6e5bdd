// The throughput of events, jobs and calls against the last release. Each version has a server and a process of its own.
// They alternate in short rounds, so that a change in the machine's speed affects both.
import { FOURTH_RELEASE } from '../../upgrade/release.mjs';
import { jobSystems } from '../lib/job-systems.mjs';
import { median, scaled } from '../lib/measure.mjs';

const LAST_RELEASE = FOURTH_RELEASE;
const GOAL = { atLeast: 0.95, aim: 1 };
const LOADS = {
  events: { pattern: 'topic' },
  'events with keys': { pattern: 'topic', keys: 1_000 },
  jobs: { pattern: 'queue' },
  'tracked jobs': { pattern: 'queue', tracked: true },
  calls: { pattern: 'call' },
};
const SEND_MS = 500;
const WARM_UP_ROUNDS = 6;
const ROUNDS_PER_RUN = 5;

/** Resolves with each site's rate in each round. */
async function alternate(sites, load, rounds, sendMs) {
  const sides = [];
  for (const site of sites) sides.push({ ...(await site.start('round-trips.mjs', load)), rates: [] });
  for (let round = 0; round < WARM_UP_ROUNDS + rounds; round++) {
    for (const { role, rates } of round % 2 === 0 ? sides : sides.toReversed())
      rates.push((await role.request({ sendMs })).perSecond);
  }
  return sides.map(({ rates }) => rates.slice(WARM_UP_ROUNDS));
}

export async function releaseSuite(report, runs, options) {
  const { flush, jobStores } = options;
  const engines = options.engine === undefined ? ['broker', 'redis'] : [options.engine];
  const systems = jobSystems({ engines, jobStores, brokers: [{ flush }], peers: [LAST_RELEASE], isBundled: true });
  const loads = Object.entries(LOADS).filter(([name]) => options.isLoadSelected(name));
  for (const current of systems.filter(({ peer }) => peer === undefined)) {
    const released = systems.find(({ peer, engine }) => peer !== undefined && engine === current.engine);
    if (released === undefined) continue;
    for (const [name, load] of loads) {
      const measure = (...sites) => alternate(sites, load, runs * ROUNDS_PER_RUN, scaled(SEND_MS, options));
      const rates = await current.withServer((one) => released.withServer((other) => measure(one, other)));
      const [ours, yardstick] = rates.map(median);
      report.add({ name, mode: current.mode, unit: 'msg/s', ours, yardstickName: LAST_RELEASE, yardstick, goal: GOAL });
      const ratios = rates[0].map((rate, round) => rate / rates[1][round]);
      const [min, middle, max] = [Math.min(...ratios), median(ratios), Math.max(...ratios)].map((one) =>
        one.toFixed(2),
      );
      console.log(`  ratios of single rounds: ${min} to ${max}, median ${middle}`);
    }
  }
}
