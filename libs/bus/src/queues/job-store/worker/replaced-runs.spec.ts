import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { silentLogger } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { createRemoteBus, unavailable } from '../../../../test/remote-bus.js';
import { text } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';

const TIMEOUT = { timeoutMs: 10_000 };
const Index = queue('index', text(), { tracked: true, result: text() });

let world: BusWorld;
let lines: string[];
let finish: () => void;
beforeEach(() => {
  world = new BusWorld({ jobStore: true });
  lines = [];
});
afterEach(() => (finish(), world.close()));

const log = (line: string): void => void lines.push(line);
const warnings = (): string[] => lines.filter((line) => line.includes('replacement'));
const newBus = () => world.bus('search', { logger: { ...silentLogger, warn: log, error: log } });

/** Starts a run that ignores its signal until `finish` is called. */
async function hang(workOptions: object, jobOptions: object = {}, bus = newBus()) {
  const started: string[] = [];
  const handler = async (version: string): Promise<string> => {
    started.push(version);
    if (version === 'hung') await new Promise<void>((resolve) => (finish = resolve));
    return version;
  };
  bus.work(Index, handler, workOptions);
  await bus.start();
  const replace = (version: string, options: object = {}) =>
    bus.enqueue(Index, version, { id: 'doc', ifExists: 'replace', ...options });
  await replace('hung', jobOptions);
  await world.pass(100);
  return { bus, started, handler, replace };
}

it.each([{}, { tenant: 'acme' }])('starts the latest replacement after timeoutMs, and warns: %j', async (options) => {
  const { bus, started, replace } = await hang(TIMEOUT, options);
  for (const version of ['second', 'third']) await replace(version, options);
  await world.pass(9_800);
  expect(started).toEqual(['hung']);
  await world.pass(3_000);
  expect({ started, status: bus.health().status }).toEqual({ started: ['hung', 'third'], status: 'down' });
  expect(warnings()).toHaveLength(1);

  lines = [];
  finish();
  await world.pass(60_000);
  expect({ started, lines, status: bus.health().status }).toEqual({
    started: ['hung', 'third'],
    lines: [],
    status: 'up',
  });
  expect(await bus.job(Index, 'doc').result()).toBe('third');
});

it('starts a delayed replacement that arrives after the timeout', async () => {
  const { started, replace } = await hang(TIMEOUT);
  await world.pass(30_000);
  await replace('second', { delayMs: 5_000 });
  await world.pass(7_000);
  expect(started).toEqual(['hung', 'second']);
});

it.each([
  ['there is no timeoutMs', {}, {}, {}],
  ['both have a key', TIMEOUT, { key: 'k' }, { key: 'k' }],
  ['the run has a key', TIMEOUT, { key: 'k' }, {}],
  ['the replacement has a key', TIMEOUT, {}, { key: 'k' }],
])('waits for the run if %s', async (_, workOptions, first, second) => {
  const { started, replace } = await hang(workOptions, first);
  await replace('second', second);
  await world.pass(60_000);
  expect({ started, warnings: warnings() }).toEqual({ started: ['hung'], warnings: [] });
  finish();
  await world.pass(100);
  expect(started).toEqual(['hung', 'second']);
});

it('keeps the slot of the hung run, so the replacement starts in another instance', async () => {
  const { started, handler, replace } = await hang({ ...TIMEOUT, concurrency: 1 });
  await replace('second');
  await world.pass(30_000);
  expect(started).toEqual(['hung']);
  const other = newBus();
  other.work(Index, handler);
  await Promise.all([other.start(), world.pass(1_000)]);
  expect(started).toEqual(['hung', 'second']);
});

it('does not take a cancelled run for a replaced one', async () => {
  const { bus } = await hang(TIMEOUT);
  await bus.job(Index, 'doc').cancel();
  await world.pass(30_000);
  expect(warnings()).toEqual([]);
});

it('starts the replacement after an outage in which the notification was lost', async () => {
  let isDown = true;
  const bus = createRemoteBus(world, {
    joinOptions: { onRevoked: () => {} },
    worker: (inner) => ({ settle: (...args) => (isDown ? unavailable() : inner.settle(...args)) }),
  });
  const { started, replace } = await hang(TIMEOUT, {}, bus);
  await replace('second');
  await world.pass(20_000);
  isDown = false;
  await world.pass(2_000);
  expect(started).toEqual(['hung', 'second']);
});
