// A @platformatic/kafka client with the same arguments, signals and output as kafkajs.mjs.
import {
  Consumer,
  MessagesStreamFallbackModes,
  MessagesStreamModes,
  Producer,
  stringDeserializers,
  stringSerializers,
} from '@platformatic/kafka';

const [bootstrap, topic, groupId] = process.argv.slice(2);
// By default it gives up after three retries, one second apart.
const common = { clientId: 'platformatic', bootstrapBrokers: bootstrap.split(','), retries: 100, retryDelay: 250 };
const emit = (event) => process.stdout.write(`${JSON.stringify(event)}\n`);
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
let isStopped = false;
let values = 0;

async function write(producer, partition) {
  while (!isStopped) {
    const value = String(values++);
    try {
      const { offsets } = await producer.send({ messages: [{ topic, partition, key: value, value }], acks: -1 });
      emit({ name: 'producer_send_success', value, partition, offset: String(offsets[0].offset) });
    } catch (reason) {
      emit({ name: 'producer_send_error', value, message: describeError(reason) });
    }
    await sleep(50);
  }
}

const describeError = (reason) => [String(reason), ...(reason.errors ?? []).map(describeError)].join('; ');

const producer = new Producer({ ...common, serializers: stringSerializers, idempotent: true });
const newConsumer = () =>
  new Consumer({
    ...common,
    groupId,
    deserializers: stringDeserializers,
    sessionTimeout: 10_000,
    heartbeatInterval: 500,
    rebalanceTimeout: 10_000,
  });
let consumer = newConsumer();
const consume = () =>
  consumer.consume({
    topics: [topic],
    mode: MessagesStreamModes.COMMITTED,
    fallbackMode: MessagesStreamFallbackModes.EARLIEST,
    autocommit: 500,
    maxWaitTime: 500,
  });
let stream = await consume();

/** A stream fails when its retries are exhausted, and the application must then open a new one. */
async function read() {
  for (;;) {
    try {
      for await (const { partition, offset, value } of stream)
        emit({ name: 'record_data', value, partition, offset: String(offset) });
      return;
    } catch (reason) {
      emit({ name: 'crash', message: describeError(reason) });
      await sleep(250);
      stream = await consume().catch(replaceConsumer);
    }
  }
}

/** A consumer never looks for another coordinator if its own has already left the cluster's metadata. */
function replaceConsumer(reason) {
  emit({ name: 'crash', message: `replacing the consumer after: ${reason}` });
  consumer.close(true).catch(() => {});
  consumer = newConsumer();
  return consume();
}

const writing = Promise.all([0, 1, 2].map((partition) => write(producer, partition)));
process.on('SIGTERM', async () => {
  if (isStopped) {
    await stream.close();
    await consumer.close(true);
    process.exit(0);
  }
  isStopped = true;
  await writing;
  await producer.close();
  emit({ name: 'shutdown_complete' });
});
await read();
