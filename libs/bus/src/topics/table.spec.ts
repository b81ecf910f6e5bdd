import { afterEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { Bus } from '../bus.js';
import { text } from '../core/contracts/codec.js';
import { topic } from '../core/contracts/contract.js';
import type { SubscriptionOptions } from '../core/engine.js';

const Prices = topic('prices', text(), { compact: true, tombstones: true, partitions: 1 });

let bus: Bus;
afterEach(() => bus.close());

async function start(engine = new MemoryEngine()): Promise<void> {
  bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  await bus.start();
  await bus.publish(Prices, '1', { key: 'tea' });
}

it('a table restarts loading when its topic is re-created meanwhile', async () => {
  const engine = new MemoryEngine();
  const subscribe = engine.subscribe.bind(engine);
  const requested: SubscriptionOptions[] = [];
  engine.subscribe = (options, deliver) => {
    // The first read never reaches its end offset, as on a topic that was replaced by a shorter one.
    const isFirstRead = options.mode.kind === 'history' && !requested.some(({ mode }) => mode.kind === 'history');
    requested.push(options);
    return subscribe({ ...options, paused: isFirstRead }, deliver);
  };
  await start(engine);
  const table = bus.table(Prices);
  let isReady = false;
  void table.ready().then(() => (isReady = true));
  await until('loading has started', () => requested.length === 2);
  requested[0]!.recreated!(Prices.name);
  await until('the table is ready', () => isReady);
  expect(table.get('tea')).toBe('1');
});

it('health is down once a table has more than maxKeys keys', async () => {
  await start();
  const table = bus.table(Prices, { maxKeys: 1 });
  await table.ready();
  await bus.publish(Prices, '2', { key: 'milk' });
  await until('health is down', () => bus.health().status === 'down');
  expect(table.handler.health().reason).toContain('raise maxKeys');
});

it('ready rejects if the bus closes without ever starting', async () => {
  bus = new Bus({ service: 'shop', engine: new MemoryEngine(), clock: nodeClock, random: nodeRandom });
  const outcome = bus.table(Prices).ready();
  await bus.close();
  await expect(outcome).rejects.toMatchObject({ code: 'CLOSED' });
}, 5_000);
