import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Bus, call, json, queue, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { silentLogger } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { EmbeddedFixture } from './embedded-fixture.js';

const MIB = 1_048_576;
const LARGE = 'x'.repeat(2 * MIB);
const Files = topic('files', json<string>());
const Copies = topic('copies', json<string>(), { partitions: 1 });
const Render = queue('render', json<string>(), { tracked: true, result: json<string>() });
const Swap = call('swap', { request: json<string>(), reply: json<string>() });
const swap = (text: string): string => (text === '' ? LARGE : '');

let fixture: EmbeddedFixture;
const buses: Bus[] = [];
const warnings: string[] = [];
beforeEach(async () => void (fixture = await EmbeddedFixture.start()));
afterEach(async () => {
  await Promise.all(buses.splice(0).map((bus) => bus.close()));
  await fixture.close();
  warnings.length = 0;
});

function registerAll(bus: Bus): void {
  bus.subscribe(Files, () => {});
  bus.work(Render, swap);
  bus.respond(Swap, swap);
}

/** Replaces the running instance. */
async function deploy(maxMessageBytes: number, register: (bus: Bus) => unknown = registerAll): Promise<Bus> {
  await buses.pop()?.drain();
  const engine = kafka({ brokers: [fixture.broker.bootstrap], maxMessageBytes });
  const logger = { ...silentLogger, warn: (text: string) => void warnings.push(text) };
  const ports = { logger, clock: nodeClock, random: nodeRandom };
  const bus = new Bus({ service: 'shop', engine, limits: { maxMessageBytes }, ...ports });
  buses.push(bus);
  register(bus);
  await bus.start();
  return bus;
}

async function applyCommandIn(text: string): Promise<void> {
  const command = /trunkline topics alter (\S+)((?: --set \S+=\d+)+)/;
  expect(text).toMatch(command);
  const [, name, changes] = command.exec(text)!;
  const set = Object.fromEntries([...changes!.matchAll(/(\S+)=(\d+)/g)].map(([, key, value]) => [key!, value!]));
  (await fixture.admin.configs.alter([{ type: 'topic', name: name!, set }])).check();
}

it.each<[string, (bus: Bus) => Promise<unknown>]>([
  ['an event', (bus) => bus.publish(Files, LARGE)],
  ['a job', (bus) => bus.enqueue(Render, LARGE)],
  ["a job's result", async (bus) => await bus.job(Render, (await bus.enqueue(Render, '')).id).result()],
  ['a request', (bus) => bus.request(Swap, LARGE)],
  ['a reply', (bus) => bus.request(Swap, '')],
])('the error for %s has the command that makes it fit', async (_, send) => {
  await deploy(MIB);
  const bus = await deploy(4 * MIB);
  await applyCommandIn(await send(bus).then(() => 'sent', String));
  await until('it is accepted', () => send(bus).then(() => true));
});

it('the error for a send in a transaction has the command', async () => {
  await deploy(MIB);
  let error: string | undefined;
  const bus = await deploy(4 * MIB, (each) =>
    each.subscribe(
      Copies,
      (_, cause) => each.publish(Files, LARGE, { cause }).catch((reason: unknown) => void (error ??= String(reason))),
      { transactional: true },
    ),
  );
  await bus.publish(Copies, '');
  expect(await until('the send has failed', () => error)).toContain('trunkline topics alter files --set');
});

it('a start warns once for each topic with payloads, until its command has run', async () => {
  await deploy(MIB);
  await deploy(4 * MIB);
  const expected = ['files', 'files.shop.dead', 'render', 'render.workers.dead', 'swap'];
  await until('all are reported', () => warnings.length >= expected.length);
  expect(warnings.map((text) => text.split(' ')[1]!).toSorted()).toEqual(expected);
  for (const text of warnings.splice(0)) await applyCommandIn(text);
  await (await deploy(4 * MIB)).publish(Files, LARGE);
  expect(warnings).toEqual([]);
});

it('the command also raises the segment size of a compacted topic', async () => {
  const declare = (bus: Bus): void => bus.declare([topic('images', json(), { compact: true })]);
  await deploy(MIB, declare);
  await deploy(20 * MIB, declare);
  const fix = 'alter images --set max.message.bytes=21102592 --set segment.bytes=21102592';
  expect(await until('it is reported', () => warnings[0])).toContain(fix);
});
