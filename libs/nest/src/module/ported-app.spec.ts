import 'reflect-metadata';
import { afterEach, describe, expect, it } from '@jest/globals';
import { BadRequestException, Injectable, NotFoundException, type Provider } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { memory } from '@trunkline/engine-memory';
import { silentLogger } from '@trunkline/kernel';
import { Bus, type Message, TrunklineModule, type TrunklineModuleOptions, Work } from '../index.js';
import { allKinds, call, dto, json, queue, text } from '../index.js';
import { createTestBus } from '../testing/index.js';

let app: TestingModule | undefined;
afterEach(async () => {
  await app?.close();
  app = undefined;
});

async function start(providers: Provider[] = [], options: Partial<TrunklineModuleOptions> = {}) {
  const lines: string[] = [];
  const log = (line: string) => void lines.push(line);
  const test = await createTestBus({ logger: { ...silentLogger, warn: log, error: log } });
  const imports = [TrunklineModule.forRoot({ service: 'wiki', engine: memory(), ...options })];
  app = await (await test.override(Test.createTestingModule({ imports, providers })).compile()).init();
  return { test, bus: app.get(Bus), logged: (part: string) => lines.filter((line) => line.includes(part)) };
}

describe('allKinds', () => {
  const Pages = queue('pages', json<number>(), { tracked: true, concurrency: 1 });
  const Index = Pages.jobKind('index', text(), { result: json<number>() });
  const Purge = Pages.jobKind('purge', json<number>(), { retry: { attempts: 1 } });

  it("gives one method every job, with its kind's codecs and retries", async () => {
    @Injectable()
    class Processor {
      @Work(allKinds(Pages))
      process(payload: unknown, { kind }: Message) {
        if (kind === 'purge') throw new Error('locked');
        return kind === 'index' ? String(payload).length : undefined;
      }
    }
    const { test, bus } = await start([Processor]);
    const [all, indexed] = [test.spy.on(Pages), test.spy.on(Index)];
    await bus.enqueue(Index, 'home', { id: 'a' });
    await bus.enqueue(Purge, 2);
    await bus.enqueue(Pages, 3);
    await test.time.advance(5_000);
    expect(all.calls.map(({ message }) => message.kind)).toEqual(['index', 'purge', undefined]);
    expect(indexed.calls).toMatchObject([{ payload: 'home' }]);
    expect(await bus.job(Index, 'a').result()).toBe(4);
  });

  it.each(['before', 'after'])('leaves a kind to a handler that is registered %s it', async (when) => {
    const { test, bus } = await start();
    const runs: string[] = [];
    const own = () => bus.work(Purge, () => void runs.push('own'));
    const sendBoth = () => Promise.all([bus.enqueue(Index, 'a'), bus.enqueue(Purge, 1)]).then(() => test.idle());
    if (when === 'before') own();
    const shared = bus.work(allKinds(Pages), (_, { kind }) => void runs.push(`shared ${kind}`));
    if (when === 'after') own();
    expect(own).toThrow('registered twice');
    expect(() => bus.work(allKinds(Pages), () => {})).toThrow('registered twice');
    await sendBoth();
    await shared.close(0);
    await sendBoth();
    expect(runs).toEqual(['shared index', 'own', 'own']);
  });
});

describe('an observer', () => {
  const Render = queue('render', json<string>(), { tracked: true, result: json<string>() });

  it('sees the start and the end of each attempt', async () => {
    const events: unknown[] = [];
    const { test, bus } = await start([], {
      observer: {
        started: (by, { jobId, payload }) => events.push(['started', by.channel, jobId, payload]),
        completed: (_, { message }, result) => events.push(['completed', message.attempt, result]),
        failed: (_, { message }, reason) => events.push(['failed', message.attempt, String(reason)]),
        retried: () => events.push('retried'),
      },
    });
    bus.work(Render, (page, { attempt }) => (attempt === 1 ? Promise.reject(new Error('busy')) : `${page}.pdf`));
    await bus.enqueue(Render, 'home', { id: 'a' });
    await test.time.advance(1_000);
    const started = ['started', 'render', 'a', 'home'];
    expect(events).toEqual([started, ['failed', 1, 'Error: busy'], 'retried', started, ['completed', 2, 'home.pdf']]);
  });

  it('cannot fail or repeat a job', async () => {
    const observer = { started: () => Promise.reject(new Error('offline')), completed: () => JSON.parse('') };
    const { bus, logged } = await start([], { observer });
    bus.work(Render, (_, { attempt }) => `attempt ${attempt}`);
    for (const id of ['a', 'b']) {
      await bus.enqueue(Render, 'home', { id });
      expect(await bus.job(Render, id).result()).toBe('attempt 1');
    }
    expect(logged('observer.')).toHaveLength(2);
  });
});

