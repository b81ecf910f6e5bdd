import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, it } from '@jest/globals';
import { Bus, type BusEngine, every } from '@trunkline/bus';
import { wrapEngine } from '@trunkline/bus/engine';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const WAIT_MS = 30_000;
/** Longer than a move takes. */
const FORWARDING_DELAY_MS = 6_000;

const opened: { close(): Promise<void> }[] = [];
afterEach(async () => {
  for (const each of opened.splice(0).reverse()) await each.close();
});

it('a schedule makes up for a missed time before it moves, even if its delay log is forwarded late', async () => {
  const broker = await EmbeddedBroker.start({ memory: true });
  opened.push(broker);
  const dueAtMs = Math.ceil((Date.now() + 5_000) / 1_000) * 1_000;
  const times: number[] = [];
  const start = async (engine: BusEngine): Promise<Bus> => {
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
    opened.push(bus);
    // Its only time within weeks is the 1,000th multiple of its period.
    bus.schedule('rare', every(dueAtMs / 1_000), ({ atMs }) => void times.push(atMs));
    await bus.start();
    return bus;
  };
  await (await start(kafka({ brokers: [broker.bootstrap], jobStore: false }))).close();
  await until('the time has passed', () => Date.now() > dueAtMs, WAIT_MS);

  const engine = kafka({ brokers: [broker.bootstrap] });
  const subscribe: BusEngine['subscribe'] = (options, deliver) =>
    engine.subscribe(options, async (delivery) => {
      if (delivery.channel.endsWith('.tl-delays')) await sleep(FORWARDING_DELAY_MS);
      return await deliver(delivery);
    });
  await start(wrapEngine(engine, { subscribe }));
  const stage = () => engine.capabilities.jobs!.moves.stageOf('shop.rare.schedule');
  await until('the move', async () => (await stage()) === 'stored', WAIT_MS);
  expect(times).toEqual([dueAtMs]);
}, 90_000);
