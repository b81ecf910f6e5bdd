import { describe, expect, it } from '@jest/globals';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { Bus } from '../../bus.js';
import { json, text } from '../../core/contracts/codec.js';
import { call, queue, topic } from '../../core/contracts/contract.js';
import { fixed } from '../../core/options/retry.js';

const Job = queue('job', json<number>(), { partitions: 1, retry: { attempts: 2, backoff: fixed(1) } });
const Done = topic('done', json<number>(), { partitions: 1 });
const Ask = call('ask', { request: text(), reply: text(), redeliver: true });
const Rows = call.stream('rows', { request: text(), item: text() });

function setUp() {
  const store = new MemoryStore();
  const bus = (service = 'shop'): Bus =>
    new Bus({ service, engine: new MemoryEngine({ store }), clock: nodeClock, random: nodeRandom });
  return { bus };
}

/** Resolves when the signal is aborted, with its reason. */
function abortOf(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => signal.addEventListener('abort', () => resolve(signal.reason)));
}

describe('a drain', () => {
  it('lets running handlers finish, including their sends and requests', async () => {
    const { bus } = setUp();
    const other = bus('other');
    other.respond(Ask, (request) => request.toUpperCase());
    const seen: number[] = [];
    other.subscribe(Done, (number) => void seen.push(number));
    await other.start();
    const shop = bus();
    let finish = (): void => {};
    let hasStarted = false;
    shop.work(Job, async (number) => {
      hasStarted = true;
      await new Promise<void>((resolve) => (finish = resolve));
      const reply = await shop.request(Ask, 'x');
      await shop.publish(Done, number + reply.length);
    });
    await shop.start();
    await shop.enqueue(Job, 1);
    await until('the handler is running', () => hasStarted);
    const drained = shop.drain(5_000);
    finish();
    await drained;
    await until('its event is handled', () => seen.length === 1);
    await other.close();
  });

  it('aborts handlers at its deadline, and leaves their messages to another process with all attempts', async () => {
    const { bus } = setUp();
    const shop = bus();
    let reason: unknown;
    shop.work(Job, async (_, { signal }) => {
      reason = await abortOf(signal);
      throw new Error('aborted');
    });
    await shop.start();
    await shop.enqueue(Job, 7);
    await until('the handler is running', () => shop.health().lanes[0]?.inFlight === 1);
    await shop.drain(30);
    await until('the signal is aborted', () => reason !== undefined);
    expect(reason).toMatchObject({ code: 'CLOSED' });
    const next = bus();
    const attempts: number[] = [];
    next.work(Job, (_, { attempt }) => void attempts.push(attempt), { retry: { attempts: 1 } });
    await next.start();
    await until('another process has the job', () => attempts.length === 1);
    expect(attempts).toEqual([2]); // It counts starts, not failures.
    await next.close();
  });

  it('ends open streams at its deadline with an error that reaches their callers', async () => {
    const { bus } = setUp();
    const [front, back] = [bus('front'), bus('back')];
    back.respondStream(Rows, async function* (_, { signal }) {
      yield 'first';
      await abortOf(signal);
    });
    await Promise.all([front.start(), back.start()]);
    const items = front.requestStream(Rows, 'x');
    expect(await items.next()).toEqual({ done: false, value: 'first' });
    const next = items.next();
    next.catch(() => {});
    await back.drain(30);
    await expect(next).rejects.toMatchObject({ code: 'REMOTE', remote: { code: 'CLOSED' } });
    expect(back.health().openStreams).toBe(0);
    await front.close();
  });

  it('leaves an unfinished request to another responder', async () => {
    const { bus } = setUp();
    const [front, first, second] = [bus('front'), bus('back'), bus('back')];
    let isStuck = false;
    first.respond(Ask, async () => {
      isStuck = true;
      return await new Promise<string>(() => {});
    });
    await Promise.all([front.start(), first.start()]);
    const pending = front.request(Ask, 'x', { timeoutMs: 10_000 });
    await until('the handler is running', () => isStuck);
    second.respond(Ask, (request) => `${request} by the second`);
    const starting = second.start();
    await first.drain(20);
    await starting;
    expect(await pending).toBe('x by the second');
    await Promise.all([front.close(), second.close()]);
  });

  it('waits for its own requests until its deadline', async () => {
    const { bus } = setUp();
    const [front, back] = [bus('front'), bus('back')];
    back.respond(Ask, async (request) => {
      await new Promise((resolve) => setImmediate(resolve));
      return request;
    });
    const Never = call('never', { request: text(), reply: text() });
    back.respond(Never, () => new Promise<string>(() => {}));
    await Promise.all([front.start(), back.start()]);
    await front.request(Ask, 'warm');
    const pending = front.request(Ask, 'x');
    const unanswered = front.request(Never, 'x').catch((reason: unknown) => reason);
    await front.drain(100);
    expect(await pending).toBe('x');
    expect(await unanswered).toMatchObject({ code: 'CLOSED' });
    await back.close();
  });
});

describe('a handler', () => {
  it('receives the signal that an interceptor passes on', async () => {
    const { bus } = setUp();
    const shop = bus();
    const reasons: unknown[] = [];
    const worker = shop.work(
      Job,
      async (_, { signal }) => {
        reasons.push(await abortOf(signal));
        throw signal.reason;
      },
      { interceptors: [(next) => (exchange) => next({ ...exchange, signal: AbortSignal.timeout(20) })] },
    );
    await shop.start();
    await shop.enqueue(Job, 1);
    await until('both attempts timed out', () => worker.health().deadLettered === 1);
    expect(reasons).toMatchObject([{ name: 'TimeoutError' }, { name: 'TimeoutError' }]);
    await shop.close();
  });
});
