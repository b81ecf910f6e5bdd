import { describe, expect, it } from '@jest/globals';
import { type Message, json, queue } from '@trunkline/bus';
import { BusWorld, until } from '@trunkline/test-support';

const Jobs = queue('jobs', json<string>(), { partitions: 4, sharing: 'partitions' });
const JOB_MS = 240_000;

it('runs a long job once although its partition is revoked, while other partitions continue', async () => {
  const fixture = new BusWorld();
  const started: { readonly job: string; readonly by: string; readonly message: Message }[] = [];
  const worker = (by: string) => {
    const bus = fixture.bus();
    const work = async (job: string, message: Message): Promise<void> => {
      started.push({ job, by, message });
      if (job === 'long') await new Promise<void>((resolve) => fixture.clock.after(JOB_MS, resolve));
    };
    const handler = bus.work(Jobs, work);
    return { bus, handler };
  };
  const first = worker('first');
  await first.bus.start();
  const keys = Array.from({ length: 16 }, (_, at) => `key ${at}`);
  for (const key of keys) await first.bus.enqueue(Jobs, 'probe', { key });
  await until('the partition of each key is known', () => started.length === keys.length);
  const keyOf = (index: number) => started.find(({ message }) => message.partition === index)!.message.key!;
  await first.bus.enqueue(Jobs, 'long', { key: keyOf(1) });
  await until('the long job has started', () => started.at(-1)?.job === 'long');

  const second = worker('second');
  await second.bus.start();
  await until('the other partition has moved', () => second.handler.health().assigned.length === 1);
  await first.bus.enqueue(Jobs, 'short', { key: keyOf(3) });
  await until('it is done', () => second.handler.health().handled === 1);
  await fixture.pass(JOB_MS);
  await until('each worker has two partitions', () => second.handler.health().assigned.length === 2);
  await first.bus.enqueue(Jobs, 'last', { key: keyOf(1) });
  await until('it is done', () => second.handler.health().handled === 2);
  expect(started.slice(keys.length).map(({ job, by }) => `${by} ${job}`)).toEqual([
    'first long',
    'second short',
    'second last',
  ]);
  expect(started.some(({ message }) => message.signal.aborted)).toBe(false);
  await fixture.close();
});

it('a stuck job holds its partition only until its bus is closed', async () => {
  const fixture = new BusWorld();
  const One = queue('one', json<string>(), { partitions: 2, sharing: 'partitions' });
  const worker = (work: () => Promise<void>) => {
    const bus = fixture.bus();
    return { bus, handler: bus.work(One, work, { order: 'none' }) };
  };
  const [first, second] = [worker(() => new Promise(() => {})), worker(async () => {})];
  await first.bus.start();
  for (let at = 0; at < 4; at++) await first.bus.enqueue(One, 'one');
  await until('all are stuck', () => first.handler.health().inFlight === 4);
  await second.bus.start();
  await until('one partition is being revoked', () => first.handler.health().assigned.length === 2);
  const closing = first.bus.close();
  await fixture.pass(10_000);
  await closing;
  await until('the other has both', () => second.handler.health().assigned.length === 2, 2_000);
  await fixture.close();
});

describe('with leases', () => {
  const Leased = queue('jobs', json<string>(), { partitions: 1 });

  it('keeps a job of any length with its worker, while one that joins takes the next', async () => {
    const fixture = new BusWorld();
    const started: Message[] = [];
    const work = (_: string, message: Message): Promise<void> => {
      started.push(message);
      return new Promise((resolve) => fixture.clock.after(10 * JOB_MS, resolve));
    };
    const buses = [fixture.bus(), fixture.bus()];
    const workers = buses.map((bus) => bus.work(Leased, work, { concurrency: 1 }));
    await buses[0]!.start();
    for (const job of ['a', 'b']) await buses[0]!.enqueue(Leased, job);
    await fixture.pass(1_000);
    expect(workers[0]!.health().stalledMs).toBe(1_000);
    await buses[1]!.start();
    await fixture.pass(1_000);
    for (const worker of workers) expect(worker.health()).toMatchObject({ inFlight: 1, stalledMs: 0 });
    await fixture.pass(10 * JOB_MS);
    expect(started.map(({ signal }) => signal.aborted)).toEqual([false, false]);
    await fixture.close();
  });

  it('starts the job of another key behind a rate-limited backlog', async () => {
    const fixture = new BusWorld();
    const bus = fixture.bus();
    const seen: string[] = [];
    const rate = { count: 1, perMs: 1_000, by: ({ key }: Message) => key ?? '' };
    const worker = bus.work(Leased, (job) => void seen.push(job), { rate });
    await bus.start();
    await Promise.all(Array.from({ length: 3_000 }, () => bus.enqueue(Leased, 'hot', { key: 'hot' })));
    await bus.enqueue(Leased, 'cold', { key: 'cold' });
    await fixture.pass(1);
    expect(seen).toEqual(['hot', 'cold']);
    expect(await bus.metrics().handlers[0]?.lag()).toBe(2_999);
    expect(worker.health().sharing).toBe('leases');
    await fixture.close();
  });
});
