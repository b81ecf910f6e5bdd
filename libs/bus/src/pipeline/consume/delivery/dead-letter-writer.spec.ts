import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld } from '@trunkline/test-support';
import type { Bus } from '../../../bus.js';
import { json, text } from '../../../core/contracts/codec.js';
import { call, queue } from '../../../core/contracts/contract.js';
import type { OutgoingMessage } from '../../../core/engine.js';
import { Reject, TrunklineError } from '../../../core/errors/error.js';

const Jobs = queue('jobs', text(), { partitions: 1, retry: { attempts: 1 } });

let harness: BusWorld;
beforeEach(() => void (harness = new BusWorld()));
afterEach(() => harness.close());

async function lettersOf(bus: Bus) {
  const letters = [];
  for await (const letter of bus.deadLetters('jobs.workers').list()) letters.push(letter);
  return letters;
}

function fail(): never {
  throw new Reject('declined');
}

/** An engine whose server rejects the dead letters for which `rejection` returns an error. */
function engineWith(rejection: (letter: OutgoingMessage) => Error | undefined, suffix = '.dead') {
  const engine = new MemoryEngine({ store: harness.store, clock: harness.clock });
  const publish = engine.publish.bind(engine);
  engine.publish = async (messages) => {
    const error = messages.map((each) => (each.channel.endsWith(suffix) ? rejection(each) : undefined)).find(Boolean);
    if (error !== undefined) throw error;
    await publish(messages);
  };
  return engine;
}

describe('a thrown value', () => {
  const circular = () => {
    const value: Record<string, unknown> = { status: 'declined', amount: 10n };
    return Object.assign(value, { self: value });
  };
  const revoked = () => {
    const { proxy, revoke } = Proxy.revocable({}, {});
    revoke();
    return proxy;
  };
  const unreadable = (name: string) => Object.defineProperty(new Error('declined'), name, { get: fail });

  it.each<[string, () => unknown, string]>([
    ['an object with a message', () => ({ code: 402, message: 'declined' }), 'declined'],
    ['an object without a prototype', () => Object.assign(Object.create(null), { message: 'declined' }), 'declined'],
    ['a circular object', circular, 'status: "declined", amount: 10'],
    ['an AggregateError', () => new AggregateError([new Error('declined'), 'twice']), 'declined; twice'],
    ['an object as message', () => Object.assign(new Error(), { message: { reason: 'declined' } }), 'declined'],
    ['only a code', () => Object.assign(new Error(), { message: undefined, code: 'declined' }), 'declined'],
    ['only a cause', () => new Error('', { cause: new Error('declined') }), 'declined'],
    ['a name that is not a string', () => Object.assign(new Error('declined'), { name: null }), 'declined'],
    ['a name that throws', () => unreadable('name'), 'declined'],
    ['a stack that throws', () => unreadable('stack'), 'declined'],
    ['a code that throws', () => unreadable('code'), 'declined'],
    ['a symbol', () => Symbol('declined'), 'declined'],
    ['undefined', () => undefined, 'undefined'],
    ['a revoked proxy', revoked, 'cannot be inspected'],
  ])('becomes a readable dead letter and error reply: %s', async (_, create, reason) => {
    const bus = harness.bus();
    const Charge = call('charge', { request: json<null>(), reply: json<null>() });
    const handler = (): never => {
      throw create();
    };
    const worker = bus.work(Jobs, handler);
    bus.respond(Charge, handler);
    await bus.start();
    await bus.enqueue(Jobs, 'a');
    const reply = bus.request(Charge, null, { timeoutMs: 50 }).catch((error: unknown) => error);
    await harness.pass(100);
    expect(await lettersOf(bus)).toMatchObject([{ error: { text: expect.stringContaining(reason) } }]);
    expect(await reply).toMatchObject({ remote: { text: expect.stringContaining(reason) } });
    expect(worker.health()).toMatchObject({ state: 'running', deadLettered: 1 });
  });
});

