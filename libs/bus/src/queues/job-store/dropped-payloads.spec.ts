import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { silentLogger, sleep } from '@trunkline/kernel';
import { BusWorld, TestClaims } from '@trunkline/test-support';
import { unavailable } from '../../../test/remote-bus.js';
import { text } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';
import type { BusEngine } from '../../core/engine.js';
import type { SendInterceptor } from '../../core/interceptor.js';
import type { BusOptions } from '../../core/options/bus-options.js';
import { wrapEngine } from '../../core/wrap-engine.js';

const Pages = queue('pages', text(), { tracked: true });

let world: BusWorld;
let claims: TestClaims;
beforeEach(() => {
  [world, claims] = [new BusWorld({ jobStore: true }), new TestClaims()];
});
afterEach(() => world.close());

async function sender(options: Partial<BusOptions> = {}, publishWith?: (inner: BusEngine) => BusEngine['publish']) {
  const inner = new MemoryEngine({ store: world.store, clock: world.clock, jobStore: true });
  const engine = publishWith === undefined ? inner : wrapEngine(inner, { publish: publishWith(inner) });
  const bus = world.bus('sender', { claims, engine, ...options });
  await bus.start();
  return bus;
}

async function handledPages(): Promise<string[]> {
  const [worker, pages] = [world.bus('worker', { claims }), [] as string[]];
  worker.work(Pages, (page) => void pages.push(page));
  await worker.start();
  await world.pass(100);
  return pages;
}

it('keeps the payload of a send that fails, because it may have added its job', async () => {
  const bus = await sender({}, (inner) => (messages) => inner.publish(messages).then(unavailable));
  await expect(bus.enqueue(Pages, 'page', { id: 'a' })).rejects.toMatchObject({ code: 'ENGINE_UNAVAILABLE' });
  expect(await handledPages()).toEqual(['page']);
});

it('keeps the payload if the engine writes a record twice, and reports its id as taken', async () => {
  const bus = await sender({}, (inner) => (messages) => inner.publish(messages).then(() => inner.publish(messages)));
  expect(await bus.enqueue(Pages, 'page', { id: 'a' })).toMatchObject({ created: false });
  expect(await handledPages()).toEqual(['page']);
});

it('keeps the payload that the concurrent tries of an interceptor share', async () => {
  const bus = await sender({
    sendInterceptors: [(next) => (exchange) => Promise.all([next(exchange), next(exchange)])],
  });
  await bus.enqueue(Pages, 'page', { dedupeId: 'a', dedupeMs: 60_000 });
  expect(await handledPages()).toEqual(['page']);
});

it("keeps the payload of an erased run's send that an interceptor's pending try shares", async () => {
  const Imports = queue('imports', text(), { tracked: true });
  const admin = await sender();
  const hedge: SendInterceptor = (next) => async (exchange) => {
    const first = next(exchange);
    await sleep(world.clock, 10);
    await admin.tenant(Imports, 'ada').erase();
    return await next(exchange).finally(() => first);
  };
  const bus = await sender(
    { sendInterceptors: [hedge] },
    (inner) => (messages) => sleep(world.clock, 500).then(() => inner.publish(messages)),
  );
  const [plain, codes] = [queue(Pages.name, text()), [] as string[]];
  bus.work(Imports, () => bus.enqueue(plain, 'page', { tenant: 'ada' }).catch(({ code }) => void codes.push(code)));
  await admin.enqueue(Imports, 'import', { tenant: 'ada' });
  await world.pass(1_000);
  expect(codes).toEqual(['JOB_CANCELLED']);
  expect(await handledPages()).toEqual(['page']);
});

it('keeps the payload of a prepared job that is sent twice', async () => {
  const bus = await sender();
  const job = await bus.prepared.create(Pages, 'page', { id: 'a' });
  for (const _ of [1, 2]) expect(await bus.prepared.send([job])).toEqual([undefined]);
  expect(await handledPages()).toEqual(['page']);
});

it('resolves as a duplicate if the claim store fails, and warns once', async () => {
  const warnings: string[] = [];
  const bus = await sender({ logger: { ...silentLogger, warn: (line) => void warnings.push(line) } });
  claims.beforeRemoval = unavailable;
  const created = [];
  for (const page of ['a', 'b', 'c']) created.push((await bus.enqueue(Pages, page, { id: 'same' })).created);
  expect({ created, warnings }).toEqual({
    created: [true, false, false],
    warnings: [expect.stringContaining('the large payload of a job that was not added could not be deleted')],
  });
});

it('deletes the payloads of merged enqueues that a full queue rejects', async () => {
  const [bus, bounded] = [await sender(), queue('bounded', text(), { tracked: true, maxWaiting: 1 })];
  await bus.enqueue(bounded, 'waiting');
  const sends = ['a', 'b', 'c'].map((page) => bus.enqueue(bounded, page, { id: 'same', ifExists: 'replace' }));
  const codes = await Promise.all(sends.map((sending) => sending.catch(({ code }) => code)));
  expect({ codes, texts: claims.texts }).toEqual({ codes: Array(3).fill('QUEUE_FULL'), texts: ['waiting'] });
});
