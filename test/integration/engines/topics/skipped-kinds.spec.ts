import { afterEach, expect, it, jest } from '@jest/globals';
import { Bus, type SubscribeOptions, fixed, json, topic } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { silentLogger } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const WAIT_MS = 60_000;
/** A commit then has no space for the finished ranges, or for the hashes of the keys. */
const BLOCKED_KEYS = 900;

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
  jest.restoreAllMocks();
}, WAIT_MS);

function contracts(hasRefunds: boolean) {
  const Orders = topic('orders', json<string>(), { partitions: 1 });
  const Placed = Orders.eventKind('placed', json<string>());
  return { Placed, Refunded: hasRefunds ? Orders.eventKind('refunded', json<string>()) : Placed };
}

it(
  'runs each refund once on the broker, if hundreds of keys were blocked while the others were skipped',
  async () => {
    const broker = await EmbeddedBroker.start({ memory: true });
    cleanups.push(() => broker.close());
    const paid: string[] = [];
    let isBlocked = true;
    async function start(service: string, hasRefunds?: boolean, from: SubscribeOptions = {}): Promise<Bus> {
      const [engine, kinds] = [broker.engine(), contracts(hasRefunds === true)];
      const bus = new Bus({ service, engine, clock: nodeClock, random: nodeRandom, logger: silentLogger });
      cleanups.push(() => bus.close());
      const options = { ...from, retry: { attempts: 100, backoff: fixed(3_000) } };
      const place = (): Promise<void> => (isBlocked ? Promise.reject(new Error('try again')) : Promise.resolve());
      if (hasRefunds !== undefined) bus.subscribe(kinds.Placed, place, options);
      if (hasRefunds === true) bus.subscribe(kinds.Refunded, (id) => void paid.push(id), options);
      await bus.start();
      return bus;
    }
    const [old, shop, { Placed, Refunded }] = [await start('billing', false), await start('shop'), contracts(true)];
    const blocked = Array.from({ length: BLOCKED_KEYS }, (_, at) => `blocked-${at}`);
    const keys = blocked.flatMap((key) => [key.replace('blocked', 'free'), key]);
    await Promise.all(blocked.map((key) => shop.publish(Placed, key, { key })));
    const ids = [1, 2, 3].flatMap((round) => keys.map((key) => `${key} ${round}`));
    await Promise.all(ids.map((id) => shop.publish(Refunded, id, { key: id.split(' ')[0]! })));
    const skipped = () => old.health().lanes[0]!.skippedKinds?.['refunded'];
    await until('the free keys are skipped', () => skipped() === ids.length / 2, WAIT_MS);
    await old.drain(WAIT_MS);

    jest.spyOn(nodeClock, 'nowMs').mockImplementation(() => Date.now() + 2 * 86_400_000);
    isBlocked = false;
    const undecided = await start('billing', true);
    await until('the blocked keys have run', () => paid.length >= ids.length / 2, WAIT_MS);
    await undecided.drain(WAIT_MS);
    await start('billing', true, { from: 'earliest' });
    await until('all refunds have run', () => new Set(paid).size === ids.length, WAIT_MS);
    expect(paid).toHaveLength(ids.length);
  },
  4 * WAIT_MS,
);
