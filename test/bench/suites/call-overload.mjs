// How much of its capacity a responder still delivers while it receives twice as many requests as it can serve.
import { compareJobs } from '../lib/compare-jobs.mjs';
import { scaled } from '../lib/measure.mjs';

const RESPONDER = { slots: 64, runMs: 500 };
const CAPACITY = (RESPONDER.slots * 1e3) / RESPONDER.runMs;
/** The backlog needs more than one timeout to form, and until then even a responder that will collapse succeeds. */
const LOAD = { perSecond: 2 * CAPACITY, timeoutMs: 2_000, warmUpMs: 5_000 };
const MEASURED_MS = 15_000;

export function callOverloadSuite(report, runs, options) {
  const against = [{ name: 'capacity', of: () => CAPACITY, goal: { atLeast: 0.8, aim: 0.95 } }];
  const rows = [{ name: 'successful calls at twice the capacity', unit: '1/s', field: 'successesPerSecond', against }];
  const measuredMs = scaled(MEASURED_MS, options, 2 * RESPONDER.runMs);
  const measure = (system) =>
    system.withServer(async (site) => {
      await site.start('overloaded-call.mjs', { role: 'responder', ...RESPONDER });
      return site.run('overloaded-call.mjs', { role: 'caller', ...LOAD, measuredMs });
    });
  return compareJobs(report, runs, options, { rows, measure });
}
