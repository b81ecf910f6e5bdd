import { SimRandom } from '@trunkline/test-support';
import { describe, expect, it } from '@jest/globals';
import { add, at, claim } from '../test/machine-helpers.js';
import { JobMachine } from './index.js';

/** Tenants that always have a backlog. A plan with the name '' is the jobs without a tenant. */
type Plans = Record<string, { weight: number; tenants?: number; jobMs?: number }>;

/**
 * Runs jobs of random lengths in virtual time. Like a worker, it settles all jobs that have ended within a tick, and then
 * claims for the free slots. Returns each plan's percentage of the starts, and of the time of the slots.
 */
function run(
  slots: number,
  plans: Plans,
  { forMs = Infinity, startsMax = Math.max(2_400, 60 * slots), tickMs = 1 } = {},
) {
  const [machine, random] = [new JobMachine({ isJournaled: false }), new SimRandom(1)];
  const jobs: { plan: string; tenant: string }[] = [];
  const enqueue = (job: (typeof jobs)[number]) => {
    jobs[machine.nextOffset] = job;
    add(machine, job.tenant === '' ? {} : { tenant: job.tenant });
  };
  for (const [plan, { weight, tenants = 1 }] of Object.entries(plans)) {
    for (let index = 0; index < tenants; index++) {
      const tenant = plan && `${plan} ${index}`;
      if (weight !== 1) machine.changeTenant(tenant, { weight }, at(0));
      for (let count = 0; count < slots; count++) enqueue({ plan, tenant });
    }
  }
  const [starts, time] = [new Map<string, number>(), new Map<string, number>()];
  let running: { token: number; endMs: number }[] = [];
  for (let nowMs = 0, started = 0; nowMs < forMs && started < startsMax;) {
    for (const { token, offset } of claim(machine, { count: slots - running.length, leaseMs: 1e6 }, at(nowMs))) {
      const { plan } = jobs[offset]!;
      const lengthMs = ((plans[plan]!.jobMs ?? 400) * (75 + random.below(51))) / 100;
      running.push({ token, endMs: Math.ceil((nowMs + lengthMs) / tickMs) * tickMs });
      starts.set(plan, (starts.get(plan) ?? 0) + 1);
      time.set(plan, (time.get(plan) ?? 0) + Math.min(running.at(-1)!.endMs, forMs) - nowMs);
      enqueue(jobs[offset]!);
      started += 1;
    }
    nowMs = Math.min(...running.map(({ endMs }) => endMs));
    for (const { token, endMs } of running) if (endMs === nowMs) machine.settle({ kind: 'complete', token }, at(nowMs));
    running = running.filter(({ endMs }) => endMs > nowMs);
  }
  return { starts: percentages(starts), slots: percentages(time) };
}

function percentages(amounts: Map<string, number>) {
  const total = amounts.values().reduce((sum, amount) => sum + amount);
  return Object.fromEntries(amounts.entries().map(([plan, amount]) => [plan, Math.round((100 * amount) / total)]));
}

function expectNear(actual: number | undefined, percent: number) {
  expect(actual).toBeGreaterThanOrEqual(percent - 4);
  expect(actual).toBeLessThanOrEqual(percent + 4);
}

describe("a tenant's share", () => {
  it.each([
    { slots: 16, weight: 100, paid: 1, free: 20, percent: 83 },
    { slots: 16, weight: 20, paid: 1, free: 20, percent: 50 },
    { slots: 160, weight: 1_000, paid: 1, free: 200, percent: 83 },
    { slots: 1, weight: 10, paid: 1, free: 1, percent: 91 },
    { slots: 2, weight: 10, paid: 1, free: 1, percent: 91 },
    { slots: 2, weight: 2, paid: 1, free: 1, percent: 67 },
    { slots: 16, weight: 3, paid: 1, free: 1, percent: 75 },
    { slots: 16, weight: 100, paid: 3, free: 100, percent: 75 },
    { slots: 32, weight: 10, paid: 10, free: 20, percent: 83 },
    { slots: 64, weight: 10, paid: 10, free: 200, percent: 33 },
  ])('is $percent % for $paid of weight $weight beside $free of weight 1, in $slots slots', (each) => {
    const { starts } = run(each.slots, {
      paid: { weight: each.weight, tenants: each.paid },
      free: { weight: 1, tenants: each.free },
    });
    expectNear(starts.paid, each.percent);
  });

  it('depends only on the ratio of the weights', () => {
    expectNear(run(16, { paid: { weight: 1_000 }, free: { weight: 10, tenants: 20 } }).starts.paid, 83);
  });

  it('counts the jobs without a tenant as one tenant of weight 1', () => {
    expectNear(run(2, { paid: { weight: 10 }, '': { weight: 1 } }).starts.paid, 91);
  });

  const SLOW_AND_FAST = { forMs: 20_000, startsMax: Infinity, tickMs: 10 };

  it.each([1, 3, 100])('is half of the slots for two of weight %i, with jobs of 10 s and 10 ms', (weight) => {
    const { slots } = run(16, { slow: { weight, jobMs: 10_000 }, fast: { weight, jobMs: 10 } }, SLOW_AND_FAST);
    expectNear(slots.slow, 50);
  });

  it.each([
    { paid: 1, weight: 100, free: 20, freeWeight: 1, percent: 17 },
    { paid: 1, weight: 1_000, free: 20, freeWeight: 10, percent: 17 },
    { paid: 3, weight: 10, free: 30, freeWeight: 1, percent: 50 },
  ])('is $percent % of the slots for $free light tenants, beside the long jobs of $paid of weight $weight', (each) => {
    const paid = { weight: each.weight, tenants: each.paid, jobMs: 10_000 };
    const { slots } = run(
      16,
      { paid, free: { weight: each.freeWeight, tenants: each.free, jobMs: 10 } },
      SLOW_AND_FAST,
    );
    expect(Math.abs(slots.free! - each.percent)).toBeLessThanOrEqual(100 / 16);
  });

  it('does not pass from short jobs to long ones because a third tenant waits', () => {
    const plans = { slow: { weight: 100, jobMs: 10_000 }, fast: { weight: 100, jobMs: 10 } };
    const { slots } = run(16, { ...plans, free: { weight: 1, jobMs: 10 } }, SLOW_AND_FAST);
    expectNear(slots.slow, 50);
  });
});
