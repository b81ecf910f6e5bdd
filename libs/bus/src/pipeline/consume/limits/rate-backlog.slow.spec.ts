import { afterEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { Bus } from '../../../bus.js';
import { text } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';
import type { RateLimit } from '../../../core/options/handler-options.js';

let bus: Bus;
afterEach(() => bus.close());

const RATE = { count: 10, perMs: 1_000 };
const BY_TENANT: RateLimit = { ...RATE, by: (message) => message.header('tenant') ?? '' };

/** The health of a worker five seconds after one tenant has enqueued a backlog. */
async function healthWithBacklog(rate: RateLimit, backlog: number) {
  const clock = new VirtualClock();
  bus = new Bus({ service: 'shop', engine: new MemoryEngine({ clock, jobStore: false }), clock, random: nodeRandom });
  const Mail = queue('mail', text(), { partitions: 1 });
  const worker = bus.work(Mail, () => {}, { rate });
  await bus.start();
  const send = (index: number) => bus.enqueue(Mail, 'hello', { key: `${index}`, headers: { tenant: 'large' } });
  await Promise.all(Array.from({ length: backlog }, (_, index) => send(index)));
  await clock.pass(5_000);
  return worker.health();
}

describe('a rate-limited backlog on the log-based store', () => {
  it('is a stall if it hides the jobs of other tenants', async () => {
    const { stalledMs } = await healthWithBacklog(BY_TENANT, 1_500);
    expect(stalledMs).toBeGreaterThan(4_000);
  });

  it.each([
    ['the worker can look past it', BY_TENANT, 900],
    ['all jobs have the same limit', RATE, 1_500],
  ])('is not a stall if %s', async (_, rate, backlog) => {
    const { stalledMs, notice } = await healthWithBacklog(rate, backlog);
    expect({ stalledMs, notice }).toEqual({ stalledMs: 0, notice: undefined });
  });
});

describe('a rate-limited backlog in the job store', () => {
  async function start(rate: RateLimit) {
    const clock = new VirtualClock();
    bus = new Bus({ service: 'shop', engine: new MemoryEngine({ clock }), clock, random: nodeRandom });
    const Mail = queue('mail', text());
    const seen: { job: string; attempt: number }[] = [];
    let claims = 0;
    const by: RateLimit['by'] = (message) => (claims++, rate.by!(message));
    const worker = bus.work(Mail, (job, { attempt }) => void seen.push({ job, attempt }), { rate: { ...rate, by } });
    await bus.start();
    const send = (tenant: string, key: string, job = tenant) => bus.enqueue(Mail, job, { key, headers: { tenant } });
    return { clock, worker, seen, send, claims: () => claims };
  }

  it("does not hold up another tenant's job, and is worked off at its rate and in the order of its keys", async () => {
    const { clock, worker, seen, send, claims } = await start(BY_TENANT);
    const jobs = Array.from({ length: 3_000 }, (_, index) => index);
    await Promise.all(jobs.map((index) => send('large', `${index % 1_500}`, `${index}`)));
    await clock.pass(1_000);
    await send('small', 'ada');
    await clock.pass(100);
    expect(seen.map(({ job }) => job)).toContain('small');
    const { stalledMs, notice } = worker.health();
    expect({ stalledMs, notice }).toEqual({ stalledMs: 0, notice: undefined });
    await clock.pass(310_000);
    const positions = new Map(seen.map(({ job }, at) => [job, at]));
    expect({ runs: seen.length, jobs: positions.size }).toEqual({ runs: 3_001, jobs: 3_001 });
    expect(jobs.filter((index) => positions.get(`${index}`)! > positions.get(`${index + 1_500}`)!)).toEqual([]);
    expect(seen.filter(({ attempt }) => attempt !== 1)).toEqual([]);
    // A job returns whenever half of its wait has passed, so that added workers find it.
    expect(claims()).toBeLessThan(9 * jobs.length);
  });

  it('does not hold up a job when thousands of tenants are at their limits', async () => {
    const { clock, seen, send } = await start({ ...BY_TENANT, count: 1, perMs: 60_000 });
    const tenants = Array.from({ length: 2_000 }, (_, index) => `${index}`);
    for (const round of ['a', 'b']) await Promise.all(tenants.map((tenant) => send(tenant, round + tenant)));
    await send('small', 'ada');
    await clock.pass(100);
    expect(seen.at(-1)?.job).toBe('small');
    await clock.pass(61_000);
    expect(seen).toHaveLength(2 * tenants.length + 1);
  });
});
