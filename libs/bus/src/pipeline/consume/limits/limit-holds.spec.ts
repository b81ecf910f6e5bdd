import { describe, expect, it } from '@jest/globals';
import {
  Embed,
  Model,
  cost,
  rate,
  tenantOf,
  world,
  server,
  warnings,
  runs,
  processOf,
  recordBatch,
  record,
  send,
  started,
  refusedOnce,
  useLimitWorld,
} from '../../../../test/limit-world.js';
import type { Bus } from '../../../bus.js';
import { json } from '../../../core/contracts/codec.js';
import { topic } from '../../../core/contracts/contract.js';
import { SlowDown } from '../../../core/errors/error.js';
import type { Message } from '../../../core/messages/message.js';
import { limit } from '../../../core/options/named-limit.js';

const HOUR_MS = 3_600_000;

useLimitWorld();

const noticesOf = (...buses: Bus[]) => buses.flatMap((bus) => bus.health().lanes.flatMap(({ notice }) => notice ?? []));

describe('the hold of a named limit', () => {
  it.each([
    ['single jobs', undefined],
    ['batches', { size: 3 }],
  ])('is read and ended for one name, and %s of three workers resume within 20 s', async (_, batch) => {
    const [api, workers] = [processOf('api'), [processOf(), processOf(), processOf()]];
    let hasQuota = false;
    const run = (costs: number | number[], messages: Message | Message[]): void => {
      if (!hasQuota) throw new SlowDown(HOUR_MS);
      recordBatch([costs].flat(), [messages].flat());
    };
    for (const bus of workers) bus.work(Embed, run, { rate: { ...rate, by: tenantOf }, ...(batch && { batch }) });
    await started(api, ...workers);
    const untilMs = world.clock.nowMs() + HOUR_MS;
    await send(api, Embed, 20, 1, 2);
    await world.pass(61_000);
    hasQuota = true;

    expect(Math.abs((await api.hold(Model, 't0').untilMs())! - untilMs)).toBeLessThan(1_000);
    expect(await api.hold(Model, 't0').end()).toBe(true);
    expect(await api.hold(Model, 't0').untilMs()).toBeUndefined();
    await world.pass(20_000);

    expect(runs.flatMap(({ costs, tenants }) => costs.map(() => tenants[0]))).toEqual(Array(10).fill('t0'));
    expect(await api.hold(Model, 't1').untilMs()).toBeGreaterThan(untilMs - 1_000);
    expect(noticesOf(...workers).join()).not.toContain('t0');
    expect(warnings).toEqual([]);
  });

  it("returns a small backlog within 20 s, although another name's large one stays held", async () => {
    const bus = processOf();
    let hasQuota = false;
    const run = (tokens: number, message: Message): void => {
      if (!hasQuota) throw new SlowDown(HOUR_MS);
      record(tokens, message);
    };
    bus.work(Embed, run, { rate: { ...rate, by: tenantOf } });
    await started(bus);
    await send(bus, Embed, 1_500, 1_000, 1);
    await world.pass(1_000);
    for (let job = 0; job < 10; job++) await bus.enqueue(Embed, 1_000, { tenant: 'small' });
    await world.pass(20_000);
    hasQuota = true;
    await bus.hold(Model, 'small').end();
    await world.pass(26_000);
    expect(runs).toHaveLength(10);
  });

  it('is ended for the events of a subscriber', async () => {
    const [bus, Indexed] = [processOf(), topic('indexed', json<number>())];
    bus.subscribe(Indexed, refusedOnce(HOUR_MS), { rate });
    await started(bus);
    for (const tokens of [1, 2, 3]) await bus.publish(Indexed, tokens, { key: 'a' });
    await world.pass(100_000);
    await bus.hold(Model).end();
    await world.pass(16_000);
    expect(runs.flatMap(({ costs }) => costs)).toEqual([1, 2, 3]);
  });

  it('does not exist while runs may start', async () => {
    const bus = processOf();
    bus.work(Embed, record, { rate });
    await started(bus);
    await send(bus, Embed, 5, 100);
    await world.pass(10);
    expect({ untilMs: await bus.hold(Model).untilMs(), wasHeld: await bus.hold(Model).end() }).toEqual({
      untilMs: undefined,
      wasHeld: false,
    });
  });

  it('stays in its process while the server cannot store it', async () => {
    const bus = processOf();
    const refused = refusedOnce(HOUR_MS);
    bus.work(Embed, (tokens, message) => ((server.isDown = message.attempt === 1), refused(tokens, message)), { rate });
    await started(bus);
    await bus.enqueue(Embed, 1);
    await world.pass(40_000);
    server.isDown = false;
    await world.pass(40_000);
    expect({ runs, hasHold: (await bus.hold(Model).untilMs()) !== undefined }).toEqual({ runs: [], hasHold: true });
  });

  it('costs one request in 15 s, and a long wait that no message has costs none', async () => {
    const bus = processOf();
    const run = (tokens: number, message: Message) => (tokens === 1 ? refusedOnce(HOUR_MS) : record)(tokens, message);
    bus.work(Embed, run, { rate: { limit: limit('daily', { perMs: 86_400_000, runs: 10 }), by: tenantOf } });
    await started(bus);
    await Promise.all([bus.enqueue(Embed, 1, { tenant: 'held' }), send(bus, Embed, 20, 2, 20)]);
    await world.pass(20_000);
    server.requests = 0;
    await world.pass(150_000);
    expect(server.requests).toBe(10);
  });

  it('needs a bus that has started', async () => {
    await expect(processOf().hold(Model).end()).rejects.toThrow('limit model: the bus of shop has not started');
  });

  it('rejects a limit or a name of the wrong type', () => {
    expect(() => processOf().hold('model' as never)).toThrow('the result of limit()');
    expect(() => processOf().hold(Model, 7 as never)).toThrow('must be a string, got number');
  });
});

