import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { Bus, BusOptions, Codec, SendInterceptor } from '@trunkline/bus';
import { MemoryEngine } from '@trunkline/engine-memory';
import { sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../../core/contracts/codec.js';
import { call, queue, topic } from '../../core/contracts/contract.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { ClaimCheck } from '../../core/messages/claims.js';
import { wrapEngine } from '../../core/wrap-engine.js';

let world: BusWorld;
beforeEach(() => void (world = new BusWorld()));
afterEach(() => Promise.all([world.close(), world.pass(60_000)]));

/** A bus that starts in the background, and whose server is unreachable until `connect`. */
async function unconnected(options: Partial<BusOptions> = {}) {
  const memory = new MemoryEngine({ store: world.store, clock: world.clock });
  let isUp = false;
  const engine = wrapEngine(memory, {
    capabilities: { ...memory.capabilities, retriableStart: true },
    start: () => (isUp ? memory.start() : Promise.reject(new TrunklineError('ENGINE_UNAVAILABLE', 'unreachable'))),
  });
  const bus = world.bus('shop', { engine, connectInBackground: true, ...options });
  await bus.start();
  return { bus, connect: () => void (isUp = true) };
}

function track(sending: Promise<unknown>) {
  const tracked = { result: 'pending' };
  sending.then(
    () => (tracked.result = 'done'),
    (error: TrunklineError) => (tracked.result = error.code ?? String(error)),
  );
  return tracked;
}

/** `JSON.stringify` has no limit on depth, but a recursive encoder has that of the stack. */
const depthOf = (value: unknown): number => (Array.isArray(value) ? 1 + depthOf(value[0]) : 0);
const plain = json<unknown>();
const codec: Codec<unknown> = { ...plain, encode: (value) => (depthOf(value), plain.encode(value)) };
const [Events, Jobs] = [topic('events', codec), queue('jobs', codec)];
const Tracked = queue('tracked', codec, { tracked: true });
const SENDS: Record<string, (bus: Bus, payload: unknown) => Promise<unknown>> = {
  event: (bus, payload) => bus.publish(Events, payload),
  job: (bus, payload) => bus.enqueue(Jobs, payload),
  'tracked job': (bus, payload) => bus.enqueue(Tracked, payload, { id: 'a' }),
  request: (bus, payload) => bus.request(call('ask', { request: codec, reply: codec }), payload),
  gather: (bus, payload) => bus.gather(call('poll', { request: codec, reply: codec, broadcast: true }), payload),
  stream: (bus, payload) => bus.requestStream(call.stream('list', { request: codec, item: codec }), payload).next(),
  upload: (bus, payload) => bus.upload(call.upload('put', { request: codec, part: codec, reply: codec }), payload, []),
  seal: (bus, payload) => bus.jobSet(Tracked, 'set').seal({ queue: Jobs, payload }),
};

function nested(depth: number): unknown {
  let value: unknown = 1;
  for (let level = 0; level < depth; level++) value = [value];
  return value;
}

describe.each(Object.keys(SENDS))('a first %s', (kind) => {
  it.each([
    ['large', () => 'x'.repeat(2_000_000), 'MESSAGE_TOO_LARGE'],
    ['deep', () => nested(50_000), 'ENCODE_FAILED'],
  ])('that is too %s fails without waiting for the connection', async (_, payload, code) => {
    const { bus } = await unconnected();
    const sending = track(SENDS[kind]!(bus, payload()));
    await world.pass(1);
    expect(sending.result).toBe(code);
  });
});

describe('the first send with a codec that prepares', () => {
  const preparing: Codec<unknown> = { ...codec, prepare: () => sleep(world.clock, 100) };

  it('fails for a deep payload as a later one does', async () => {
    const { bus, connect } = await unconnected();
    connect();
    const sending = track(bus.publish(topic('events', preparing), nested(50_000)));
    await world.pass(2_000);
    expect(sending.result).toBe('ENCODE_FAILED');
  });

  it('sends a deep payload that the codec accepts', async () => {
    const { bus, connect } = await unconnected();
    connect();
    const sending = track(bus.publish(topic('events', { ...preparing, encode: plain.encode }), nested(50_000)));
    await world.pass(2_000);
    expect(sending.result).toBe('done');
  });

  describe('and a payload that has too many objects to copy', () => {
    async function setUp({ hasClaims = true } = {}) {
      const stored: Uint8Array[] = [];
      const claims: ClaimCheck = {
        overBytes: 100,
        put: async (bytes) => ({ key: String(stored.push(bytes)), bytes: bytes.length, sha256: '0'.repeat(64) }),
        get: async () => stored[0]!,
      };
      const limits = { maxMessageBytes: 800, maxPendingSendBytes: 800 };
      const { bus, connect } = await unconnected({ limits, ...(hasClaims && { claims }) });
      connect();
      const rows = Array.from({ length: 1_000 }, (_, id) => ({ id, tags: ['a'], bytes: new Uint8Array(1) }));
      const encode = (value: unknown) => plain.encode(JSON.stringify(value));
      return { rows, stored, sending: track(bus.publish(topic('events', { ...preparing, encode }), rows)) };
    }

    it('goes to the claim store, as a later one does', async () => {
      const { stored, sending } = await setUp();
      await world.pass(2_000);
      expect({ result: sending.result, stored: stored.length }).toEqual({ result: 'done', stored: 1 });
    });

    it('is too large without a claim store', async () => {
      const { sending } = await setUp({ hasClaims: false });
      await world.pass(2_000);
      expect(sending.result).toBe('MESSAGE_TOO_LARGE');
    });

    it.each<[string, (rows: Awaited<ReturnType<typeof setUp>>['rows']) => unknown]>([
      ['a number', (rows) => (rows[999]!.id = -1)],
      ['a nested text', (rows) => (rows[999]!.tags[0] = 'b')],
      ['a byte', (rows) => rows[999]!.bytes.fill(1)],
      ['the order', (rows) => rows.reverse()],
      ['the length', (rows) => rows.pop()],
    ])('is not sent if the caller changes %s meanwhile', async (_, change) => {
      const { rows, stored, sending } = await setUp();
      change(rows);
      await world.pass(2_000);
      expect({ result: sending.result, stored }).toEqual({ result: 'MISUSE', stored: [] });
    });
  });
});

it('does not count a send that has failed, or make the shutdown wait for it', async () => {
  const { bus } = await unconnected({ limits: { maxPendingSends: 1 } });
  const sends = [undefined, 1, 2].map((payload) => track(bus.publish(Events, payload)));
  await world.pass(1);
  expect(sends.map(({ result }) => result)).toEqual(['ENCODE_FAILED', 'pending', 'OVERLOADED']);
  await bus.close();
  expect(world.clock.pending).toBe(0);
});

it.each([
  ['is ready', codec],
  ['prepares', { ...codec, prepare: () => sleep(world.clock, 100) }],
])('refuses a burst past the limit without queuing it, with a codec that %s', async (_, used) => {
  const { bus } = await unconnected({ limits: { maxPendingSends: 4 } });
  const topics = [topic('a', used), topic('b', used)];
  const timersBefore = world.clock.pending;
  const sends = Array.from({ length: 100 }, (_, id) => track(bus.publish(topics[id % 2]!, id)));
  // Each queued send has a timer, and so has each preparation.
  expect(world.clock.pending - timersBefore).toBeLessThanOrEqual(6);
  await world.pass(200);
  expect(sends.map(({ result }) => result)).toEqual([...Array(4).fill('pending'), ...Array(96).fill('OVERLOADED')]);
});

it('does not build a request that is past the limit of the wait for a connection', async () => {
  let built = 0;
  const counting: Codec<unknown> = { ...plain, encode: (value) => (built++, plain.encode(value)) };
  const Ask = call('ask', { request: counting, reply: plain });
  const { bus } = await unconnected({ limits: { maxPendingSends: 2 } });
  const requests = [1, 2, 3].map((id) => track(bus.request(Ask, id)));
  await world.pass(1);
  expect(requests.map(({ result }) => result)).toEqual(['pending', 'pending', 'OVERLOADED']);
  expect(built).toBe(2);
});

it.each(['event', 'tracked job', 'request', 'gather', 'stream', 'upload'])(
  'shows an interceptor that a first %s has failed to connect',
  async (kind) => {
    const seen: { result: string }[] = [];
    const watch: SendInterceptor = (next) => (exchange) => {
      const sending = next(exchange);
      seen.push(track(sending));
      return sending;
    };
    const { bus } = await unconnected({ sendInterceptors: [watch], limits: { connectWaitMs: 1_000 } });
    const sending = track(SENDS[kind]!(bus, 1));
    await world.pass(2_000);
    expect([sending, ...seen]).toEqual([{ result: 'ENGINE_UNAVAILABLE' }, { result: 'ENGINE_UNAVAILABLE' }]);
  },
);

it('lets an interceptor retry a send that has failed to connect', async () => {
  const retry: SendInterceptor = (next) => async (exchange) => {
    const [first] = await Promise.allSettled([next(exchange)]);
    return first.status === 'fulfilled' ? first.value : await next(exchange);
  };
  const { bus, connect } = await unconnected({ sendInterceptors: [retry], limits: { connectWaitMs: 20_000 } });
  const seen: unknown[] = [];
  const enqueued = bus.enqueue(Tracked, 1, { id: 'a' }).catch((reason: unknown) => reason);
  await world.pass(21_000);
  connect();
  bus.work(Tracked, (job) => void seen.push(job));
  await world.pass(15_000);
  expect({ job: await enqueued, seen }).toEqual({ job: { id: 'a', created: true }, seen: [1] });
});

it.each([true, false])('keeps operations on a job in order with a slow build (job store: %p)', async (jobStore) => {
  world = new BusWorld({ jobStore });
  const slow: SendInterceptor = (next) => async (exchange) => (await sleep(world.clock, 3_000), await next(exchange));
  const { bus, connect } = await unconnected({ sendInterceptors: [slow] });
  const job = bus.job(Tracked, 'a');
  const outcomes = Promise.all([job.cancel(), bus.enqueue(Tracked, 1, { id: 'a' }), job.cancel()]);
  connect();
  await world.pass(5_000);
  expect(await outcomes).toMatchObject([false, { id: 'a' }, true]);
});
