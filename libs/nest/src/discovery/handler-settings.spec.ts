import 'reflect-metadata';
import { Injectable } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { RecordingLogger, until } from '@trunkline/test-support';
import {
  Bus,
  type HandlerSettings,
  Respond,
  Schedule,
  Subscribe,
  TrunklineModule,
  Work,
  call,
  cron,
  every,
  fixed,
  json,
  queue,
  topic,
} from '../index.js';

const OrderPlaced = topic('orders.placed', json<number>());
const SendEmail = queue('email.send', json<number>());
const PriceOf = call('price.of', { request: json<string>(), reply: json<number>() });

@Injectable()
class Handlers {
  running = 0;
  peak = 0;
  readonly mailed: number[] = [];

  @Work(SendEmail, { concurrency: 1, retry: { attempts: 2, backoff: fixed(1) } })
  async send(job: number): Promise<void> {
    this.peak = Math.max(this.peak, ++this.running);
    if (job < 10) await until('another one runs concurrently', () => this.peak > 1, 500).catch(() => {});
    this.running--;
    if (job >= 10) throw new Error('never');
  }

  @Subscribe(OrderPlaced)
  stock(): void {}

  @Subscribe(OrderPlaced, { group: 'mail', batch: { size: 10, waitMs: 1 } })
  mail(orders: number[]): void {
    this.mailed.push(orders.length);
  }

  @Respond(PriceOf)
  price(product: string): number {
    return product.length;
  }

  @Schedule('nightly', every(86_400_000))
  clean(): void {}
}

/**
 * Behaves like a ConfigService: a missing setting is undefined, and a string is returned whatever type is requested.
 */
const configuration = (settings: Readonly<Record<string, unknown>>) => ({
  get: <T>(name: string) => settings[name] as T | undefined,
});

let app: TestingModule | undefined;
afterEach(() => app?.close());

async function start(handlers: Readonly<Record<string, HandlerSettings>>): Promise<TestingModule> {
  const useFactory = () => ({ service: 'shop', engine: memory(), handlers });
  const imports = [TrunklineModule.forRootAsync({ useFactory })];
  app = await Test.createTestingModule({ imports, providers: [Handlers] }).compile();
  return await app.init();
}

describe('handler settings', () => {
  it('override the decorators', async () => {
    const config = configuration({ AT_ONCE: 2, ATTEMPTS: 1 });
    const running = await start({
      'email.send': { concurrency: config.get('AT_ONCE'), retry: { attempts: config.get('ATTEMPTS') } },
      'orders.placed mail': { batch: { size: 1 } },
      'price.of': { concurrency: 5 },
      nightly: { retry: { attempts: 3 } },
    });
    const [bus, handlers] = [running.get(Bus), running.get(Handlers)];
    await Promise.all([1, 2].map((job) => bus.enqueue(SendEmail, job, { key: `${job}` })));
    await until('both ran', () => handlers.peak === 2);
    await bus.enqueue(SendEmail, 10);
    await Promise.all([1, 2].map((order) => bus.publish(OrderPlaced, order)));
    await until(
      'one is dead-lettered and two orders arrived',
      () => handlerHealth('work email.send').deadLettered === 1 && handlers.mailed.length === 2,
    );
    expect(handlerHealth('work email.send').retried).toBe(0);
    expect(handlers.mailed).toEqual([1, 1]);
  });

  it("that are undefined keep the decorators' values", async () => {
    const config = configuration({});
    const limits = { count: config.get<number>('A_SECOND'), perMs: 1_000 };
    const running = await start({
      'email.send': { concurrency: config.get('AT_ONCE'), retry: { attempts: config.get('ATTEMPTS') }, rate: limits },
    });
    await running.get(Bus).enqueue(SendEmail, 10);
    await until('it is dead-lettered', () => handlerHealth('work email.send').deadLettered === 1);
    expect(handlerHealth('work email.send').retried).toBe(1);
  });

  it('may be strings, as ConfigService returns them', async () => {
    const config = configuration({ ATTEMPTS: '2', AT_ONCE: '3', MAIL: 'false' });
    const running = await start({
      'email.send': {
        concurrency: config.get('AT_ONCE'),
        retry: { attempts: config.get('ATTEMPTS'), backoff: fixed(1) },
      },
      'orders.placed mail': { enabled: config.get('MAIL') },
    });
    await running.get(Bus).enqueue(SendEmail, 10);
    await until('it is dead-lettered', () => handlerHealth('work email.send').deadLettered === 1);
    expect(handlerHealth('work email.send').retried).toBe(1);
    expect(
      running
        .get(Bus)
        .health()
        .lanes.filter(({ name }) => name.includes('orders.placed')),
    ).toHaveLength(1);
  });

  it.each<readonly [Readonly<Record<string, HandlerSettings>>, string]>([
    [
      { 'email.sent': { concurrency: 5 } },
      'handlers["email.sent"]: no handler has that name; the handlers are email.send, nightly, orders.placed, orders.placed mail, price.of',
    ],
    [
      { 'price.of': { retry: { attempts: 5 } } },
      'handlers["price.of"].retry: a @Respond handler accepts only concurrency',
    ],
    [{ 'orders.placed': { batch: { size: 5 } } }, 'set batch in its decorator first'],
    [
      { 'email.send': { concurrency: configuration({ AT_ONCE: '5O' }).get('AT_ONCE') } },
      'handlers["email.send"].concurrency must be a number, got the string "5O"',
    ],
    [
      { 'email.send': { concurrency: Number('x') } },
      'concurrency must be an integer from 1 to 10000, got NaN (at Handlers.send)',
    ],
  ])('%j fail start-up: %s', async (handlers, message) => {
    await expect(start(handlers)).rejects.toThrow(message);
  });
});

