import { AsyncLocalStorage } from 'node:async_hooks';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger, until } from '@trunkline/test-support';
import { Bus } from '../../../bus.js';
import { text } from '../../../core/contracts/codec.js';
import { call, queue, topic } from '../../../core/contracts/contract.js';
import { Reject, RetryLater } from '../../../core/errors/error.js';
import { errorMessage } from '../../../core/errors/thrown-value.js';
import type { BusObserver } from '../../../core/monitoring/observer.js';
import { fixed } from '../../../core/options/retry.js';

const codec = text();
const strict = {
  ...codec,
  decode: (...args: Parameters<typeof codec.decode>) => {
    if (codec.decode(...args) === 'invalid') throw new Error('unreadable');
    return codec.decode(...args);
  },
};
const retry = { attempts: 1 };
const Event = topic('event', strict);
const Job = queue('job', strict, { retry });
const Call = call('call', { request: strict, reply: codec });
const Stream = call.stream('stream', { request: strict, item: codec });
const Upload = call.upload('upload', { request: strict, part: codec, reply: codec });

const user = new AsyncLocalStorage<string>();
const as = (name: string): { headers: Record<string, string> } => ({ headers: { user: name } });
let bus: Bus;
let logger: RecordingLogger;
let reports: string[];
let release: () => void;
let released: Promise<void>;

function createBus(overrides: Partial<BusObserver> = {}): void {
  const observer: Partial<BusObserver> = {
    runInContext: (_by, message, run) => user.run(message?.header('user') ?? 'nobody', run),
    messageFailed: (_by, _message, reason) => reports.push(`${user.getStore()}: ${errorMessage(reason)}`),
    ...overrides,
  };
  bus = new Bus({
    service: 'shop',
    engine: new MemoryEngine(),
    clock: nodeClock,
    random: nodeRandom,
    logger,
    observer,
  });
}

beforeEach(() => {
  logger = new RecordingLogger();
  reports = [];
  released = new Promise((resolve) => (release = resolve));
});
afterEach(async () => {
  release();
  await bus.close();
});

describe('messageFailed', () => {
  const options = { timeoutMs: 50 };
  async function handle(mode: string): Promise<void> {
    if (mode === 'throw') throw new Error('broken');
    if (mode === 'reject') throw new Reject('declined');
    if (mode === 'hang') await released;
  }
  const reply = (mode: string): Promise<string> => handle(mode).then(() => 'done');
  async function* items(mode: string): AsyncGenerator<string> {
    yield await reply(mode);
  }
  const enqueue = (mode: string): Promise<unknown> => bus.enqueue(Job, mode, as(mode));

  it.each<[string, () => unknown, (mode: string) => Promise<unknown>]>([
    [
      'an event',
      () => bus.subscribe(Event, handle, { ...options, retry, order: 'none' }),
      (mode) => bus.publish(Event, mode, as(mode)),
    ],
    ['a job', () => bus.work(Job, handle, options), enqueue],
    [
      'a batch',
      () => bus.work(Job, (modes: readonly string[]) => handle(modes[0]!), { ...options, batch: { size: 1 } }),
      enqueue,
    ],
    ['a call', () => bus.respond(Call, reply, options), (mode) => bus.request(Call, mode, as(mode))],
    [
      'a stream',
      () => bus.respondStream(Stream, items, options),
      async (mode) => {
        for await (const item of bus.requestStream(Stream, mode, as(mode))) void item;
      },
    ],
    ['an upload', () => bus.respondUpload(Upload, reply, options), (mode) => bus.upload(Upload, mode, [], as(mode))],
  ])(
    'receives each failure of %s once, in its context, and a timeout before the handler returns',
    async (_name, register, send) => {
      createBus();
      register();
      await bus.start();
      const sent = Promise.allSettled(['throw', 'reject', 'invalid', 'hang'].map(send));
      await until('four failures are reported', () => reports.length >= 4);
      release();
      await sent;
      await bus.close();
      expect(reports.toSorted()).toEqual([
        expect.stringMatching(/^hang: .*exceeded timeoutMs/),
        expect.stringMatching(/^invalid: .*unreadable/),
        'reject: declined',
        'throw: broken',
      ]);
    },
  );

  it('receives the cause of a RetryLater, and nothing for one without a cause', async () => {
    createBus();
    const worker = bus.work(Job, (_job, { attempt }) => {
      if (attempt < 3) throw new RetryLater(1, 'later', attempt === 1 ? {} : { cause: new Error('busy') });
    });
    await bus.start();
    await enqueue('ada');
    await until('the job is done', () => worker.health().handled === 1);
    expect(reports).toEqual(['ada: busy']);
  });

  it('receives the failures of a failure hook', async () => {
    createBus();
    bus.work(Job, handle);
    bus.onJobFailed(Job, (_job, { attempt }) => {
      throw attempt === 1 ? new Error('hook failed') : new Reject('hook gave up');
    });
    await bus.start();
    await enqueue('throw');
    await until('three failures are reported', () => reports.length >= 3);
    expect(reports).toEqual(['throw: broken', 'throw: hook failed', 'throw: hook gave up']);
  });
});

describe('runInContext', () => {
  it('gives a batch a context that belongs neither to a message nor to the code that registered it', async () => {
    createBus();
    const request = new AsyncLocalStorage<string>();
    const seen: unknown[] = [];
    const handler = (): void => void seen.push({ user: user.getStore(), request: request.getStore() });
    request.run('first', () => bus.work(Job, handler, { batch: { size: 1 } }));
    await bus.start();
    await bus.enqueue(Job, 'one', as('ada'));
    await until('the batch has run', () => seen.length === 1);
    expect(seen).toEqual([{ user: 'nobody', request: undefined }]);
  });

  it.each<[string, (run: () => void) => unknown, number]>([
    ['throws', () => JSON.parse('{'), 1],
    ['never calls run', () => {}, 1],
    ['calls run late', (run) => Promise.resolve().then(run), 1],
    ['calls run twice', (run) => [run(), run()], 0],
  ])('loses, repeats and reorders nothing if it %s', async (_name, misuse, errors) => {
    createBus({ runInContext: (_by, _message, run) => misuse(run) });
    const Retried = queue('retried', codec, { retry: { attempts: 2, backoff: fixed(1) } });
    const runs: string[] = [];
    const worker = bus.work(Retried, (job) => {
      if (runs.push(job) === 1) throw new Error('once');
    });
    await bus.start();
    for (const job of ['a', 'b']) await bus.enqueue(Retried, job, { key: 'same' });
    await until('both jobs are done', () => worker.health().handled >= 2);
    expect(runs).toEqual(['a', 'a', 'b']);
    expect(logger.messages('error')).toEqual(
      Array(errors).fill(expect.stringContaining('observer.runInContext failed')),
    );
  });
});
