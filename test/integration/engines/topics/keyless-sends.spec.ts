import { expect, it } from '@jest/globals';
import { type BusEngine, readHistory } from '@trunkline/bus/engine';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { redis } from '@trunkline/engine-redis';
import { silentLogger } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { itUnless, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture } from '../redis-fixture.js';

const fixture = new RedisFixture();

/** Counts the partitions that ten senders reach with one message each. */
async function partitionsReached(createEngine: () => BusEngine): Promise<number> {
  const senders = Array.from({ length: 10 }, createEngine);
  for (const engine of senders) {
    fixture.defer(() => engine.close());
    await engine.start({ logger: silentLogger });
    await engine.ensure([{ channel: 'clicks', partitions: 16 }]);
    await engine.publish([{ channel: 'clicks', value: new Uint8Array(1), headers: new Map() }]);
  }
  const stored = await Array.fromAsync(readHistory({ engine: senders[0]!, clock: nodeClock }, 'clicks', {}));
  return new Set(stored.map(({ partition }) => partition)).size;
}

it('senders start at different partitions on the broker', async () => {
  const broker = await EmbeddedBroker.start({ memory: true });
  fixture.defer(() => broker.close());
  expect(await partitionsReached(() => broker.engine())).toBeGreaterThan(1);
});

itUnless(whyLeftOut('redis-server'), 'senders start at different partitions on Redis', async () => {
  const { url } = await fixture.server();
  expect(await partitionsReached(() => redis({ url, durability: 'none' }))).toBeGreaterThan(1);
});
