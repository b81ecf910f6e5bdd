// What the lookups for hidden payloads cost, and what happens if one fails or is outdated.
import { afterEach, expect, it, jest } from '@jest/globals';
import { type Bus, Reject, queue, text, topic } from '@trunkline/bus';
import type { BusEngine } from '@trunkline/bus/engine';
import { PayloadHider, ledgerOf } from '@trunkline/bus/internal';
import { embedded } from '@trunkline/engine-embedded';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { startBus } from '../../libs/console/test/console-client.js';

const Pages = queue('pages', text(), { tracked: true });
const Letters = topic('pages.workers.dead', text());

let bus: Bus;
afterEach(async () => {
  jest.restoreAllMocks();
  await bus.close();
});

const shown = (of: Parameters<Bus['history']>[0]) => Array.fromAsync(bus.history(of), ({ payload }) => payload);

async function run(pages: typeof Pages, id: string, state: string): Promise<void> {
  await bus.enqueue(pages, id, { id, tenant: 'ada' });
  await until(`${id} is ${state}`, async () => (await bus.job(pages, id).status())?.state === state);
}

async function failJobs(engine: BusEngine, ...ids: string[]): Promise<void> {
  bus = await startBus(engine);
  bus.work(Pages, () => Promise.reject(new Reject('unreadable')));
  for (const id of ids) await run(Pages, id, 'failed');
}

it.each([false, true])('reads no record of a completed job from the broker; keepPayloads: %s', async (keepPayloads) => {
  const engine = embedded({ memory: true });
  const pages = queue('pages', text(), { tracked: true, keepPayloads });
  bus = await startBus(engine);
  bus.work(pages, () => {});
  await run(pages, 'done', 'completed');
  const record = jest.spyOn(Object.getPrototypeOf(await engine.capabilities.jobs!.find(pages.name)), 'record');
  expect(await shown(pages)).toEqual(keepPayloads ? ['done'] : []);
  expect(record).not.toHaveBeenCalled();
});

it('reads the markers of dead letters again only if there are new ones', async () => {
  const engine = memory();
  await failJobs(engine, 'a', 'b');
  await bus.job(Pages, 'a').remove();
  expect(await shown(Letters)).toEqual(['b']);
  const subscribe = jest.spyOn(engine, 'subscribe');
  expect(await shown(Letters)).toEqual(['b']);
  expect(subscribe.mock.calls.flatMap(([{ channels }]) => channels)).toEqual([Letters.name]);
  const headers = new Map([['tl-discarded', Buffer.from('1')]]);
  await engine.publish([{ channel: 'pages.workers.redriven', value: Buffer.from('1'), headers }]);
  expect(await shown(Letters)).toEqual([]);
});

it('looks a plain channel up once, until it has a job with an id', async () => {
  const engine = memory();
  bus = await startBus(engine);
  const hider = new PayloadHider({
    engine,
    ledgerOf: (group) => ledgerOf(bus.deadLetters(group)),
    isTracked: () => undefined,
  });
  const record = {
    channel: 'pages',
    partition: 0,
    offset: 0,
    timestampMs: 0,
    key: null,
    value: null,
    headers: new Map(),
  };
  const find = jest.spyOn(engine.capabilities.jobs!, 'find');
  for (let round = 0; round < 2; round++) expect(await hider.hide([record])).toEqual([record]);
  expect(find).toHaveBeenCalledTimes(1);
  bus.work(Pages, () => {});
  await run(Pages, 'done', 'completed');
  const job = { ...record, headers: new Map([['tl-job-id', Buffer.from('a')]]) };
  for (const each of [job, record]) expect(await hider.hide([each])).toMatchObject([{ hidden: 'job' }]);
});

it('does not restore a job whose tenant was erased after the retry had read its dead letter', async () => {
  const engine = memory();
  await failJobs(engine, 'a');
  await bus.deadLetters('pages.workers').discard(0);
  // The retry's first write is its lock on the dead letter.
  const publish = engine.publish.bind(engine);
  jest.spyOn(engine, 'publish').mockImplementationOnce(async (messages) => {
    await bus.tenant(Pages, 'ada').erase();
    return await publish(messages);
  });
  expect(await bus.job(Pages, 'a').retry()).toBe(false);
  expect(await bus.job(Pages, 'a').status()).toBeUndefined();
});
