// Compares two processes of `roles/round-trips.mjs`. They alternate in short rounds, so that a change in the machine's
// speed affects both.
import { median } from './measure.mjs';

export const LOADS = {
  events: { pattern: 'topic' },
  'events with keys': { pattern: 'topic', keys: 1_000 },
  jobs: { pattern: 'queue' },
  'tracked jobs': { pattern: 'queue', tracked: true },
  calls: { pattern: 'call' },
};
export const SEND_MS = 500;
/** 10 s for each side. Code that full garbage collections keep deoptimizing only falls behind after about 5 s. */
const WARM_UP_ROUNDS = 20;
export const ROUNDS_PER_RUN = 5;

/** Resolves with each site's rate in each round. */
export async function alternate(sites, { program = 'round-trips.mjs', ...load }, rounds, sendMs) {
  const sides = [];
  for (const site of sites) sides.push({ ...(await site.start(program, load)), rates: [] });
  for (let round = 0; round < WARM_UP_ROUNDS + rounds; round++) {
    for (const { role, rates } of round % 2 === 0 ? sides : sides.toReversed())
      rates.push((await role.request({ sendMs })).perSecond);
  }
  return sides.map(({ rates }) => rates.slice(WARM_UP_ROUNDS));
}

export function logRatios(rates) {
  const ratios = rates[0].map((rate, round) => rate / rates[1][round]);
  const [min, middle, max] = [Math.min(...ratios), median(ratios), Math.max(...ratios)].map((one) => one.toFixed(2));
  console.log(`  ratios of single rounds: ${min} to ${max}, median ${middle}`);
}
