import { JOB_LIMITS } from '@trunkline/job-store';
import { ACTIONS } from './actions.js';
import { type Environment, Fleet, type Run } from './fleet.js';
import { scenarioOf } from './scenario.js';
import { sendTimedJobs } from './timed-jobs.js';

type Scope = (run: Run) => string | number | undefined;

/** Runs the scenario of a seed, and resolves with the promises of the manual that it broke. */
export async function brokenPromises(environment: Environment, seed: number): Promise<string[]> {
  const scenario = scenarioOf(seed, environment.periodMs);
  const fleet = new Fleet(environment, scenario, `limits-${seed}`);
  const broken: string[] = [];
  try {
    await fleet.operator.start();
    for (let count = 0; count < scenario.workers; count++) await fleet.addWorker();
    const sinceMs = environment.clock.monotonicMs();
    await fleet.send(environment.backlog, 'large');
    await fleet.send(6, 'medium');
    await fleet.send(6, 'medium', 'b');
    const timedChecks = await sendTimedJobs(fleet);
    await fleet.pass(1);
    for (const action of scenario.actions) {
      const late = await ACTIONS[action](fleet);
      if (late !== false && environment.virtual !== undefined) broken.push(late);
    }
    await fleet.passUntil(() => fleet.runs.filter(({ endMs }) => endMs < Infinity).length >= fleet.sent);
    const checks = {
      ...(await timedChecks()),
      ...deliveryChecks(fleet),
      ...concurrencyChecks(fleet),
      ...rateChecks(fleet, sinceMs),
    };
    broken.push(...Object.keys(checks).filter((name) => !checks[name]));
    return broken.length === 0 ? [] : [...broken, JSON.stringify({ ...scenario, by: !!scenario.options.rate?.by })];
  } finally {
    await fleet.close();
  }
}

function deliveryChecks({ runs, sent }: Fleet): Record<string, boolean> {
  const isInOrder = (run: Run, at: number, all: Run[]): boolean =>
    at === 0 || (all[at - 1]!.job < run.job && all[at - 1]!.endMs <= run.startMs);
  return {
    'every job runs once': runs.length === sent && new Set(runs.map(({ job }) => job)).size === sent,
    'waiting uses no attempt': runs.every(({ attempt }) => attempt === 1),
    'key order': holds(runs, ({ tenant, key }) => (key === null ? undefined : `${tenant}/${key}`), isInOrder),
  };
}

function concurrencyChecks({ runs, scenario: { options } }: Fleet): Record<string, boolean> {
  const isWithin = (scope: Scope, limit = Infinity): boolean =>
    holds(
      runs,
      scope,
      ({ startMs }, at, all) => all.slice(0, at).filter(({ endMs }) => endMs > startMs).length < limit,
    );
  return {
    concurrency: isWithin(({ worker }) => worker, options.concurrency),
    globalConcurrency: isWithin(() => 'all', options.globalConcurrency),
    tenantConcurrency: isWithin(({ tenant }) => tenant, options.tenantConcurrency),
  };
}

/** A busy machine can delay a start towards the next one, so in real time only the total since `sinceMs` is bounded. */
function rateChecks({ runs, scenario, environment }: Fleet, sinceMs: number): Record<string, boolean> {
  const { rate, tenantRate } = scenario.options;
  const isWithin = (scope: Scope, count: number, perMs: number, slackMs: number): boolean =>
    holds(runs, scope, ({ startMs }, at, all) => {
      const previousMs = (environment.virtual && all[at - count]?.startMs) ?? -Infinity;
      return startMs + slackMs >= Math.max(sinceMs + Math.floor(at / count) * perMs, previousMs + perMs);
    });
  const rateScope: Scope = ({ worker, site }) => `${rate?.global === true || worker}/${rate?.by && site}`;
  const tenantSlackMs = JOB_LIMITS.tenantRateSlackMs + 1;
  return {
    rate: !rate || isWithin(rateScope, rate.count, rate.perMs, 1),
    tenantRate: !tenantRate || isWithin(({ tenant }) => tenant, 1, tenantRate.perMs / tenantRate.count, tenantSlackMs),
  };
}

/** Whether the test passes for each run among those of its scope. */
function holds(runs: readonly Run[], scope: Scope, test: (run: Run, at: number, all: Run[]) => boolean): boolean {
  const names = [...new Set(runs.map(scope))].filter((name) => name !== undefined);
  return names.every((name) => runs.filter((run) => scope(run) === name).every(test));
}
