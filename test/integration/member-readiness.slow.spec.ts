import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import type { Network } from '@trunkline/kernel';
import { Fetch, OffsetFetch, SyncGroup } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { HoldingNetwork } from './holding-network.js';

let broker: EmbeddedBroker;
const engines: KafkaEngine[] = [];
beforeEach(async () => {
  broker = await EmbeddedBroker.start({ memory: true });
});
afterEach(async () => {
  await Promise.all(engines.splice(0).map((engine) => engine.close()));
  await broker.close();
});

it('a member becomes ready although the group rebalanced while it fetched its offsets', async () => {
  const network = new HoldingNetwork();
  const join = async (ports: { network?: Network } = {}): Promise<() => Promise<unknown>> => {
    const engine = new KafkaEngine({ brokers: [broker.bootstrap], heartbeatMs: 100 }, ports);
    engines.push(engine);
    await engine.start();
    await engine.ensure([{ channel: 'mail', partitions: 2 }]);
    const mode = { kind: 'group', group: 'readers' } as const;
    const options = { channels: ['mail'], mode, order: 'key', concurrency: 1, from: 'earliest' } as const;
    return () => engine.subscribe(options, async () => {});
  };
  const [first, second] = [await join({ network }), await join()];
  network.hold(OffsetFetch);
  const firstIsReady = first();
  await until('the first member fetches its offsets', () => network.isHolding(OffsetFetch));
  network.hold(SyncGroup);
  const secondIsReady = second();
  await until('the group is rebalancing', () => network.isHolding(SyncGroup));
  network.release(OffsetFetch);
  await until('the first member fetches records', () => network.requestedApiKeys.has(Fetch.key));
  network.release(SyncGroup);
  expect(await Promise.all([firstIsReady, secondIsReady])).toHaveLength(2);
});
