import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { sleep } from '@trunkline/kernel';
import { BusWorld, RecordingLogger } from '@trunkline/test-support';
import type { Bus } from '../../bus.js';
import { text } from '../../core/contracts/codec.js';
import { call, queue, topic } from '../../core/contracts/contract.js';
import { CallFailed } from '../../core/errors/error.js';
import type { SendInterceptor } from '../../core/interceptor.js';
import type { Message } from '../../core/messages/message.js';
import { busInternals } from '../bus-internals.js';

const [Print, Signed] = [queue('print', text(), { retry: { attempts: 1 } }), topic('signed', text())];
const Quote = call('quote', { request: text(), reply: text(), timeoutMs: 60_000, redeliver: true });
const Ticks = call.stream('ticks', { request: text(), item: text() });
const Import = call.upload('import', { request: text(), part: text(), reply: text(), timeoutMs: 60_000 });

type Run = (value: string, message: Message) => Promise<string>;
const PATTERNS = {
  job: { handle: (bus: Bus, run: Run) => bus.work(Print, run), send: (bus: Bus) => bus.enqueue(Print, 'a') },
  event: { handle: (bus: Bus, run: Run) => bus.subscribe(Signed, run), send: (bus: Bus) => bus.publish(Signed, 'a') },
  call: { handle: (bus: Bus, run: Run) => bus.respond(Quote, run), send: (bus: Bus) => bus.request(Quote, 'a') },
  upload: {
    handle: (bus: Bus, run: Run) => bus.respondUpload(Import, run),
    send: (bus: Bus) => bus.upload(Import, 'a', Array.from({ length: 1_000 }, String)),
  },
};

let world: BusWorld;
beforeEach(() => void (world = new BusWorld()));
afterEach(() => Promise.all([world.close(), world.pass(20_000)]));

const lasting = (ms: number) => () => sleep(world.clock, ms).then(() => 'old');
const failingAfter = (ms: number, error: Error) => () => lasting(ms)().then(() => Promise.reject(error));

/** Shuts an instance down as Nest does, during its first run and with hooks that take 3 s. */
async function deploy(pattern: keyof typeof PATTERNS, run: Run, drainMs?: number) {
  const { handle, send } = PATTERNS[pattern];
  const logger = new RecordingLogger();
  const [old, next] = [world.bus('shop', { logger }), world.bus('shop')];
  const seen = { repeats: 0, hooksAtSecond: NaN, result: undefined as unknown };
  handle(old, run);
  await Promise.all([old.start(), next.start()]);
  const record = (result: unknown) => (seen.result = result);
  send(next).then(record, record);
  await world.pass(100);
  const startMs = world.clock.nowMs();
  const shutDown = async () => {
    await busInternals(old).handlerControl.stop(drainMs);
    seen.hooksAtSecond = Math.round((world.clock.nowMs() - startMs) / 1_000);
    busInternals(old).handlerControl.warnOfRunningHandlers();
    await sleep(world.clock, 3_000);
    await busInternals(old).handlerControl.finishShutdown(drainMs);
  };
  const repeat = async () => (seen.repeats++, 'next');
  // A subscriber that joined earlier would also test the move of a partition.
  world.clock.after(pattern === 'event' ? 30_000 : 0, () => handle(next, repeat));
  await Promise.all([shutDown(), world.pass(40_000)]);
  return { ...seen, warnings: logger.lines.filter(({ level }) => level === 'warn').map(({ message }) => message) };
}

describe.each(['job', 'event', 'call'] as const)('a shutdown during a %s', (pattern) => {
  it('waits for it', async () => {
    expect(await deploy(pattern, lasting(18_000))).toMatchObject({ hooksAtSecond: 18, repeats: 0, warnings: [] });
  });

  it('starts the hooks after 25 s with a warning, and lets it finish during them', async () => {
    const warnings = [expect.stringMatching(/(print|signed|quote): still running.*drainMs/)];
    expect(await deploy(pattern, lasting(27_000))).toMatchObject({ hooksAtSecond: 25, repeats: 0, warnings });
  });

  it('repeats it if it fails during the hooks', async () => {
    expect(await deploy(pattern, failingAfter(27_000, new Error('the pool is closed')))).toMatchObject({ repeats: 1 });
  });

  it('gives it up when the bus closes, after an explicit drainMs', async () => {
    expect(await deploy(pattern, lasting(600_000), 10_000)).toMatchObject({ hooksAtSecond: 10, repeats: 1 });
  });

  it('aborts its signal after 10 s unless it has a caller, and repeats it if it returns then', async () => {
    const run: Run = (_value, { signal }) => sleep(world.clock, 60_000, signal).then(() => 'half');
    expect(await deploy(pattern, run)).toMatchObject({ hooksAtSecond: pattern === 'call' ? 25 : 10, repeats: 1 });
  });
});

