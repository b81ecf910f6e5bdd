import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { utf8 } from '@trunkline/kernel';
import { BusWorld, RecordingLogger } from '@trunkline/test-support';
import type { DeadLetter } from '../../../operations/dead-letters/dead-letter.js';
import type { Bus } from '../../../bus.js';
import { json } from '../../../core/contracts/codec.js';
import { call, queue, topic } from '../../../core/contracts/contract.js';
import { CallFailed, RetryLater } from '../../../core/errors/error.js';
import { fixed } from '../../../core/options/retry.js';
import { wrapEngine } from '../../../engine.js';
import { every } from '../../../queues/schedules/recurrence.js';

const once = { retry: { attempts: 1 } };
const Jobs = queue('jobs', json<number>(), { partitions: 1, retry: { attempts: 3, backoff: fixed(10) } });

let harness: BusWorld;
let logger: RecordingLogger;
let bus: Bus;
beforeEach(() => {
  harness = new BusWorld();
  logger = new RecordingLogger();
  bus = harness.bus('shop', { logger });
});
afterEach(() => harness.close());

function fail(): never {
  throw new Error('smtp is down', { cause: new RangeError('no route') });
}

async function deadLetters(): Promise<DeadLetter[]> {
  const letters = [];
  for await (const letter of bus.deadLetters('jobs.workers').list()) letters.push(letter);
  return letters;
}

async function runJob(): Promise<void> {
  await bus.start();
  await bus.enqueue(Jobs, 1);
  await harness.pass(100);
}

it('logs each failed attempt, and the stack once with the dead letter', async () => {
  let messageId = '';
  bus.work(Jobs, (_, { id }) => {
    messageId = id;
    fail();
  });
  await runJob();

  const fields = { messageId, group: 'jobs.workers' };
  expect(logger.lines).toMatchObject([
    { level: 'warn', message: 'work jobs: attempt 1 failed: Error: smtp is down', fields },
    { level: 'warn', message: 'work jobs: attempt 2 failed: Error: smtp is down', fields },
    { level: 'error', message: 'work jobs: message dead-lettered after attempt 3 failed: Error: smtp is down', fields },
  ]);
  const [letter] = await deadLetters();
  expect(letter?.error.stack).toMatch(/^Error: smtp is down\n\s+at fail [^]*\nCaused by: RangeError: no route\n\s+at /);
  expect(logger.lines.map((line) => line.fields['stack'])).toEqual([undefined, undefined, letter?.error.stack]);
});

