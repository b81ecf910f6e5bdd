import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@trunkline/test-support';
import {
  Embed,
  processOf,
  record,
  runs,
  send,
  server,
  started,
  useLimitWorld,
  world,
} from '../../../../test/limit-world.js';
import { limit } from '../../../core/options/named-limit.js';
import { LimitAccounts } from './limit-accounts.js';
import { LimitPrices } from './limit-prices.js';

/** Requests permits in one tick, from a server with the given debt and a slack of 1,000 ms. */
async function acquireAll(debtMs, spends, nameOf = (_at) => '') {
  const requests = [];
  const accounts = new LimitAccounts({
    clock: new ManualClock(),
    prices: new LimitPrices({ name: 'model', perMs: 60_000, runs: 100 }),
    hasWaiters: () => false,
    wake: () => {},
    spend: async ({ spendMs, slackMs }) => {
      const isAcquired = debtMs <= slackMs;
      if (spendMs > 0) requests.push(spendMs); // The others look up a hold.
      if (isAcquired) debtMs += spendMs;
      return { isAcquired, nextMs: Math.max(0, debtMs - slackMs) };
    },
  });
  const permits = await Promise.all(spends.map((spendMs, at) => accounts.acquire(nameOf(at), spendMs)));
  accounts.close();
  return { requests, granted: permits.filter(({ isAcquired }) => isAcquired).length };
}

const cheap = (count) => Array.from({ length: count }, () => 2);

describe('the runs of one tick', () => {
  it('share requests of up to a tenth of the slack', async () => {
    expect(await acquireAll(0, cheap(70))).toEqual({ requests: [100, 40], granted: 70 });
  });

  it('keep their order around an expensive run, which has its own request', async () => {
    expect(await acquireAll(0, [2, 2, 5_000, 2])).toEqual({ requests: [4, 5_000, 2], granted: 3 });
  });

  it('do not share a request across names', async () => {
    expect(await acquireAll(0, cheap(5), (at) => `t${at % 2}`)).toEqual({ requests: [6, 4], granted: 5 });
  });

  it('start only if the last of them would have started alone', async () => {
    expect((await acquireAll(902, cheap(50))).granted).toBe(50);
    expect((await acquireAll(903, cheap(50))).granted).toBe(0);
  });
});

describe('a limit that is far from binding', () => {
  useLimitWorld();

  it.each([0, 2])('takes at most a request for five jobs, with a latency of %i ms', async (latencyMs) => {
    const bus = processOf();
    server.latencyMs = latencyMs;
    bus.work(Embed, record, { concurrency: 50, rate: { limit: limit('model', { perMs: 1_000, runs: 1_000_000 }) } });
    await started(bus);
    await send(bus, Embed, 2_000, 1);
    await world.pass(5_000);
    expect(runs).toHaveLength(2_000);
    expect(server.requests / runs.length).toBeLessThanOrEqual(0.2);
  });
});
