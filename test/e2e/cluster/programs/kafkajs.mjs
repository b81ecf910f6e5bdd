// A kafkajs client. Arguments: `BOOTSTRAP TOPIC GROUP`. It produces to three partitions and consumes them in a group.
// The first SIGTERM stops the producer and the second stops the consumer. The output has the format of Java's
// VerifiableProducer and VerifiableConsumer.
import kafkajs from 'kafkajs';

const [bootstrap, topic, groupId] = process.argv.slice(2);
// By default kafkajs gives up after five retries.
const retry = { initialRetryTime: 100, maxRetryTime: 500, retries: 100 };
const kafka = new kafkajs.Kafka({
  clientId: 'kafkajs',
  brokers: bootstrap.split(','),
  logLevel: kafkajs.logLevel.NOTHING,
  connectionTimeout: 2_000,
  requestTimeout: 5_000,
  retry,
});
const emit = (event) => process.stdout.write(`${JSON.stringify(event)}\n`);
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
let isStopped = false;
let values = 0;

async function write(producer, partition) {
  while (!isStopped) {
    const value = String(values++);
    try {
      const [metadata] = await producer.send({ topic, acks: -1, messages: [{ value, partition }] });
      emit({ name: 'producer_send_success', value, partition, offset: metadata.baseOffset });
    } catch (reason) {
      emit({ name: 'producer_send_error', value, message: String(reason) });
    }
    await sleep(50);
  }
}

const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner });
const waits = { sessionTimeout: 10_000, heartbeatInterval: 500, maxWaitTimeInMs: 500 };
const consumer = kafka.consumer({ groupId, ...waits, retry }); // A consumer does not inherit its client's retries.
consumer.on(consumer.events.CRASH, ({ payload }) => emit({ name: 'crash', message: String(payload.error) }));
await producer.connect();
await consumer.connect();
await consumer.subscribe({ topic, fromBeginning: true });
await consumer.run({
  autoCommitInterval: 500,
  eachMessage: async ({ partition, message: { offset, value } }) =>
    emit({ name: 'record_data', value: String(value), partition, offset }),
});
const writing = Promise.all([0, 1, 2].map((partition) => write(producer, partition)));
process.on('SIGTERM', async () => {
  if (isStopped) {
    await consumer.disconnect();
    process.exit(0);
  }
  isStopped = true;
  await writing;
  await producer.disconnect();
  emit({ name: 'shutdown_complete' });
});