it('bounds the stack, keeps its frames, and keeps a message on one line', async () => {
  const huge = (cause?: Error): Error => new Error(`a\nERROR forged\u001b[0m${'x'.repeat(100_000)}`, { cause });
  const handler = (): never => {
    throw huge(huge(huge(huge(huge(huge())))));
  };
  bus.work(Jobs, handler, once);
  await runJob();

  const [letter] = await deadLetters();
  expect(letter?.error.stack).toHaveLength(4_000);
  expect(letter?.error.stack?.split('\n')[1]).toMatch(/^\s+at huge /);
  expect(logger.messages('error')).toEqual([expect.stringMatching(/Error: a ERROR forged\uFFFD\[0mx{400,500}…$/)]);
});

it('dead-letters a thrown value that has neither a stack nor a string form', async () => {
  bus.work(Jobs, () => Promise.reject(Object.create(null)), once);
  await runJob();
  expect((await deadLetters()).map(({ error }) => error)).toEqual([
    { code: 'HANDLER_FAILED', name: 'object', text: '[object]' },
  ]);
});

it('reads a dead letter that was stored without a stack', async () => {
  await bus.start();
  expect(await deadLetters()).toEqual([]);
  const engine = new MemoryEngine({ store: harness.store, clock: harness.clock });
  await engine.start();
  const headers = new Map([['tl-error-text', utf8('old')]]);
  await engine.publish([{ channel: 'jobs.workers.dead', value: utf8('1'), headers }]);
  await engine.close();
  expect((await deadLetters()).map(({ error }) => error)).toStrictEqual([{ code: '', name: '', text: 'old' }]);
});

it('does not pass the stack on to a redriven message', async () => {
  const stacks: (string | undefined)[] = [];
  bus.work(Jobs, (_, message) => void (stacks.push(message.header('tl-error-stack')) === 1 && fail()), once);
  await runJob();
  await bus.deadLetters('jobs.workers').redrive();
  await harness.pass(100);
  expect(stacks).toEqual([undefined, undefined]);
});

it('does not log RetryLater as a failure', async () => {
  bus.work(Jobs, (_, { attempt }) => {
    if (attempt === 1) throw new RetryLater(5);
  });
  await runJob();
  expect(logger.lines.map(({ level }) => level)).toEqual(['debug']);
});

it('logs every message of a failed batch, and its stack once', async () => {
  bus.work(Jobs, fail, { ...once, order: 'none', batch: { size: 3 } });
  await bus.start();
  await Promise.all([1, 2, 3].map((job) => bus.enqueue(Jobs, job)));
  await harness.pass(100);
  expect(new Set(logger.lines.map(({ fields }) => fields['messageId'])).size).toBe(3);
  expect(logger.lines.filter(({ fields }) => 'stack' in fields)).toHaveLength(1);
});

it('logs failures of subscribers and schedules', async () => {
  const Placed = topic('placed', json<number>());
  bus.subscribe(Placed, fail, once);
  bus.schedule('sweep', every(60_000), fail, once);
  await bus.start();
  await bus.publish(Placed, 1);
  await harness.pass(61_000);
  expect(logger.messages('error')).toEqual([
    'subscribe placed: message dead-lettered after attempt 1 failed: Error: smtp is down',
    'work shop.sweep.schedule: message dead-lettered after attempt 1 failed: Error: smtp is down',
  ]);
});

it('logs failures of responders with a stack, and deliberate errors without one', async () => {
  const number = json<number>();
  const One = call('one', { request: number, reply: number });
  const Many = call.stream('many', { request: number, item: number });
  const Sum = call.upload('sum', { request: number, part: number, reply: number });
  bus.respond(One, (request) => (request === 0 ? Promise.reject(new CallFailed('NO_FUNDS', 'no funds')) : fail()));
  bus.respondStream(Many, fail);
  bus.respondUpload(Sum, fail);
  await bus.start();
  await expect(bus.request(One, 0)).rejects.toThrow('no funds');
  await expect(bus.request(One, 1)).rejects.toThrow('smtp is down');
  await expect(bus.requestStream(Many, 1).next()).rejects.toThrow('smtp is down');
  await expect(bus.upload(Sum, 1, [1])).rejects.toThrow('smtp is down');
  expect(logger.lines.map(({ level, message, fields }) => [level, message, 'stack' in fields])).toEqual([
    ['warn', 'respond one: responded with an error: CallFailed: no funds', false],
    ['error', 'respond one: responded with an error: Error: smtp is down', true],
    ['error', 'respondStream many: responded with an error: Error: smtp is down', true],
    ['error', 'respondUpload sum: responded with an error: Error: smtp is down', true],
  ]);
});

it('does not log a stream that its caller leaves early', async () => {
  const Many = call.stream('many', { request: json<number>(), item: json<number>() });
  bus.respondStream(Many, function* () {
    for (;;) yield 1;
  });
  await bus.start();
  for await (const _ of bus.requestStream(Many, 1)) break;
  await harness.pass(100);
  expect(bus.health().openStreams).toBe(0);
  expect(logger.lines).toEqual([]);
});

it.each(['a second', 'the shutdown'])('names a backlog of possible repeats in few warnings, by %s', async (end) => {
  const Orders = topic('orders', json<number>());
  const inner = new MemoryEngine({ store: harness.store, clock: harness.clock });
  const engine = wrapEngine(inner, {
    subscribe: (options, deliver) =>
      inner.subscribe(options, (each) => deliver({ ...each, repeatReason: 'lease-expired' })),
  });
  const successor = harness.bus('billing', { engine, logger });
  const ids: string[] = [];
  const handler = successor.subscribe(Orders, (_, { id }) => void ids.push(id));
  await successor.start();
  await Promise.all(Array.from({ length: 280 }, (_, at) => successor.publish(Orders, at)));
  await harness.store.calm();
  await (end === 'a second' ? harness.pass(1_000) : successor.close());
  const log = JSON.stringify(logger.lines);
  expect({
    counted: handler.health().repeated,
    named: ids.filter((id) => log.includes(id)).length,
    warnings: logger.messages('warn').length,
  }).toEqual({ counted: 280, named: 280, warnings: 53 });
});
