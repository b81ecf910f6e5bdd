import 'reflect-metadata';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Injectable, type LoggerService } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { embedded } from '@trunkline/engine-embedded';
import { memory } from '@trunkline/engine-memory';
import { RecordingLogger, until } from '@trunkline/test-support';
import { IsEmail, IsInt } from 'class-validator';
import { Bus, Respond, Schedule, Subscribe, TrunklineHealthIndicator, TrunklineModule, Work } from '../index.js';
import { type TrunklineModuleOptions, call, dto, every, json, queue, topic } from '../index.js';
import { createTestBus } from '../testing/index.js';

class Email {
  @IsEmail() to!: string;
  @IsInt() size!: number;
}
const OrderPlaced = topic('orders.placed', json<number>());
const SendEmail = queue('email.send', dto(Email), { retry: { attempts: 1 } });
const PriceOf = call('price.of', { request: json<string>(), reply: json<number>() });
const email = { to: 'ada@example.com', size: 1 };

@Injectable()
class Shop {
  readonly sent: Email[] = [];

  @Subscribe(OrderPlaced)
  stock(): void {}

  @Subscribe(OrderPlaced, { broadcast: true })
  refresh(): void {}

  @Work(SendEmail)
  send(job: Email): void {
    if (job.size === 0) throw new Error('empty email');
    this.sent.push(job);
  }

  @Respond(PriceOf)
  price(product: string): number {
    return product.length;
  }

  @Schedule('sweep', every(60_000))
  sweep(): void {}
}

/** What Nest's logger receives under the context `Trunkline`: the level, the message, and the stack if there is one. */
let lines: unknown[][];
const record =
  (level: string) =>
  (...given: unknown[]): void => {
    if (given.pop() === 'Trunkline') lines.push([level, ...given]);
  };
const nestLog: LoggerService = {
  log: record('log'),
  warn: record('warn'),
  error: record('error'),
  debug: record('debug'),
};

let apps: TestingModule[];
beforeEach(() => {
  lines = [];
  apps = [];
});
afterEach(async () => {
  for (const app of apps) await app.close();
});

function builder(options: Partial<TrunklineModuleOptions> = {}) {
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory(), ...options })];
  return Test.createTestingModule({ imports, providers: [Shop] }).setLogger(nestLog);
}

async function start(from: ReturnType<typeof builder>): Promise<TestingModule> {
  const app = await from.compile();
  await app.init();
  apps.push(app);
  return app;
}

