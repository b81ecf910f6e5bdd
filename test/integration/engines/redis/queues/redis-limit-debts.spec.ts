import { afterAll, beforeAll, expect, it } from '@jest/globals';
import type { BusEngine, GlobalSpend } from '@trunkline/bus/engine';
import { redis } from '@trunkline/engine-redis';
import { type RedisServer, describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';

const HOUR_MS = 3_600_000;
const WAIT_MS = 60_000;

describeUnless(whyLeftOut('redis-server'), 'the debt of a named limit on Redis', () => {
  let server: RedisServer;
  let engine: BusEngine;
  beforeAll(async () => {
    server = await startRedis();
    engine = redis({ url: server.url });
    await engine.start();
  }, WAIT_MS);
  afterAll(async () => {
    await engine.close();
    await server.close();
  });

  const spend = (name: string, mode: GlobalSpend['mode'], spendMs: number) =>
    engine.capabilities.rates!.spend({ group: 'g', name, mode, spendMs, slackMs: 0 });

  it('does not grow when the clock steps back', async () => {
    server.cli('set', 'tl:{g}:debt:stepped', `${HOUR_MS} ${Date.now() + 5 * HOUR_MS}`);
    expect(await spend('stepped', 'try', 1)).toEqual({ isAcquired: false, nextMs: HOUR_MS });
    await until('the wait gets shorter', async () => (await spend('stepped', 'try', 1)).nextMs < HOUR_MS);
  });

  it('adds up spends below a millisecond', async () => {
    const paidAtMs = (): number => {
      const [debtMs, atMs] = server.cli('get', 'tl:{g}:debt:small').split(' ');
      return Number(debtMs) + Number(atMs);
    };
    await spend('small', 'hold', HOUR_MS);
    const beforeMs = paidAtMs();
    await Promise.all(Array.from({ length: 500 }, () => spend('small', 'charge', 0.001)));
    expect(paidAtMs() - beforeMs).toBeCloseTo(0.5, 2);
  });

  it('leaves no key once it is paid, nor for an empty try', async () => {
    await spend('gone-empty', 'try', 0);
    await spend('gone-tiny', 'try', 1e-7);
    await spend('gone-paid', 'try', 20);
    await until('the keys have expired', () => server.cli('keys', 'tl:{g}:debt:gone-*').trim() === '');
  });

  it('survives a crash of Redis', async () => {
    await spend('crash', 'hold', HOUR_MS);
    await server.kill();
    await server.start();
    const { nextMs } = await until('Redis responds', () => spend('crash', 'try', 1), WAIT_MS);
    expect(nextMs).toBeGreaterThan(0.9 * HOUR_MS);
  }, 120_000);
});
