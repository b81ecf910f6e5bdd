// Each program runs on the default test bus and on a broker, and must observe the same on both.
import 'reflect-metadata';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Test, type TestingModule } from '@nestjs/testing';
import { embedded } from '@trunkline/engine-embedded';
import { memory } from '@trunkline/engine-memory';
import { Bus, Reject, TrunklineModule, call, every, fixed, json, queue, topic } from '@trunkline/nest';
import { type TestBus, createTestBus } from '@trunkline/nest/testing';
import { until } from '@trunkline/test-support';

const HOUR_MS = 3_600_000;
const tracked = (name: string, more = {}) => queue(name, json<number>(), { tracked: true, result: json(), ...more });

describe.each(['the test bus', 'a broker'])('on %s', (where) => {
  const isVirtual = where === 'the test bus';
  const apps: TestingModule[] = [];
  let test: TestBus;
  let bus: Bus;
  let other: Bus;
  const idle = () => test.idle({ timeoutMs: 20_000 });
  const sent = (contract: ReturnType<typeof tracked>) => test.sent(contract).map(({ payload }) => payload);

  beforeAll(async () => {
    test = await createTestBus(isVirtual ? {} : { engine: embedded({ memory: true }) });
    while (apps.length < 2) {
      const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory() })];
      apps.push(await (await test.override(Test.createTestingModule({ imports })).compile()).init());
    }
    [bus, other] = apps.map((app) => app.get(Bus));
  });
  afterEach(() => test.chaos.reset());
  afterAll(() => Promise.all(apps.map((app) => app.close())));

  it.each([1, 10])('idle waits for two instances with a globalConcurrency of %i', async (globalConcurrency) => {
    const Jobs = tracked(`limited-${globalConcurrency}`);
    for (const each of [bus, other]) await each.work(Jobs, () => 1, { globalConcurrency, concurrency: 2 }).ready();
    await Promise.all([1, 2, 3, 4, 5, 6].map((number) => bus.enqueue(Jobs, number)));
    await idle();
    expect(await bus.jobs(Jobs).counts()).toMatchObject({ completed: 6 });
  });

  it.each([{}, { keepFinishedCount: 0 }])('result waits through the retries of a queue with %j', async (more) => {
    const Jobs = tracked(`failing-${Object.keys(more).length}`, {
      ...more,
      retry: { attempts: 3, backoff: fixed(40) },
    });
    await bus.enqueue(Jobs, 1, { id: 'a' });
    const result = other.job(Jobs, 'a').result();
    bus.work(Jobs, (_, { attempt }) => Promise.reject(new Error(`attempt ${attempt}`)));
    await expect(result).rejects.toThrow('attempt 3');
  });

  it('a duplicate and a dropped connection repeat a tracked job', async () => {
    const Jobs = tracked('repeated');
    const runs: number[] = [];
    await bus.enqueue(Jobs, 1);
    await bus.work(Jobs, (number) => void (runs.push(number) === 1 && test.chaos.dropConnection())).ready();
    await idle();
    test.chaos.duplicate(1);
    await bus.enqueue(Jobs, 2);
    await idle();
    expect(runs).toEqual([1, 1, 2, 2]);
    expect(await bus.jobs(Jobs).counts()).toMatchObject({ completed: 2 });
  });

  it('a final job counts as sent when its set has finished', async () => {
    const [Members, Final] = [tracked('members'), tracked('final')];
    await bus.enqueue(Members, 1, { id: 'a', set: 's', delayMs: HOUR_MS });
    await bus.jobSet(Members, 's').seal({ queue: Final, payload: 7 });
    await other.work(Members, () => 1).ready();
    expect(sent(Final)).toEqual([]);
    await bus.job(Members, 'a').runNow();
    await idle();
    expect(sent(Final)).toEqual([7]);
  });

  it('each run of a stored schedule counts as sent', async () => {
    const Runs = tracked('runs');
    const runs: number[] = [];
    await bus.schedules(Runs).set('poll', { recurrence: every(1_000), payload: 3 });
    expect(sent(Runs)).toEqual([]);
    await other.work(Runs, (number) => runs.push(number)).ready();
    if (isVirtual) await test.time.advance(3_000);
    await until('it has run', () => runs.length > 0, 20_000);
    await bus.schedules(Runs).delete('poll');
    await idle();
    expect(sent(Runs)).toEqual(runs);
  });

  it("an outbox's message counts as sent once it is relayed", async () => {
    const Jobs = tracked('relayed');
    const [committed] = await Promise.all([1, 2].map((number) => bus.prepared.create(Jobs, number)));
    await other.prepared.send([committed, committed]);
    expect(sent(Jobs)).toEqual([1]);
  });

  it('ids, priorities, cancellation and expiry decide what runs', async () => {
    const Jobs = tracked('chosen', { priorities: 3, concurrency: 1 });
    const runs: number[] = [];
    await bus.enqueue(Jobs, 1, { id: 'a' });
    await bus.enqueue(Jobs, 2, { id: 'a' });
    await bus.enqueue(Jobs, 3, { id: 'b' });
    await bus.enqueue(Jobs, 4, { id: 'b', ifExists: 'replace', priority: 1 });
    await bus.enqueue(Jobs, 5, { id: 'c' });
    await bus.enqueue(Jobs, 6, { expiresAt: new Date(1) });
    await bus.job(Jobs, 'c').cancel();
    await other.work(Jobs, (number) => runs.push(number)).ready();
    await idle();
    expect(runs).toEqual([4, 1]);
  });

  it('idle follows an event through a call and a job to its failure hook', async () => {
    const Placed = topic('placed', json<number>(), { partitions: 1 });
    const Price = call('price', { request: json<number>(), reply: json<number>() });
    const Charge = tracked('charge');
    const failures: unknown[] = [];
    const handlers = [
      bus.subscribe(Placed, async (count) => void (await bus.enqueue(Charge, await bus.request(Price, count)))),
      other.respond(Price, (count) => 5 * count),
      other.work(Charge, () => Promise.reject(new Reject('declined'))),
      bus.onJobFailed(Charge, (amount, { attempts }) => void failures.push({ amount, attempts })),
    ];
    await Promise.all(handlers.map((handler) => handler.ready()));
    await bus.publish(Placed, 2);
    await idle();
    expect(failures).toEqual([{ amount: 10, attempts: 1 }]);
  });
});
