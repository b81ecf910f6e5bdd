import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld, RecordingLogger } from '@trunkline/test-support';
import type { Bus } from '../../bus.js';
import { json } from '../../core/contracts/codec.js';
import { call, queue, topic } from '../../core/contracts/contract.js';
import { type ErrorCode, TrunklineError } from '../../core/errors/error.js';
import type { LimitOptions } from '../../core/options/limits.js';
import { busInternals } from '../bus-internals.js';

const Jobs = queue('jobs', json<number>());
const Events = topic('events', json<number>());
const Double = call('double', { request: json<number>(), reply: json<number>() });

/** An engine whose steps fail while they are listed in `failing`. */
class FlakyEngine extends MemoryEngine {
  readonly failing = new Set(['start']);
  code: ErrorCode = 'ENGINE_UNAVAILABLE';

  constructor(...options: ConstructorParameters<typeof MemoryEngine>) {
    super(...options);
    Object.assign(this.capabilities, { retriableStart: true });
  }

  override async start() {
    this.#step('start');
    await super.start();
  }

  override async ensure(...given: Parameters<MemoryEngine['ensure']>) {
    this.#step('ensure');
    await super.ensure(...given);
  }

  override async subscribe(...given: Parameters<MemoryEngine['subscribe']>) {
    this.#step(given[0].mode.kind);
    return await super.subscribe(...given);
  }

  #step(name: string): void {
    if (this.failing.has(name)) throw new TrunklineError(this.code, `${name} failed`);
  }
}

let harness: BusWorld;
let engine: FlakyEngine;
let logger: RecordingLogger;
beforeEach(() => {
  harness = new BusWorld();
  engine = new FlakyEngine({ store: harness.store, clock: harness.clock });
  logger = new RecordingLogger();
});
afterEach(() => harness.close());

const create = (limits: LimitOptions = {}): Bus =>
  harness.bus('shop', { engine, logger, limits, connectInBackground: true });

it.each(['start', 'ensure', 'broadcast', 'history', 'group'])('is down while %s fails, then recovers', async (step) => {
  engine.failing.clear();
  engine.failing.add(step);
  const bus = create();
  bus.respond(Double, (n) => 2 * n);
  await bus.start();
  await harness.pass(90_000);
  expect(bus.health()).toMatchObject({
    status: 'down',
    state: 'starting',
    reason: expect.stringContaining(`${step} failed`),
  });
  expect(logger.messages('warn')).toHaveLength(2);

  engine.failing.clear();
  await harness.pass(5_000);
  expect(bus.health()).toMatchObject({ status: 'up', lanes: [{ state: 'running' }] });
  expect(bus.health()).not.toHaveProperty('reason');
  expect(logger.messages('info')).toEqual(['Connected to the memory engine']);
  expect(await bus.request(Double, 2)).toBe(4);
});

/** Closes a responder during the start, and returns its group members. Their joins wait for `mayJoin`. */
async function closeStartingResponder(mayJoin?: Promise<void>) {
  engine.failing.clear();
  const subscribe = engine.subscribe.bind(engine);
  const members: Awaited<ReturnType<typeof subscribe>>[] = [];
  engine.subscribe = async (options, deliver) => {
    const subscription = await subscribe(options, deliver);
    if (options.mode.kind !== 'group') return subscription;
    members.push(subscription);
    await mayJoin;
    return subscription;
  };
  const bus = create();
  const responder = bus.respond(Double, (n) => 2 * n);
  await bus.start();
  await harness.pass(100);
  await Promise.all([responder.close(), harness.pass(100)]);
  return members;
}

it('leaves the group of a responder that was closed while it was joining', async () => {
  let finishJoin = (): void => {};
  const members = await closeStartingResponder(new Promise((resolve) => (finishJoin = resolve)));
  finishJoin();
  await harness.pass(100);
  expect(members.map((member) => member.status().state)).toEqual(['closed']);
});

it('leaves the group of a responder that was closed before it reached its router', async () => {
  const { calls } = harness.store;
  const connect = calls.connect.bind(calls);
  calls.connect = (...given) => ({ ...connect(...given), open: () => {} });
  const members = await closeStartingResponder();
  expect(members.map((member) => member.status().state)).toEqual(['closed']);
});