describe('a large message', () => {
  const large = 'x'.repeat(100_000);
  const tooLarge = ({ value }: OutgoingMessage) =>
    (value?.byteLength ?? 0) > 50_000 ? new TrunklineError('MESSAGE_TOO_LARGE', 'max.message.bytes') : undefined;

  async function failLargeJob(options: object, handler: (job: string) => void = fail) {
    const [sender, worker] = [harness.bus('front'), harness.bus('shop', options)];
    worker.work(Jobs, handler);
    await Promise.all([sender.start(), worker.start()]);
    await sender.enqueue(Jobs, large);
    await harness.pass(10);
    return worker;
  }

  it('is kept complete and can be redriven, although it exceeds the send limit of the worker', async () => {
    const engine = new MemoryEngine({ store: harness.store, clock: harness.clock, maxMessageBytes: 1_000 });
    const bus = await failLargeJob({ engine, limits: { maxPendingSendBytes: 2_000 } });
    expect(await bus.deadLetters('jobs.workers').redrive()).toMatchObject({ redriven: 1 });
    await harness.pass(10);
    expect((await lettersOf(bus)).map(({ value }) => value?.byteLength)).toEqual([undefined, 100_000]);
  });

  it('goes to the claim store if the server rejects its dead letter', async () => {
    let stored: Uint8Array = new Uint8Array();
    const claims = {
      overBytes: 1_000_000,
      put: async (payload: Uint8Array) => ({ key: 'k', bytes: (stored = payload).length, sha256: '0'.repeat(64) }),
      get: async () => stored,
    };
    const lengths: number[] = [];
    const bus = await failLargeJob({ engine: engineWith(tooLarge), claims }, (job) => {
      if (lengths.push(job.length) === 1) fail();
    });
    await bus.deadLetters('jobs.workers').redrive();
    await harness.pass(10);
    expect(lengths).toEqual([100_000, 100_000]);
  });

  it('otherwise waits, with the remedy in health, until its dead letter fits', async () => {
    let [isRaised, runs] = [false, 0];
    const engine = engineWith((letter) => (isRaised ? undefined : tooLarge(letter)));
    const bus = await failLargeJob({ engine }, () => {
      runs += 1;
      fail();
    });
    await harness.pass(600_000);
    const reason = expect.stringMatching(/jobs.workers.dead rejects a dead letter.*raise max.message.bytes/);
    expect(bus.health()).toMatchObject({ status: 'down', lanes: [{ reason }] });
    expect(await lettersOf(bus)).toEqual([]);
    isRaised = true;
    await harness.pass(30_000);
    const sizes = (await lettersOf(bus)).map(({ value }) => value?.byteLength);
    expect({ sizes, runs, status: bus.health().status }).toEqual({ sizes: [100_000], runs: 1, status: 'up' });
  });

  it('waits after its expiry too, so that a failure hook gets the whole payload', async () => {
    let isRaised = false;
    const engine = engineWith((notice) => (isRaised ? undefined : tooLarge(notice)), '.expired');
    const [front, bus] = [harness.bus('front'), harness.bus('shop', { engine })];
    const lengths: unknown[] = [];
    front.onJobFailed(Jobs, (job) => void lengths.push(job?.length));
    await front.start();
    await front.enqueue(Jobs, large, { expiresAt: new Date(harness.clock.nowMs() + 1_000) });
    await harness.pass(2_000);
    bus.work(Jobs, fail);
    await bus.start();
    await harness.pass(600_000);
    const reason = expect.stringMatching(/jobs.workers.expired rejects an expiry notice.*raise max.message.bytes/);
    expect({ lengths, health: bus.health() }).toMatchObject({
      lengths: [],
      health: { status: 'down', lanes: [{ reason }] },
    });
    isRaised = true;
    await harness.pass(60_000);
    expect({ lengths, status: bus.health().status }).toEqual({ lengths: [100_000], status: 'up' });
  });
});

it('redrives a message that has as many headers as the limit allows', async () => {
  const bus = harness.bus();
  bus.work(Jobs, fail);
  await bus.start();
  await bus.enqueue(Jobs, 'a', { headers: Object.fromEntries(Array.from({ length: 94 }, (_, at) => [`h${at}`, ''])) });
  await harness.pass(10);
  await bus.deadLetters('jobs.workers').redrive();
  await harness.pass(10);
  expect((await lettersOf(bus))[1]).toMatchObject({ redrives: 1, error: { code: 'REJECTED' } });
});

it('reports health as down while a dead letter cannot be written', async () => {
  let rejection: Error | undefined = new TrunklineError('ENGINE_REFUSED', 'not authorized');
  const bus = harness.bus('shop', { engine: engineWith(() => rejection) });
  bus.work(Jobs, fail);
  await bus.start();
  await bus.enqueue(Jobs, 'a');
  await harness.pass(600_000);
  const reason = 'the dead letter of jobs/0/0 cannot be written: [ENGINE_REFUSED] not authorized';
  expect(bus.health()).toMatchObject({ status: 'down', lanes: [{ state: 'failed', reason }] });
  rejection = undefined;
  await harness.pass(30_000);
  expect(bus.health()).toMatchObject({ status: 'up', lanes: [{ state: 'running', deadLettered: 1 }] });
});
