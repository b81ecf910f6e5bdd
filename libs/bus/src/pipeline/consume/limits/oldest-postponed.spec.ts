import { expect, it } from '@jest/globals';
import {
  Embed,
  processOf,
  record,
  send,
  started,
  tenantOf,
  useLimitWorld,
  world,
} from '../../../../test/limit-world.js';
import type { Bus } from '../../../bus.js';
import { RetryLater, SlowDown } from '../../../core/errors/error.js';
import type { Message } from '../../../core/messages/message.js';
import { limit } from '../../../core/options/named-limit.js';

const Slow = limit('crm', { perMs: 60_000, runs: 6 });

useLimitWorld();

/** The longest wait that any of the workers reports. */
function oldestOf(...workers: Bus[]) {
  const all = workers.flatMap((bus) => bus.health().lanes[0]!.oldestPostponed ?? []);
  const [oldest] = all.toSorted((left, right) => left.sinceMs - right.sinceMs);
  return oldest && { ...oldest, waitedS: Math.round((world.clock.nowMs() - oldest.sinceMs) / 1_000) };
}

it.each([1, 3])("reports a tenant's backlog in the store until it has run, with %i workers", async (count) => {
  const workers = Array.from({ length: count }, () => processOf());
  for (const bus of workers) bus.work(Embed, record, { rate: { limit: Slow } });
  await started(...workers);
  await send(workers[0]!, Embed, 20, 1, 1);
  await world.pass(90_000);
  expect(oldestOf(...workers)).toMatchObject({ tenant: 't0', waitedS: 90 });
  expect(oldestOf(...workers)).not.toHaveProperty('heldUntilMs');
  await world.pass(180_000);
  expect(oldestOf(...workers)).toBeUndefined();
});

it("reports the hold of one tenant, but not the tenant's key", async () => {
  const workers = [processOf(), processOf(), processOf()];
  const by = (message: Message): string => `secret-${tenantOf(message)}`;
  const run = (_: number, { tenant }: Message) => (tenant === 't0' ? Promise.reject(new SlowDown(600_000)) : undefined);
  for (const bus of workers) bus.work(Embed, run, { rate: { limit: limit('crm', { perMs: 1_000, runs: 2 }), by } });
  await started(...workers);
  const startMs = world.clock.nowMs();
  await send(workers[0]!, Embed, 20, 1, 2);
  await world.pass(120_000);
  expect(oldestOf(...workers)).toMatchObject({
    tenant: 't0',
    waitedS: 120,
    heldUntilMs: expect.closeTo(startMs + 600_000, -4),
  });
  expect(JSON.stringify(workers.map((bus) => bus.health()))).not.toContain('secret');
});

it("does not count a job's own delay, or its earlier runs", async () => {
  const bus = processOf();
  const page = (pages: number, { attempt }: Message) =>
    attempt < pages ? Promise.reject(new RetryLater(0)) : undefined;
  bus.work(Embed, page, { rate: { limit: Slow } });
  await started(bus);
  await Promise.all([1, 2, 3, 4].map(() => bus.enqueue(Embed, 50, { tenant: 'acme', delayMs: 600_000 })));
  await world.pass(605_000);
  expect(oldestOf(bus)).toMatchObject({ waitedS: 5 });
});
