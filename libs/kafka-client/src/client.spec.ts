import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { silentLogger } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { Metadata, Produce } from '@trunkline/kafka-protocol';
import { SimRandom } from '@trunkline/test-support';
import { ScriptedHarness, codeOf, drainEventLoop } from '../test/scripted-harness.js';
import { KafkaClient } from './client.js';

let harness: ScriptedHarness;
let client: KafkaClient;

beforeEach(() => {
  harness = new ScriptedHarness();
  harness.start();
  const { clock, brokers } = harness;
  const ports = { network: brokers.network, clock, random: new SimRandom(1), crc32c, logger: silentLogger };
  client = new KafkaClient({ bootstrap: brokers.bootstrap }, ports);
});

afterEach(async () => {
  await harness.within(60_000, client.close());
  await harness.end();
});

describe('KafkaClient', () => {
  it('connects lazily', async () => {
    await drainEventLoop();
    expect(harness.brokers.dialled).toEqual([]);
    await client.connect();
    expect(harness.brokers.dialled).toHaveLength(1);
  });

  it('closes the producers, consumers and admins that it created', async () => {
    harness.brokers.topics = [{ name: 't', leaders: [{ leader: 1, epoch: 0 }] }];
    const producer = client.producer();
    client.admin();
    client.consumer();
    await harness.within(1_000, client.close());
    expect(await codeOf(producer.send({ topic: 't', value: null }))).toBe('CLOSED');
  });

  it('closes only once', async () => {
    expect(client.close()).toBe(client.close());
    await client.close();
    expect(await codeOf(client.connect())).toBe('CLOSED');
  });

  it('waits at most timeoutMs for a producer that cannot close', async () => {
    harness.brokers.topics = [{ name: 't', leaders: [{ leader: 1, epoch: 0 }] }];
    harness.broker(1).on(Produce, () => 'silence');
    harness.broker(1).on(Metadata, (body) => harness.brokers.metadata(body));
    const sent = codeOf(client.producer({ idempotent: false } as object).send({ topic: 't', value: null }));
    await drainEventLoop();
    await harness.within(2_000, client.close({ timeoutMs: 1_000 }));
    expect(['CLOSED', 'DISCONNECTED', 'TIMED_OUT']).toContain(await harness.within(10_000, sent));
  });
});
