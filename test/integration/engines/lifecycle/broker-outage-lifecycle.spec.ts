import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, expect, it } from '@jest/globals';
import { Bus, text, topic } from '@trunkline/bus';
import { KafkaClient } from '@trunkline/kafka-client';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { type KafkaOptions, kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { freePort } from '@trunkline/test-support';
import { startTrunkline } from '../../../conformance/engines/trunkline-process.js';

const opened: { close(): Promise<void> }[] = [];
afterAll(async () => {
  for (const each of opened) await each.close();
});

function busOn(options: KafkaOptions): Bus {
  const bus = new Bus({ service: 'shop', engine: kafka(options), clock: nodeClock, random: nodeRandom });
  opened.unshift(bus);
  return bus;
}

it.concurrent(
  'a start waits for a broker for a connectTimeoutMs that exceeds requestTimeoutMs',
  async () => {
    const address = `127.0.0.1:${await freePort()}`;
    const bus = busOn({ brokers: [address], connectTimeoutMs: 60_000, requestTimeoutMs: 3_000 });
    const started = bus.start().then(() => 'started', String);
    await sleep(7_000);
    opened.push(await EmbeddedBroker.start({ memory: true, listeners: `PLAINTEXT://${address}` }));
    expect(await started).toBe('started');
  },
  90_000,
);

it.concurrent(
  'a shutdown waits out an outage for the sends of the native client',
  async () => {
    const broker = await startTrunkline(await freePort());
    opened.push(broker);
    const bus = busOn({ brokers: [broker.bootstrap] });
    bus.subscribe(topic('audit', text()), () => {});
    await bus.start();
    process.kill(broker.pid, 'SIGSTOP');
    const sent = bus.native(KafkaClient).producer().send({ topic: 'audit', value: 'a' });
    const result = sent.then(() => 'stored', String);
    // With nothing pending, the bus would have closed by then.
    await Promise.all([bus.close(), sleep(10_000).then(() => process.kill(broker.pid, 'SIGCONT'))]);
    expect(await Promise.race([result, sleep(0, 'pending')])).toBe('stored');
  },
  90_000,
);