function handlerHealth(name: string) {
  const found = app
    ?.get(Bus)
    .health()
    .lanes.find((each) => each.name === name);
  if (found === undefined) throw new Error(`no handler ${name}`);
  return found;
}

describe('the recurrence of a schedule', () => {
  @Injectable()
  class Reports {
    runs = 0;

    @Schedule('report', cron('0 3 * * *', { timeZone: 'Asia/Tokyo' }))
    run(): void {
      this.runs++;
    }
  }

  async function startWith(recurrence: unknown): Promise<TestingModule> {
    const handlers = { report: { recurrence } as HandlerSettings };
    const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory(), handlers })];
    app = await Test.createTestingModule({ imports, providers: [Reports] }).compile();
    return await app.init();
  }
  const textOf = (running: TestingModule) =>
    (running.get(Bus).handler('schedule report') as { spec?: { recurrence: { text: string } } }).spec?.recurrence.text;

  it.each([
    ['* * * * * *', '* * * * * * Asia/Tokyo'],
    [every(1_000), 'every 1000 ms'],
  ])("replaces the decorator's with %j", async (recurrence, text) => {
    const running = await startWith(recurrence);
    await until('it has run', () => running.get(Reports).runs > 0);
    expect(textOf(running)).toBe(text);
  });

  it("stays the decorator's if the setting is missing", async () => {
    expect(textOf(await startWith(undefined))).toBe('0 3 * * * Asia/Tokyo');
  });

  it.each(['', 'nightly', 60_000, null, {}])('fails start-up for %j', async (recurrence) => {
    await expect(startWith(recurrence)).rejects.toThrow('handlers["report"].recurrence');
    app = undefined;
  });
});

describe('handlers: false', () => {
  async function startApi(onInit: (bus: Bus) => void) {
    const logger = new RecordingLogger();
    const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory(), handlers: false, logger })];
    const useFactory = (bus: Bus) => ({ onModuleInit: () => onInit(bus) });
    const providers = [Handlers, { provide: 'setup', inject: [Bus], useFactory }];
    app = await (await Test.createTestingModule({ imports, providers }).compile()).init();
    return { bus: app.get(Bus), warnings: () => logger.messages('warn') };
  }

  it('runs the handlers that are registered in code, and names them in one warning', async () => {
    const { bus, warnings } = await startApi((starting) => {
      starting.schedule('report', every(60_000), () => {});
      starting.respond(PriceOf, () => 7);
    });
    bus.work(SendEmail, () => {});
    expect(await bus.request(PriceOf, 'pen')).toBe(7);
    expect(warnings()).toEqual([expect.stringContaining('runs work shop.report.schedule, respond price.of.')]);
  });

  it('warns of a later handler, but not of a broadcast subscriber or a table', async () => {
    const { bus, warnings } = await startApi((starting) => {
      starting.subscribe(OrderPlaced, () => {}, { broadcast: true });
      starting.table(topic('prices', json<number>(), { compact: true, tombstones: true }));
    });
    expect(warnings()).toEqual([]);
    bus.work(SendEmail, () => {});
    expect(warnings()).toEqual([expect.stringContaining('runs work email.send.')]);
  });
});
