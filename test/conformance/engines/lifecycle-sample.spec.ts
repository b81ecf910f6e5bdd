// A sample of the points of lifecycle-sweep.spec.ts. SEED selects another.
import { SeededRandom } from '@trunkline/platform';
import { describeUnless, whyLeftOut } from '@trunkline/test-support';
import { SCENARIOS } from '../lifecycle/scenarios.js';
import { ENGINES, casesOf, describeCases } from '../lifecycle/sweep.js';

const CASES_PER_SCENARIO = 2;
const MAX_IDLE_MS = 10_000;
const random = new SeededRandom(Number(process.env.SEED ?? 1));

describeUnless(whyLeftOut('redis-server'), 'the lifecycle, at some requests', () => {
  const cases = SCENARIOS.filter(({ idleMs = 0 }) => idleMs <= MAX_IDLE_MS)
    .flatMap((scenario) => ENGINES.map((engine) => casesOf(engine, scenario)))
    // In a lasting outage, a pending tick takes the whole deadline of a shutdown.
    .map((all) => all.filter(({ pattern, scenario }) => pattern !== 'schedules' || scenario.idleMs === undefined))
    .flatMap((rest) => Array.from({ length: CASES_PER_SCENARIO }, () => rest.splice(random.below(rest.length), 1)[0]!));
  // Drawn in advance, because the cases finish counting their requests in any order.
  const draws = new Map(cases.map((each) => [each, random.below(1_000) / 1_000]));
  describeCases(cases, (points, each) => points.splice(Math.floor(draws.get(each)! * points.length), 1));
});