describe('the notice of a wait', () => {
  async function noticeAfter(holdMs: number, by: ((message: Message) => string) | undefined, tenant = 'acme') {
    const bus = processOf('shop', { channelNames: { prefix: 'dev.' } });
    bus.work(Embed, refusedOnce(holdMs), { rate: { ...rate, ...(by && { by }) } });
    await started(bus);
    await bus.enqueue(Embed, 1, { tenant });
    await world.pass(100);
    return noticesOf(bus)
      .join()
      .replace(/\d{4}-\S+Z/, 'TIME');
  }

  it.each([
    [60_000, undefined, 'acme', 'until TIME'],
    [HOUR_MS, undefined, 'acme', 'until TIME (to end that, run: trunkline queues hold --end dev.model)'],
    [
      HOUR_MS,
      tenantOf,
      '-a $b',
      `for 1 of its names, at most until TIME (to end that, run: trunkline queues hold --end dev.model -- '-a $b')`,
    ],
    [
      HOUR_MS,
      () => 'sk-secret',
      'acme',
      'for 1 of its names, at most until TIME (to end that, run: trunkline queues hold --end dev.model NAME)',
    ],
    [
      HOUR_MS,
      () => '',
      'acme',
      'for 1 of its names, at most until TIME (to end that, run: trunkline queues hold --end dev.model "")',
    ],
  ])('has the command for a long hold, with a name only if it is the tenant: %#', async (holdMs, by, tenant, text) => {
    expect(await noticeAfter(holdMs, by, tenant)).toBe(`SlowDown holds the limit dev.model ${text}`);
  });

  it('disappears once the hold is ended, although no message waits', async () => {
    const bus = processOf();
    bus.work(Embed, refusedOnce(HOUR_MS), { rate });
    await started(bus);
    await bus.enqueue(Embed, 1, { expiresAt: new Date(world.clock.nowMs() + 5_000) });
    await world.pass(30_000);
    expect(noticesOf(bus)).toHaveLength(1);
    await bus.hold(Model).end();
    await world.pass(16_000);
    expect(noticesOf(bus)).toEqual([]);
  });

  it.each([
    ['tokens', { perMs: 86_400_000, cost: 100_000 }, { perMs: 60_000, cost: 10_000_000 }],
    ['runs in the same period', { perMs: 86_400_000, runs: 10 }, { perMs: 86_400_000, runs: 1_000_000 }],
    ['no numbers', { perMs: 86_400_000, runs: 10 }, {}],
  ])(
    'names the wait of the earlier numbers after a raise to %s, and ending it resumes work',
    async (_, old, raised) => {
      const [trial, paid] = [processOf(), processOf()];
      trial.work(Embed, record, { rate: { limit: limit('model', old), cost } });
      await started(trial);
      await send(trial, Embed, 10, 20_000);
      await world.pass(30_000);
      expect({ runs: runs.length, notices: noticesOf(trial) }).toEqual({ runs: 1, notices: [] });
      await Promise.all([trial.close(), world.pass(1_000)]);

      paid.work(Embed, record, { rate: { limit: limit('model', raised), cost } });
      await started(paid);
      await world.pass(1_000);
      expect(noticesOf(paid)).toEqual([expect.stringMatching(/^earlier runs.* trunkline queues hold --end model\)$/)]);
      expect(await paid.hold(Model).untilMs()).toBeGreaterThan(world.clock.nowMs() + 2 * HOUR_MS);
      await paid.hold(Model).end();
      await world.pass(20_000);
      expect({ runs: runs.length, notices: noticesOf(paid) }).toEqual({ runs: 10, notices: [] });
    },
  );
});
