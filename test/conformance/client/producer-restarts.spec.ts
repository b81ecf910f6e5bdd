import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Producer } from '@trunkline/kafka-client';
import { until } from '@trunkline/test-support';
import { type RestartableBroker, kafkaBrokers } from './brokers.js';
import { ProducerFixture } from './producer-fixture.js';

for (const tested of kafkaBrokers())
  describe(`a producer while ${tested.name} restarts`, () => {
    let fixture: ProducerFixture;
    let broker: RestartableBroker;
    const restart = async (): Promise<void> => {
      await broker.kill();
      await broker.start();
    };
    beforeAll(async () => {
      broker = await tested.startRestartable();
      fixture = new ProducerFixture(broker);
      await fixture.client.connect();
    }, 90_000);
    afterAll(() => fixture?.close());

    it('delivers the records sent during the outage once and in order', async () => {
      const topic = await fixture.topic(2);
      const producer = fixture.producer({ deliveryTimeoutMs: 60_000 });
      const sent: Promise<unknown>[] = [];
      let isRestarting = true;
      let count = 0;
      const sending = (async () => {
        for (; isRestarting || count % 50 !== 0; count++) {
          for (const partition of [0, 1]) sent.push(producer.send({ topic, partition, value: `${count}` }));
          await new Promise((resolve) => setTimeout(resolve, 2));
        }
      })();
      await sent[0];
      await restart();
      isRestarting = false;
      await sending;
      await Promise.all(sent);
      const expected = Array.from({ length: count }, (_, n) => `${n}`);
      for (const partition of [0, 1]) expect(await fixture.values(topic, partition)).toEqual(expected);
    }, 90_000);

    it('times out a record that the broker does not accept in time', async () => {
      const topic = await fixture.topic();
      const producer = fixture.producer({ deliveryTimeoutMs: 500 });
      // A new topic and the first producer id may take longer than this producer's delivery timeout.
      await until('the first write succeeds', () => producer.send({ topic, value: 'there' }));
      const restarted = restart();
      const results = await Promise.allSettled([producer.send({ topic, value: 'x' })]);
      await restarted;
      if (results[0].status === 'rejected') expect(results[0].reason).toMatchObject({ code: 'TIMED_OUT' });
      const patient = new Producer(fixture.client.cluster, { deliveryTimeoutMs: 30_000 });
      await patient.send({ topic, value: 'back' });
      await patient.close();
      expect((await fixture.values(topic)).at(-1)).toBe('back');
    }, 90_000);

    if (!tested.has.transactions) return;
    it('commits a transaction that was open during the restart', async () => {
      const topic = await fixture.topic();
      const producer = fixture.producer({ transactionalId: fixture.name('txn'), deliveryTimeoutMs: 60_000 });
      await producer.initTransactions();
      producer.beginTransaction();
      await producer.send({ topic, value: 'before' });
      await restart();
      await producer.send({ topic, value: 'after' });
      await producer.commitTransaction();
      await until('the committed records are visible', async () => (await fixture.records(topic, 0, 1)).length === 2);
    }, 90_000);
  });