it('starts no event in a subscriber that was closed while it was joining', async () => {
  engine.failing.clear();
  const subscribe = engine.subscribe.bind(engine);
  let finishJoin = (): void => {};
  engine.subscribe = async (options, deliver) => {
    const subscription = await subscribe(options, deliver);
    if (options.channels.includes('events')) await new Promise<void>((resolve) => (finishJoin = resolve));
    return subscription;
  };
  const bus = create();
  const seen: string[] = [];
  const subscriber = bus.subscribe(Events, () => void seen.push('closed'));
  await bus.start();
  await harness.pass(100);
  await Promise.all([subscriber.close(), harness.pass(100)]);
  await Promise.all([bus.publish(Events, 1), harness.pass(100)]);
  finishJoin();
  engine.subscribe = subscribe;
  bus.subscribe(Events, () => void seen.push('successor'));
  await harness.pass(100);
  expect(seen).toEqual(['successor']);
});

it('holds sends in order, and never sends one that it has rejected', async () => {
  const bus = create({ connectWaitMs: 20_000 });
  const seen: number[] = [];
  bus.work(Jobs, (n) => void seen.push(n));
  await bus.start();
  const early = Promise.allSettled([bus.enqueue(Jobs, 0, { key: 'k' })]);
  await harness.pass(20_000);
  const reason = { code: 'ENGINE_UNAVAILABLE', message: expect.stringMatching(/jobs: not sent .*start failed/) };
  expect(await early).toMatchObject([{ reason }]);

  const held = Promise.all([1, 2, 3].map((n) => bus.enqueue(Jobs, n, { key: 'k' })));
  engine.failing.clear();
  await harness.pass(5_000);
  await held;
  expect(seen).toEqual([1, 2, 3]);
});

it('ends a wait at the timeout of a request, at its signal, at the limit and on close', async () => {
  const bus = create({ maxPendingSends: 3 });
  await bus.start();
  const abort = new AbortController();
  const sends = Promise.allSettled([
    bus.request(Double, 1, { timeoutMs: 100 }),
    bus.request(Double, 1, { signal: abort.signal }),
    bus.enqueue(Jobs, 1),
    bus.enqueue(Jobs, 2),
  ]);
  abort.abort();
  await harness.pass(100);
  await bus.close();
  const codes = ['ENGINE_UNAVAILABLE', 'ABORTED', 'CLOSED', 'OVERLOADED'];
  expect(await sends).toMatchObject(codes.map((code) => ({ reason: { code } })));
});

it.each(['start', 'group'])('closes without waiting while %s fails', async (step) => {
  engine.failing.clear();
  engine.failing.add(step);
  const bus = create();
  const worker = bus.work(Jobs, () => {});
  await bus.start();
  await harness.pass(1_000);
  await worker.close(10_000); // The clock does not move, so any wait would be endless.
  await bus.drain(10_000);
  expect(bus.health().state).toBe('closed');
  expect(logger.messages('error')).toEqual([]);
  expect(harness.clock.pending).toBe(0);
});

it('fails start-up for a feature that the engine is known to lack', async () => {
  const bus = create();
  bus.work(Jobs, () => {}, { transactional: true });
  await expect(bus.start()).rejects.toMatchObject({ code: 'UNSUPPORTED' });
});

it('stops at an error that no retry can fix, and reports it', async () => {
  const bus = create();
  const worker = bus.work(Jobs, () => {});
  await bus.start();
  engine.code = 'UNSUPPORTED';
  await harness.pass(1_000);
  expect(bus.health()).toMatchObject({
    status: 'down',
    state: 'failed',
    reason: expect.stringContaining('start failed'),
  });
  expect(logger.messages('error')).toEqual([expect.stringContaining('will not be retried')]);
  await expect(worker.ready()).rejects.toMatchObject({ code: 'UNSUPPORTED' });
});

it('starts as usual on an engine that cannot retry its start', async () => {
  const bus = harness.bus('shop', { connectInBackground: true });
  await bus.start();
  expect(bus.health().status).toBe('up');
});

it('rejects the ready() of a worker if the shutdown begins before the server is up', async () => {
  const bus = create();
  const worker = bus.work(Jobs, () => {});
  await bus.start();
  const ready = worker.ready().catch((reason: unknown) => reason);
  await Promise.all([busInternals(bus).handlerControl.stop(), harness.pass(1_000)]);
  expect(await ready).toMatchObject({ code: 'CLOSED' });
});
