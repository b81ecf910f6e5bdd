import 'reflect-metadata';
import { Controller, Get, Injectable } from '@nestjs/common';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { HealthCheck, type HealthCheckResult, HealthCheckService, TerminusModule } from '@nestjs/terminus';
import { Test } from '@nestjs/testing';
import { afterEach, expect, it } from '@jest/globals';
import type { Deliver, Subscription, SubscriptionOptions } from '@trunkline/bus/engine';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld, until } from '@trunkline/test-support';
import { Bus, Subscribe, TrunklineHealthIndicator, TrunklineModule, Work, json, queue, topic } from './index.js';

const Report = queue('reports.make', json<number>());
const Made = topic('reports.made', json<number>());

/** Lets a test close a handler's subscription without the bus knowing. */
class OpenEngine extends MemoryEngine {
  readonly subscriptions = new Map<string, Subscription>();

  override async subscribe(options: SubscriptionOptions, deliver: Deliver): Promise<Subscription> {
    const subscription = await super.subscribe(options, deliver);
    this.subscriptions.set(options.channels.join(), subscription);
    return subscription;
  }
}

@Controller('health')
class HealthController {
  constructor(
    private readonly health: HealthCheckService,
    private readonly trunkline: TrunklineHealthIndicator,
  ) {}

  @Get()
  @HealthCheck()
  check(): Promise<HealthCheckResult> {
    return this.health.check([() => this.trunkline.check('bus', { stalledAfterMs: 60_000 })]);
  }
}

/** Each job waits until the test releases it. */
@Injectable()
class Reports {
  readonly running: (() => void)[] = [];

  @Work(Report, { concurrency: 4 })
  make(): Promise<void> {
    return new Promise((resolve) => this.running.push(resolve));
  }

  @Subscribe(Made)
  onMade(): Promise<void> {
    return this.make();
  }
}

let app: NestFastifyApplication;
afterEach(() => app.close());

async function start() {
  const simulation = new BusWorld();
  const { clock, store } = simulation;
  const engine = new OpenEngine({ store, clock });
  const module = await Test.createTestingModule({
    imports: [
      TerminusModule.forRoot({ logger: false }),
      TrunklineModule.forRoot({ service: 'reports', engine, clock, drainMs: 0 }),
    ],
    controllers: [HealthController],
    providers: [Reports],
  }).compile();
  app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  await app.init();
  const health = async () => {
    const { statusCode, body } = await app.inject({ url: '/health' });
    const { details } = JSON.parse(body) as { details: { bus: { status: string; message?: string } } };
    return [statusCode, details.bus.status, details.bus.message];
  };
  return { simulation, engine, health, bus: app.get(Bus), reports: app.get(Reports) };
}

it('works as a Terminus indicator and is up while the bus is healthy', async () => {
  const { health } = await start();
  expect(await health()).toEqual([200, 'up', undefined]);
});

it("is down when a handler's subscription was closed", async () => {
  const { engine, health } = await start();
  await engine.subscriptions.get('reports.made')?.close(0);
  expect(await health()).toEqual([503, 'down', 'subscribe reports.made is closed']);
});

it('is down when messages wait for a stalled handler, but not for a long job that blocks nothing', async () => {
  const { simulation, health, bus, reports } = await start();
  await bus.enqueue(Report, 1, { key: 'a' });
  await until('it runs', () => reports.running.length === 1);
  await simulation.pass(3_600_000);
  expect(await health()).toEqual([200, 'up', undefined]);

  await bus.enqueue(Report, 2, { key: 'b' });
  await until('another runs concurrently', () => reports.running.length === 2);
  expect(await health()).toEqual([200, 'up', undefined]);

  await bus.enqueue(Report, 3, { key: 'a' });
  expect(await health()).toEqual([
    503,
    'down',
    'work reports.make is stalled: an unfinished message has blocked others for 3600000 ms',
  ]);
  for (const release of reports.running.splice(0)) release();
  await until('the next one runs', () => reports.running.length === 1);
  expect(await health()).toEqual([200, 'up', undefined]);
  reports.running[0]?.(); // The clock is virtual, so closing would wait for this job indefinitely.
});

it('allows subscribers five minutes by default, and workers unlimited time', async () => {
  const { simulation, bus, reports } = await start();
  const indicator = app.get(TrunklineHealthIndicator);
  for (const _ of [1, 2]) await bus.enqueue(Report, 1, { key: 'a' });
  await until('a job runs', () => reports.running.length === 1);
  await simulation.pass(3_600_000);
  expect(await indicator.check()).toMatchObject({ trunkline: { status: 'up' } });

  for (const _ of [1, 2]) await bus.publish(Made, 1, { key: 'a' });
  await until('an event is handled', () => reports.running.length === 2);
  await simulation.pass(299_000);
  expect(indicator.ready).toBe(true);
  await simulation.pass(1_000);
  expect(indicator.ready).toBe(false);
  expect(await indicator.check()).toMatchObject({
    trunkline: { status: 'down', message: expect.stringMatching(/^subscribe reports\.made is stalled/) },
  });
  expect(await indicator.check('bus', { stalledAfterMs: Infinity })).toMatchObject({ bus: { status: 'up' } });
  for (const release of reports.running.splice(0)) release();
  await until('the next ones run', () => reports.running.length === 2);
  for (const release of reports.running) release(); // The clock is virtual, so closing would wait for them indefinitely.
});

it("names the bus's own problems beside those of its handlers", async () => {
  await start();
  const healthy = app.get(Bus).health();
  const lanes = [{ ...healthy.lanes[0]!, state: 'failed' as const, reason: 'its breaker is open' }];
  const health = { ...healthy, status: 'down' as const, lanes, reason: 'the server is full', outboxWaitingMs: 400_000 };
  const indicator = app.get(TrunklineHealthIndicator);
  indicator.watch({ health: () => health });
  const { message } = (await indicator.check('bus'))['bus.2']!;
  expect(message).toMatch(/is failed: its breaker is open, the server is full, the outbox is stalled/);
});