describe('a shutdown', () => {
  it('counts an error before the hooks as an attempt', async () => {
    expect(await deploy('job', failingAfter(15_000, new Error('no paper')))).toMatchObject({ repeats: 0 });
  });

  it.each([
    ['a reply', lasting(27_000), 'old'],
    ['a deliberate error', failingAfter(27_000, new CallFailed('CLOSED', 'on Sundays')), { retriable: false }],
  ])('sends %s during the hooks', async (_name, run, result) => {
    expect(await deploy('call', run)).toMatchObject({ repeats: 0, result });
  });

  it('ends a stream after 25 s with a retriable error', async () => {
    const [old, caller] = [world.bus(), world.bus('front')];
    old.respondStream(Ticks, async function* () {
      for (;;) yield await lasting(1_000)();
    });
    await Promise.all([old.start(), caller.start()]);
    const items: string[] = [];
    const read = async () => {
      for await (const item of caller.requestStream(Ticks, 'a')) items.push(item);
    };
    const failure = read().catch((reason: unknown) => reason);
    await world.pass(500);
    await Promise.all([old.drain(), world.pass(30_000)]);
    expect({ items: items.length, error: await failure }).toMatchObject({ items: 25, error: { retriable: true } });
  });
});

describe('a shutdown during an upload', () => {
  const read = async (message: Message) => {
    const parts: unknown[] = [];
    for await (const part of Reflect.get(message, 'parts')) parts.push(part);
    return parts.join('');
  };
  const afterReading =
    (run: Run): Run =>
    (value, message) =>
      read(message).then(() => run(value, message));

  it.each([18_000, 27_000])('sends the reply of a handler that has read every part and takes %i ms', async (ms) => {
    expect(await deploy('upload', afterReading(lasting(ms)))).toMatchObject({ repeats: 0, result: 'old' });
  });

  it.each<[string, Run]>([
    ['outlasts the bus', afterReading(lasting(600_000))],
    ['fails during the hooks', afterReading(failingAfter(27_000, new Error('the pool is closed')))],
    [
      'returns at the abort',
      afterReading((_value, { signal }) => sleep(world.clock, 60_000, signal).then(() => 'half')),
    ],
    [
      'ignores the loss of its parts',
      (_value, message) => lasting(26_000)().then(() => read(message).catch(() => 'half')),
    ],
  ])('ends with a retriable error if the handler %s', async (_name, run) => {
    const { result } = await deploy('upload', run);
    expect(result).toMatchObject({ remoteCode: 'CLOSED', retriable: true });
  });
});

it.each([
  [900, []],
  [5_000, ['Shutdown is waiting for work print (1 running), respond quote (1 running)']],
])('a shutdown that waits %i ms for handlers logs %j', async (runMs, expected) => {
  const logger = new RecordingLogger();
  const bus = world.bus('shop', { logger });
  for (const { handle } of [PATTERNS.job, PATTERNS.event, PATTERNS.call]) handle(bus, lasting(runMs));
  await bus.start();
  const sent = Promise.all([PATTERNS.job.send(bus), PATTERNS.call.send(bus)]);
  await world.pass(50);
  await Promise.all([bus.drain(), sent, world.pass(10_000)]);
  expect(logger.lines).toMatchObject(expected.map((message) => ({ level: 'info', message })));
});

const Export = queue('export', text(), { tracked: true });

it.each([
  ['an event', (bus: Bus) => bus.publish(Signed, 'a')],
  ['a job', (bus: Bus) => bus.enqueue(Print, 'a')],
  ['a tracked job', (bus: Bus) => bus.enqueue(Export, 'a')],
])('a shutdown waits for %s that is still in a send interceptor', async (_name, send) => {
  const slow: SendInterceptor = (next) => async (exchange) => (await sleep(world.clock, 3_000), await next(exchange));
  const [sender, receiver] = [world.bus('shop', { sendInterceptors: [slow] }), world.bus('office')];
  const received: string[] = [];
  const record = (value: string) => void received.push(value);
  receiver.subscribe(Signed, record);
  for (const jobs of [Print, Export]) receiver.work(jobs, record);
  await Promise.all([sender.start(), receiver.start()]);
  const sending = send(sender).then(() => 'sent', String);
  await world.pass(50);
  await Promise.all([sender.drain(), world.pass(10_000)]);
  expect({ outcome: await sending, received }).toEqual({ outcome: 'sent', received: ['a'] });
});
