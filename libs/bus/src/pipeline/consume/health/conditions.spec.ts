import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld } from '@trunkline/test-support';
import type { Bus } from '../../../bus.js';
import { text } from '../../../core/contracts/codec.js';
import { queue, topic } from '../../../core/contracts/contract.js';
import type { SubscriptionStatus } from '../../../core/engine.js';
import { every, fixed } from '../../../index.js';

const MINUTE_MS = 60_000;
const Orders = topic('orders', text());
const Refunds = topic('refunds', text());
const Media = queue('media', text());
const BREAKER = { breaker: { failures: 1, backoff: fixed(10 * MINUTE_MS) } };

let world: BusWorld;
let bus: Bus;
let hung: PromiseWithResolvers<void>;

beforeEach(() => {
  world = new BusWorld();
  bus = world.bus('shop');
  hung = Promise.withResolvers();
});
afterEach(async () => {
  hung.resolve();
  await Promise.all([world.close(), world.pass(2_000)]);
  jest.restoreAllMocks();
});

const hang = () => hung.promise;
const fail = () => Promise.reject(new Error('the database is down'));

/** Lets a test change the status that the engine reports for a subscription to `orders`. */
function overriddenStatus(): Partial<{ -readonly [K in keyof SubscriptionStatus]: SubscriptionStatus[K] }> {
  const override = {};
  const subscribe = Reflect.get(MemoryEngine.prototype, 'subscribe');
  jest.spyOn(MemoryEngine.prototype, 'subscribe').mockImplementation(async function (this: MemoryEngine, ...args) {
    const subscription = await subscribe.apply(this, args);
    const status = subscription.status.bind(subscription);
    if (args[0].channels.includes('orders')) subscription.status = () => ({ ...status(), ...override });
    return subscription;
  });
  return override;
}

describe("a handler's notice", () => {
  it('names a hung run beside a limit that it ignores', async () => {
    const worker = bus.work(Media, hang, { batch: { size: 1 } });
    await bus.start();
    await bus.group(Media).setLimits({ globalConcurrency: 1 });
    await bus.enqueue(Media, 'a');
    await world.pass(11 * MINUTE_MS);
    expect(worker.health().notice).toMatch(/globalConcurrency is ignored.*; the handler of media.* is still running/);
  });

  it("names a schedule's hung run beside the times that it skips", async () => {
    const schedule = bus.schedule('minutely', every(MINUTE_MS), hang);
    await bus.start();
    await world.pass(12 * MINUTE_MS);
    expect(schedule.health().notice).toContain('times were skipped');
    expect(schedule.health().notice).toContain('is still running after 600 s');
  });

  it("names a hung run beside its subscription's notice", async () => {
    overriddenStatus().notice = 'a partition is moving';
    const subscriber = bus.subscribe(Orders, hang);
    await bus.start();
    await bus.publish(Orders, 'a');
    await world.pass(2 * MINUTE_MS);
    expect(subscriber.health().notice).toMatch(/^a partition is moving; the handler of orders.* is still running/);
  });

  it('covers each topic of a list', async () => {
    const subscriber = bus.subscribe([Orders, Refunds], hang);
    await bus.start();
    await Promise.all([bus.publish(Orders, 'a'), bus.publish(Refunds, 'a')]);
    await world.pass(2 * MINUTE_MS);
    expect(subscriber.health().notice).toMatch(/^orders: the handler of .*; refunds: the handler of /);
  });
});

describe("a handler's reason", () => {
  it('names an open breaker beside a run that ignores its timeout', async () => {
    const handle = (order: string) => (order === 'hangs' ? hang() : fail());
    const subscriber = bus.subscribe(Orders, handle, { timeoutMs: 1_000, order: 'none', ...BREAKER });
    await bus.start();
    await Promise.all([bus.publish(Orders, 'hangs'), bus.publish(Orders, 'fails')]);
    await world.pass(5_000);
    expect(subscriber.health().reason).toMatch(/exceeded timeoutMs.*; its circuit breaker is open/);
  });

  it('names a run that ignores its timeout beside a failed subscription', async () => {
    const status = overriddenStatus();
    const subscriber = bus.subscribe(Orders, hang, { timeoutMs: 1_000 });
    await bus.start();
    await bus.publish(Orders, 'a');
    await world.pass(5_000);
    Object.assign(status, { state: 'failed', reason: 'the server is unreachable' });
    expect(subscriber.health().reason).toMatch(
      /^the server is unreachable; the handler of orders.* exceeded timeoutMs/,
    );
  });

  it('names the open breaker of each kind', async () => {
    const kinds = [Media.jobKind('resize', text()), Media.jobKind('encode', text())];
    const [worker] = kinds.map((kind) => bus.work(kind, fail, BREAKER));
    await bus.start();
    for (const kind of kinds) await bus.enqueue(kind, 'a');
    await world.pass(1_000);
    expect(worker!.health().reason).toMatch(
      /^kind "resize": its circuit breaker.*; kind "encode": its circuit breaker/,
    );
  });

  it('covers each failed topic of a list', async () => {
    const subscriber = bus.subscribe([Orders, Refunds], fail, BREAKER);
    await bus.start();
    await Promise.all([bus.publish(Orders, 'a'), bus.publish(Refunds, 'a')]);
    await world.pass(1_000);
    expect(subscriber.health().reason).toMatch(/^orders: its circuit breaker.*; refunds: its circuit breaker/);
  });
});

describe("the bus's reason", () => {
  it('names each stalled relay and each codec with a problem', async () => {
    const withProblem = (name: string) => topic(name, { ...text(), problem: () => `no schema for ${name}` });
    for (const name of ['invoices', 'receipts']) bus.subscribe(withProblem(name), () => {});
    await bus.start();
    for (const name of ['first', 'second']) bus.prepared.stalled.set({}, `the ${name} outbox is stalled`);
    expect(bus.health()).toMatchObject({
      status: 'down',
      reason:
        'the first outbox is stalled; the second outbox is stalled; no schema for invoices; no schema for receipts',
    });
  });
});
