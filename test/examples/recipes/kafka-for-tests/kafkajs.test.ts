import { Kafka } from 'kafkajs';
import type { EmbeddedBroker } from 'trunkline/embedded';
import { startKafka } from './test-broker.js';

let broker: EmbeddedBroker;
beforeAll(async () => {
  broker = await startKafka();
}, 30_000);
afterAll(() => broker.close());

it('delivers a record', async () => {
  const kafka = new Kafka({ brokers: [broker.bootstrap] });
  const producer = kafka.producer();
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100 });
  await Promise.all([producer.connect(), consumer.connect()]);
  await producer.send({ topic: 'orders', messages: [{ value: 'anvil' }] });
  await consumer.subscribe({ topic: 'orders', fromBeginning: true });
  const value = await new Promise((resolve, reject) => {
    consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) }).catch(reject);
  });
  await Promise.all([producer.disconnect(), consumer.disconnect()]);
  expect(value).toBe('anvil');
}, 30_000);
