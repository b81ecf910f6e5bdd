import { afterEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { Bus } from '../../../bus.js';
import { text } from '../../../core/contracts/codec.js';
import { call, queue, topic } from '../../../core/contracts/contract.js';
import type { Message } from '../../../core/messages/message.js';
import { fixed } from '../../../core/options/retry.js';

const retry = { attempts: 2, backoff: fixed(10) };
const Job = queue('job', text(), { retry, timeoutMs: 100 });

let bus: Bus;
afterEach(() => bus.close());

function setUp() {
  const clock = new VirtualClock();
  bus = new Bus({ service: 'shop', engine: new MemoryEngine({ clock }), clock, random: nodeRandom });
  return { clock, sleep: (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve)) };
}

const aborted = ({ signal }: Message) =>
  new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));

describe('timeoutMs', () => {
  it('aborts the signal and uses up an attempt, even if the handler then returns', async () => {
    const { clock } = setUp();
    const reasons: unknown[] = [];
    const worker = bus.work(Job, (_job, message) =>
      aborted(message).then(() => void reasons.push(message.signal.reason)),
    );
    await bus.start();
    await bus.enqueue(Job, 'a');
    await clock.pass(5_000);
    expect(reasons).toMatchObject([{ code: 'TIMED_OUT' }, { code: 'TIMED_OUT' }]);
    expect(worker.health()).toMatchObject({ state: 'running', handled: 0, retried: 1, deadLettered: 1 });
  });

  it('holds the retry and the next job of the key while a handler ignores its signal, and reports that', async () => {
    const { clock, sleep } = setUp();
    const started: string[] = [];
    const worker = bus.work(Job, async (job, { attempt }) => {
      started.push(`${job}${attempt}`);
      if (job === 'a' && attempt === 1) await sleep(3_600_000);
    });
    await bus.start();
    for (const job of ['a', 'b']) await bus.enqueue(Job, job, { key: 'one' });
    await bus.enqueue(Job, 'c', { key: 'two' });
    await clock.pass(1_800_000);
    expect(started.toSorted()).toEqual(['a1', 'c1']);
    expect(bus.health().status).toBe('down');
    expect(worker.health().reason).toMatch(/exceeded timeoutMs \(100\) and is still running/);
    await clock.pass(1_900_000);
    expect(started.slice(2)).toEqual(['a2', 'b1']);
    expect(bus.health().status).toBe('up');
  });

  it("prefers the handler's value to the queue's, and rejects invalid ones", async () => {
    const { clock, sleep } = setUp();
    expect(() => queue('bad', text(), { timeoutMs: 0 })).toThrow(/queue bad: timeoutMs must be from 1/);
    expect(() => bus.work(Job, () => {}, { timeoutMs: NaN })).toThrow(/work job: timeoutMs must be from 1/);
    const worker = bus.work(Job, () => sleep(500), { timeoutMs: 1_000 });
    await bus.start();
    await bus.enqueue(Job, 'a');
    await clock.pass(5_000);
    expect(worker.health()).toMatchObject({ handled: 1, retried: 0 });
  });

  it('counts from the start of a batch, and fails all of its messages', async () => {
    const { clock, sleep } = setUp();
    const Event = topic('event', text());
    const batch = { size: 10, waitMs: 1_000 };
    const subscriber = bus.subscribe(
      Event,
      (_events: string[], messages: Message[]) => (messages[0]!.attempt === 1 ? aborted(messages[1]!) : sleep(90)),
      { batch, order: 'none', retry, timeoutMs: 100 },
    );
    await bus.start();
    await Promise.all([bus.publish(Event, 'a'), bus.publish(Event, 'b')]);
    await clock.pass(5_000);
    expect(subscriber.health()).toMatchObject({ handled: 2, retried: 2, deadLettered: 0 });
  });

  it('fails a request immediately, and keeps its slot until the responder returns', async () => {
    const { clock, sleep } = setUp();
    const Price = call('price', { request: text(), reply: text() });
    const responder = bus.respond(Price, () => sleep(10_000).then(() => 'late'), { timeoutMs: 100 });
    await bus.start();
    let error: unknown;
    bus.request(Price, 'a').catch((reason: unknown) => (error = reason));
    await clock.pass(2_000);
    expect(error).toMatchObject({ remoteCode: 'TIMED_OUT' });
    expect(responder.health()).toMatchObject({ state: 'failed', inFlight: 1 });
    await clock.pass(10_000);
    expect(responder.health()).toMatchObject({ state: 'running', inFlight: 0 });
  });

  it('ends a stream that lasts too long', async () => {
    const { clock, sleep } = setUp();
    const Ticks = call.stream('ticks', { request: text(), item: text() });
    const ticks = async function* () {
      for (let tick = 0; tick < 10; tick++) yield await sleep(40).then(() => 'tick');
    };
    bus.respondStream(Ticks, ticks, { timeoutMs: 100 });
    await bus.start();
    const items: string[] = [];
    const reading = (async () => {
      for await (const item of bus.requestStream(Ticks, 'a')) items.push(item);
    })().catch((reason: unknown) => reason);
    await clock.pass(2_000);
    expect(await reading).toMatchObject({ remoteCode: 'TIMED_OUT' });
    expect(items).toHaveLength(2);
  });
});
