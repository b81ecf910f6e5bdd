// Closes the bus or cuts its connections at every request of a start and of a shutdown.
// SWEEP is a regular expression that selects tests by name, and POINTS=3,17 selects requests.
import { describe } from '@jest/globals';
import { describeUnless, whyLeftOut } from '@trunkline/test-support';
import { SCENARIOS } from '../lifecycle/scenarios.js';
import { ENGINES, casesOf, describeCases, nameOf } from '../lifecycle/sweep.js';

const names = new RegExp(process.env.SWEEP ?? '');
const chosen = process.env.POINTS?.split(',').map(Number);
const select = (points: number[]) => points.filter((point) => chosen?.includes(point) ?? true);

describeUnless(whyLeftOut('redis-server'), 'the lifecycle, at every request', () => {
  for (const scenario of SCENARIOS) {
    const cases = ENGINES.flatMap((engine) => casesOf(engine, scenario)).filter((each) => names.test(nameOf(each)));
    if (cases.length > 0) describe(scenario.name, () => describeCases(cases, select));
  }
});