describe('common mistakes', () => {
  const Jobs = queue('jobs', json<number>(), { tracked: true, retry: { attempts: 1 } });
  const missing = undefined as unknown as typeof Jobs;

  it('names a circular import for an undefined contract', async () => {
    const { test, bus } = await start();
    const requests = [
      () => bus.enqueue(missing, 1),
      () => bus.request(missing as never, 1),
      () => bus.gather(missing as never, 1),
      () => bus.upload(missing as never, 1, []),
      () => bus.backlog(missing),
      () => test.deadLetters(missing),
    ];
    for (const request of requests) await expect(request()).rejects.toThrow('circular import');
    const uses = [
      () => bus.requestStream(missing as never, 1),
      () => bus.jobSet(missing, 'a'),
      () => bus.tenant(missing, 'a'),
      () => bus.schedules(missing),
      () => bus.group(missing),
      () => test.sent(missing),
      () => test.spy.on(missing),
      () => bus.work(missing, () => {}),
      () => bus.subscribe(missing as never, () => {}),
      () => bus.respond(missing as never, () => {}),
      () => bus.job(missing, 'a'),
      () => bus.jobs(missing),
      () => bus.declare([missing]),
      () => allKinds(missing),
    ];
    for (const use of uses) expect(use).toThrow('circular import');
  });

  it.each([
    ['undefined', () => undefined, 'circular import'],
    ['function that was not called', () => json, 'such as json() or dto(Class)'],
  ])('rejects the first use of a codec %s, and keeps reporting health', async (_, createCodec, advice) => {
    const { bus } = await start();
    const codec = createCodec() as never;
    const Broken = queue('broken', codec);
    expect(() => bus.work(Broken, () => {})).toThrow(advice);
    await expect(bus.enqueue(Broken, {})).rejects.toThrow(advice);
    await expect(bus.request(call('price', { request: json(), reply: codec }), 1)).rejects.toThrow(advice);
    expect(bus.health().status).toBe('up');
  });

  it('rejects an undefined DTO class, which would validate nothing', () => {
    expect(() => dto(undefined as never)).toThrow('circular import');
  });

  it('names the method whose contract is undefined', async () => {
    @Injectable()
    class Worker {
      @Work(missing)
      run() {}
    }
    await expect(start([Worker])).rejects.toThrow(/Worker\.run.*circular import/);
  });

  it('explains an engine function that was not called', async () => {
    const imports = [TrunklineModule.forRoot({ service: 'wiki', engine: memory as never })];
    await expect(Test.createTestingModule({ imports }).compile()).rejects.toThrow('call it: memory(');
  });

  it('warns once about a return value that is not stored', async () => {
    const { test, bus, logged } = await start();
    bus.work(Jobs, async (number) => (number || undefined) as never);
    await bus.enqueue(Jobs, 0);
    await test.idle();
    expect(logged('no result codec')).toEqual([]);
    for (const number of [1, 2]) await bus.enqueue(Jobs, number);
    await test.idle();
    expect(logged('no result codec')).toHaveLength(1);
  });

  it('with skipUndecodable, a failure hook only gets payloads of its type', async () => {
    const { test, bus } = await start();
    const payloads: number[] = [];
    bus.work(Jobs, () => Promise.reject(new Error('no')));
    bus.onJobFailed(Jobs, (number) => void payloads.push(number), { skipUndecodable: true });
    const { message } = await bus.prepared.create(Jobs, 0);
    await bus.prepared.send([{ message: { ...message, value: Buffer.from('{') } }]);
    await bus.enqueue(Jobs, 1);
    await test.time.advance(1_000);
    expect(await test.deadLetters(Jobs)).toHaveLength(2);
    expect(payloads).toEqual([1]);
  });
});

describe('retryHttpExceptions', () => {
  const Receipts = queue('receipts', text(), { retry: { attempts: 3, never: [BadRequestException] } });
  @Injectable()
  class Processor {
    @Work(Receipts)
    send(order: string) {
      throw order === 'invalid' ? new BadRequestException() : new NotFoundException();
    }
  }

  it.each([
    [{}, 'missing', 1],
    [{ retryHttpExceptions: true }, 'missing', 3],
    [{ retryHttpExceptions: true }, 'invalid', 1],
  ])('with %j, a job whose order is %s has %d attempt(s)', async (options, order, attempts) => {
    const { test, bus } = await start([Processor], options);
    const spy = test.spy.on(Receipts);
    await bus.enqueue(Receipts, order);
    await test.time.advance(5_000);
    expect(spy.calls).toHaveLength(attempts);
  });

  it('must be a boolean', async () => {
    await expect(start([], { retryHttpExceptions: 'false' as never })).rejects.toThrow('must be true or false');
  });
});