describe('the log', () => {
  it('lists the handlers that are bound and those that are disabled', async () => {
    await start(builder({ handlers: { 'price.of': { enabled: false } } }));
    expect(lines.map((line) => line.join(' ')).toSorted()).toEqual([
      'log Bound Shop.refresh: subscribe orders.placed (broadcast=true)',
      'log Bound Shop.send: work email.send (group=email.send.workers)',
      'log Bound Shop.stock: subscribe orders.placed (group=orders.placed.shop)',
      'log Bound Shop.sweep: schedule sweep, every 60000 ms (group=shop.sweep.schedule.workers)',
      'log Disabled Shop.price: respond price.of',
    ]);
  });

  it('has one line from an embedded broker, with its address', async () => {
    const engine = embedded({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
    const app = await start(builder({ engine }));
    const { bootstrap } = engine;
    await app.get(Bus).request(PriceOf, 'anvil');
    await apps.pop()?.close();
    expect(lines.filter(([, message]) => !String(message).startsWith('Bound'))).toEqual([
      ['log', expect.stringContaining(`Embedded broker listening on ${bootstrap}, data in memory only`)],
    ]);
  });

  it('names the data directory of an embedded cluster', async () => {
    const dataDir = await mkdtemp(join(tmpdir(), 'trunkline-startup-'));
    const engine = embedded({ nodes: 1, dataDir });
    try {
      await start(builder({ engine, handlers: false }));
      expect(lines).toContainEqual([
        'log',
        `Embedded cluster listening on ${engine.bootstrap}, data directory ${dataDir}`,
      ]);
    } finally {
      await apps.pop()?.close();
      await rm(dataDir, { recursive: true });
    }
  });

  it('has nothing from an engine that has its own logger', async () => {
    const logger = new RecordingLogger();
    await start(builder({ engine: embedded({ memory: true, logger }), handlers: false }));
    expect(logger.messages('info')).toEqual(['Embedded broker started without a port, data in memory only']);
    expect(lines.filter(([, message]) => !String(message).startsWith('Disabled'))).toEqual([]);
  });

  it('gets the stack of a dead letter as the stack argument', async () => {
    const app = await start(builder());
    await app.get(Bus).enqueue(SendEmail, { ...email, size: 0 });
    expect(await until('it is logged', () => lines.find(([level]) => level === 'error'))).toEqual([
      'error',
      expect.stringMatching(
        /^work email.send: message dead-lettered .*: Error: empty email \(messageId=\S+, .*dead\)$/,
      ),
      expect.stringMatching(/^Error: empty email\n\s+at Shop.send /),
    ]);
  });

  it('has nothing from a test bus, unless the test passes a logger', async () => {
    const quiet = await createTestBus({ engine: embedded({ memory: true }) });
    const app = await start(quiet.override(builder()));
    await app.get(Bus).enqueue(SendEmail, { ...email, size: 0 });
    await until('it is dead-lettered', async () => (await quiet.deadLetters(SendEmail)).length === 1);
    expect(lines).toEqual([]);

    const logger = new RecordingLogger();
    await start((await createTestBus({ logger })).override(builder()));
    expect(logger.messages('info')).toHaveLength(5);
  });
});

describe('handlers that are turned off', () => {
  it('join no group, while the instance is healthy and its jobs reach a worker', async () => {
    const test = await createTestBus();
    const api = await start(test.override(builder({ handlers: false })));
    await api.get(Bus).enqueue(SendEmail, email);
    await api.get(Bus).enqueue(SendEmail, email, { delayMs: 5_000 });
    await test.time.advance(120_000);
    expect(await api.get(TrunklineHealthIndicator).check()).toMatchObject({ trunkline: { status: 'up', lanes: [] } });
    expect(await test.engine.capabilities.members.count('email.send', 'email.send.workers')).toBe(0);
    expect(await test.engine.capabilities.lag('email.send', 'email.send.workers')).toBeGreaterThan(0);
    expect(api.get(Bus).contracts).toEqual([SendEmail]); // No schedule has sent a tick.

    const worker = await start(test.override(builder()));
    await test.idle();
    expect([api.get(Shop).sent.length, worker.get(Shop).sent.length]).toEqual([0, 2]);
  });

  it('can be chosen by name', async () => {
    const handlers = {
      sweep: { enabled: false },
      'orders.placed': { enabled: false },
      'email.send': { enabled: true },
    };
    const { lanes } = (await start(builder({ handlers }))).get(Bus).health();
    expect(lanes.map(({ name, group }) => group ?? name)).toEqual([
      'subscribe orders.placed',
      'email.send.workers',
      'price.of.responders',
    ]);
  });

  it.each([
    [{ 'email.sent': { enabled: false } }, 'handlers["email.sent"]: no handler has that name'],
    [{ 'email.send': { enabled: 'no' } }, 'handlers["email.send"].enabled must be true or false, got "no"'],
    [{ 'email.send': false }, 'handlers["email.send"] must be an object such as { enabled: false }'],
    ['false', 'handlers must be true, false or an object'],
  ])('fail start-up for %j', async (handlers, message) => {
    await expect(start(builder({ handlers: handlers as never }))).rejects.toThrow(message);
  });
});

it('validates plain objects and instances of a dto when they are sent', async () => {
  const app = await start(builder({ validateOnSend: true }));
  const bus = app.get(Bus);
  const bad = { to: 'invalid', size: 1.5 };
  const error = { code: 'INVALID_PAYLOAD', details: [{ path: 'to' }, { path: 'size' }] };
  await expect(bus.enqueue(SendEmail, bad)).rejects.toMatchObject(error);
  await expect(bus.enqueue(SendEmail, Object.assign(new Email(), bad))).rejects.toMatchObject(error);
  await bus.enqueue(SendEmail, email);
  await until('the valid job is done', () => app.get(Shop).sent.length === 1);
});
