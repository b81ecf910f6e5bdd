import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { JOB_HEADER } from '@trunkline/job-store';
import { utf8 } from '@trunkline/kernel';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { Bus, type JobEvent, Reject, fixed, json, queue } from '../../index.js';

const TRACKED = { tracked: true, result: json<string>(), retry: { attempts: 3, backoff: fixed(100) } } as const;
const Before = queue('reports', json<string>(), TRACKED);
const Chart = Before.jobKind('chart', json<string>());
const WithOutput = queue('reports', json<string>(), { ...TRACKED, output: json<string>() });
/** Longer than a move takes, including a second attempt. */
const UNTIL_MOVED_MS = 70_000;

let clock: VirtualClock;
let store: MemoryStore;
let buses: Bus[];

async function start(register: (bus: Bus) => void = () => {}, jobStore = true) {
  const engine = new MemoryEngine({ store, clock, jobStore });
  const bus = new Bus({ service: 'shop', engine, clock, random: nodeRandom, announcements: false });
  buses.push(bus);
  register(bus);
  await bus.start();
  return bus;
}

beforeEach(async () => {
  clock = new VirtualClock();
  store = new MemoryStore();
  buses = [];
  const earlier = await start(undefined, false);
  await earlier.enqueue(Before, 'old', { id: 'old' });
  await earlier.close();
});
afterEach(() => Promise.all(buses.map((bus) => bus.close())));

const isStored = () => store.queueOf('reports') !== undefined;
const workerOf = (bus: Bus) => bus.health().lanes[0]!;

async function watch(bus: Bus, id: string, after?: string) {
  const events: JobEvent<string>[] = [];
  for await (const event of bus.job(WithOutput, id).watch({ after })) events.push(event);
  return events;
}

const outputOf = (events: readonly JobEvent<string>[]) =>
  events.flatMap((event) => (event.type === 'output' ? [`${event.attempt}: ${event.value}`] : []));

it('keeps the output and checkpoints of the jobs that run before the move', async () => {
  const api = await start();
  const live = watch(api, 'old');
  const worker = await start((bus) =>
    bus.work(WithOutput, async (text, { attempt, checkpoint = 0, emit, saveCheckpoint }) => {
      for (let row = checkpoint as number; row < 3; row++) {
        if (row === 2 && attempt === 1) throw new Error('interrupted');
        void emit(`${text} ${row}`);
        void saveCheckpoint(row + 1);
      }
      return text;
    }),
  );
  await clock.pass(500);
  const events = await live;
  expect({ isStored: isStored(), output: outputOf(events), last: events.at(-1) }).toMatchObject({
    isStored: false,
    output: ['1: old 0', '1: old 1', '2: old 2'],
    last: { type: 'state', value: 'completed', attempt: 2 },
  });
  expect(workerOf(worker).notice).toContain('waiting for the move to the job store: output');

  await api.enqueue(WithOutput, 'late', { id: 'late', delayMs: 2 * UNTIL_MOVED_MS });
  const acrossMove = watch(api, 'late');
  await clock.pass(3 * UNTIL_MOVED_MS);
  expect({ isStored: isStored(), notice: workerOf(worker).notice }).toEqual({ isStored: true, notice: undefined });
  expect(outputOf(await acrossMove)).toEqual(['1: late 0', '1: late 1', '2: late 2']);
  expect(outputOf(await watch(api, 'late'))).toEqual(outputOf(await acrossMove));
  const { cursor } = events.find(({ type }) => type === 'output')!;
  for (const bus of [api, await start()]) {
    expect(outputOf(await watch(bus, 'old'))).toEqual(outputOf(events));
    expect(outputOf(await watch(bus, 'old', cursor))).toEqual(['1: old 1', '2: old 2']);
  }
});

