import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { busInternals } from '../../internal.js';
import { Bus, type JobEvent, fixed, json, queue } from '../../index.js';

const TRACKED = { tracked: true, result: json<string>(), retry: { attempts: 3, backoff: fixed(100) } } as const;
const Before = queue('reports', json<string>(), TRACKED);
const Chart = Before.jobKind('chart', json<string>());
const WithOutput = queue('reports', json<string>(), { ...TRACKED, output: json<string>() });
const COMMAND = 'trunkline queues migrate reports --to job-store';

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

async function migrate() {
  const migrating = busInternals(await start()).migrateToJobStore('reports');
  await clock.pass(3_000);
  await migrating;
}

async function watch(bus: Bus, id: string, after?: string) {
  const events: JobEvent<string>[] = [];
  for await (const event of bus.job(WithOutput, id).watch({ after })) events.push(event);
  return events;
}

const outputOf = (events: readonly JobEvent<string>[]) =>
  events.flatMap((event) => (event.type === 'output' ? [`${event.attempt}: ${event.value}`] : []));

it('keeps the output and checkpoints of the jobs that run before the migration', async () => {
  const api = await start();
  const live = watch(api, 'old');
  const work = (options: { requireOutput?: boolean }) => (bus: Bus) =>
    bus.work(
      WithOutput,
      async (text, { attempt, checkpoint = 0, emit, saveCheckpoint }) => {
        for (let row = checkpoint as number; row < 3; row++) {
          if (row === 2 && attempt === 1) throw new Error('interrupted');
          void emit(`${text} ${row}`);
          void saveCheckpoint(row + 1);
        }
        return text;
      },
      options,
    );
  const first = await start(work({ requireOutput: false }));
  await clock.pass(500);
  const events = await live;
  expect({ isStored: isStored(), output: outputOf(events), last: events.at(-1) }).toMatchObject({
    isStored: false,
    output: ['1: old 0', '1: old 1', '2: old 2'],
    last: { type: 'state', value: 'completed', attempt: 2 },
  });
  await first.close();
  await (await start(work({}))).close(); // The queue has output now, so this worker starts too.

  await api.enqueue(WithOutput, 'late', { id: 'late', delayMs: 60_000 });
  const acrossMove = watch(api, 'late');
  await migrate();
  await start(work({}));
  await clock.pass(70_000);
  expect(isStored()).toBe(true);
  expect(outputOf(await acrossMove)).toEqual(['1: late 0', '1: late 1', '2: late 2']);
  expect(outputOf(await watch(api, 'late'))).toEqual(outputOf(await acrossMove));
  const { cursor } = events.find(({ type }) => type === 'output')!;
  for (const bus of [api, await start()]) {
    expect(outputOf(await watch(bus, 'old'))).toEqual(outputOf(events));
    expect(outputOf(await watch(bus, 'old', cursor))).toEqual(['1: old 1', '2: old 2']);
  }
});

const NEEDS: [string, (bus: Bus) => void][] = [
  ['a handler for a kind', (bus) => bus.work(Chart, () => {})],
  ['output', (bus) => bus.work(WithOutput, (text) => text)],
  ['maxWaiting', (bus) => bus.work(queue('reports', json<string>(), { ...TRACKED, maxWaiting: 1 }), (text) => text)],
  [
    'a retention of 0',
    (bus) => bus.work(queue('reports', json<string>(), { ...TRACKED, keepFinishedMs: 0 }), (text) => text),
  ],
];

it.each(NEEDS)('fails the start of a worker with %s until the named command has run', async (feature, register) => {
  await expect(start(register)).rejects.toThrow(new RegExp(`${feature} needs the job store.*${COMMAND}$`));
  const worker = await start((bus) => bus.work(Before, (text) => text));
  await clock.pass(100);
  expect(await worker.job(Before, 'old').status()).toMatchObject({ state: 'completed', attempt: 1 });
  await worker.close();
  await migrate();
  expect((await start(register)).health().status).toBe('up');
});

it('does not name the command where it would not help', async () => {
  await expect(start((bus) => bus.work(WithOutput, (text) => text), false)).rejects.toThrow(/jobStore: false$/);
  const owner = start((bus) => bus.work(WithOutput, (text) => text, { order: 'partition' }));
  await expect(owner).rejects.toThrow(/its workers own partitions$/);
});
