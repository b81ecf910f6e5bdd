import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import type { Bus } from '../../bus.js';
import { json } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';
import type { WorkOptions } from '../../core/options/handler-options.js';

const Shop = queue('shop', json<number>());
const [Sync, Export] = [Shop.jobKind('sync', json<number>()), Shop.jobKind('export', json<number>())];
const BY_SITE = { rate: { count: 4, perMs: 1_000, by: () => 'site' } };
const HOURLY = { tenantRate: { count: 1, perMs: 3_600_000 } };

let world: BusWorld;
let sender: Bus;
beforeEach(async () => {
  world = new BusWorld();
  sender = world.bus();
  await sender.start();
});
afterEach(() => world.close());

const range = (length: number): number[] => [...Array(length).keys()];
const send = (count: number, tenant: string, site = '') =>
  Promise.all(range(count).map((job) => sender.enqueue(Sync, job, { tenant, headers: { site } })));

async function startWorker(options: WorkOptions) {
  const bus = world.bus();
  const runs: { job: number; tenant: string | undefined; site: string | undefined }[] = [];
  bus.work(
    Sync,
    (job, message) => void runs.push({ job, tenant: message.tenant, site: message.header('site') }),
    options,
  );
  await bus.start();
  return { bus, runs };
}

describe('a backlog under rate.by', () => {
  it('starts in send order and at the full rate', async () => {
    await send(100, 'a');
    const { runs } = await startWorker(BY_SITE);
    await world.pass(24_500);
    expect(runs.map(({ job }) => job)).toEqual(range(100));
  });

  it('is shared with workers that are added', async () => {
    await send(300, 'a');
    const first = await startWorker(BY_SITE);
    await world.pass(10_500);
    first.runs.length = 0;
    const workers = [first, await startWorker(BY_SITE), await startWorker(BY_SITE)];
    await world.pass(10_000);
    expect(Math.min(...workers.map(({ runs }) => runs.length))).toBeGreaterThanOrEqual(30);
  });

  it('is divided among tenants by their weights', async () => {
    await sender.tenant(Shop, 'heavy').setLimits({ weight: 3 });
    await Promise.all([send(100, 'heavy'), send(100, 'light')]);
    const { runs } = await startWorker(BY_SITE);
    await world.pass(19_500);
    expect(runs).toHaveLength(80);
    expect(runs.filter(({ tenant }) => tenant === 'heavy').length).toBeGreaterThanOrEqual(54);
  });

  it("uses none of its tenant's rate, which is left for other names", async () => {
    await send(50, 'a', 'slow');
    await send(1, 'a', 'free');
    const { runs } = await startWorker({
      rate: { count: 1, perMs: 60_000, by: (message) => message.header('site')! },
      tenantRate: { count: 1, perMs: 1_000 },
    });
    await world.pass(1_500);
    expect(runs.map(({ site }) => site)).toEqual(['slow', 'free']);
  });
});

describe("the tenant limits in a worker's code", () => {
  it('last until that worker has stopped, in a rolling deploy that removes them', async () => {
    await send(3, 'a');
    const [old, next] = [await startWorker(HOURLY), await startWorker({})];
    await world.pass(60_000);
    expect(old.runs.length + next.runs.length).toBe(1);
    await old.bus.close();
    await world.pass(10_000);
    expect(old.runs.length + next.runs.length).toBe(3);
  });

  it('keep their waits in a rolling deploy that changes them', async () => {
    await send(3, 'a');
    const [old, next] = [await startWorker(HOURLY), await startWorker({ tenantRate: { count: 2, perMs: 3_600_000 } })];
    await world.pass(60_000);
    expect(old.runs.length + next.runs.length).toBe(1);
  });
});

it('asks kinds to share one function for rate.by', () => {
  const bus = world.bus();
  bus.work(Sync, () => {}, BY_SITE);
  expect(() => bus.work(Export, () => {}, { rate: { ...BY_SITE.rate, by: () => 'site' } })).toThrow(
    /rate\.by .* define the function once/,
  );
});