it('runs the jobs of a kind after the move, without a restart', async () => {
  const handled: string[] = [];
  const worker = await start((bus) => {
    bus.work(Chart, (text) => void handled.push(`chart ${text}`));
    bus.work(Before, (text) => String(handled.push(text)));
  });
  await expect(worker.enqueue(Chart, 'early')).rejects.toThrow('a job with a kind needs the job store');
  expect(workerOf(worker).notice).toContain('waiting for the move to the job store: a handler for a kind');
  await clock.pass(UNTIL_MOVED_MS);
  await worker.enqueue(Chart, 'new');
  await clock.pass(100);
  expect(handled).toEqual(['old', 'chart new']);
});

it('runs the jobs with a kind in a mirrored queue, accepts more, and moves it', async () => {
  const Copy = queue('copy', json<string>(), { tracked: true });
  const Count = Copy.jobKind('count', json<string>(), { result: json<number>() });
  const mirror = new MemoryEngine({ store, clock, jobStore: false });
  const creator = new Bus({ service: 'mirror', engine: mirror, clock, random: nodeRandom, announcements: false });
  creator.work(Copy, () => {});
  await creator.start();
  const headers = new Map([
    [JOB_HEADER.kind, utf8('count')],
    [JOB_HEADER.id, utf8('copied')],
  ]);
  await mirror.publish([{ channel: 'copy', value: utf8('"abc"'), headers }]);
  await creator.close();

  const worker = await start((bus) => bus.work(Count, (text) => text.length));
  await clock.pass(UNTIL_MOVED_MS / 2);
  await worker.enqueue(Count, 'abcd', { id: 'sent' });
  await clock.pass(UNTIL_MOVED_MS);
  expect(store.queueOf('copy')).toBeDefined();
  expect(await Promise.all(['copied', 'sent'].map((id) => worker.job(Count, id).result()))).toEqual([3, 4]);
});

it('is down while it has only kinds and earlier jobs wait, and leaves those to another worker', async () => {
  const worker = await start((bus) => bus.work(Chart, () => {}));
  await clock.pass(UNTIL_MOVED_MS);
  expect(workerOf(worker)).toMatchObject({ state: 'failed', reason: expect.stringContaining('jobs without a kind') });
  worker.work(Before, (text) => text);
  await clock.pass(UNTIL_MOVED_MS);
  expect({ isStored: isStored(), status: worker.health().status }).toEqual({ isStored: true, status: 'up' });
  expect(await worker.job(Before, 'old').result()).toBe('old');
});

it('accepts jobs beyond maxWaiting until the move', async () => {
  const Bounded = queue('reports', json<string>(), { ...TRACKED, maxWaiting: 1 });
  const api = await start();
  await api.enqueue(Bounded, 'second', { id: 'second' });
  const worker = await start((bus) => bus.work(Bounded, (text) => text));
  expect(workerOf(worker).notice).toContain('maxWaiting');
  await clock.pass(UNTIL_MOVED_MS);
  await worker.close();
  expect(await api.jobs(Bounded).counts()).toMatchObject({ completed: 2 });
  await api.enqueue(Bounded, 'third');
  await expect(api.enqueue(Bounded, 'fourth')).rejects.toThrow('maxWaiting');
});

it('keeps failed jobs for their own retention, also before the move', async () => {
  const Kept = queue('reports', json<string>(), { ...TRACKED, keepFinishedMs: 0, keepFailedMs: 3_600_000 });
  const worker = await start((bus) =>
    bus.work(Kept, (text) => (text === 'old' ? Promise.reject(new Reject('no')) : text)),
  );
  await worker.enqueue(Kept, 'fine');
  await clock.pass(2 * UNTIL_MOVED_MS);
  expect(isStored()).toBe(true);
  expect(await worker.jobs(Kept).counts()).toMatchObject({ failed: 1, completed: 0 });
});

it('does not start a worker with such a feature if it has jobStore: false', async () => {
  await expect(start((bus) => bus.work(WithOutput, (text) => text), false)).rejects.toThrow(
    'output needs the job store',
  );
});
