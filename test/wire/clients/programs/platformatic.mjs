// Runs @platformatic/kafka as a process, with the same arguments and output as kafkajs.mjs. A first argument of
// --consumer-protocol selects the consumer group protocol (KIP-848).
import {
  Consumer,
  MessagesStreamFallbackModes,
  MessagesStreamModes,
  Producer,
  stringDeserializers,
  stringSerializers,
} from '@platformatic/kafka';

const usesConsumerProtocol = process.argv[2] === '--consumer-protocol';
const [action, broker, topic, ...rest] = process.argv.slice(usesConsumerProtocol ? 3 : 2);
const emit = (event) => process.stdout.write(`${JSON.stringify(event)}\n`);
const common = { clientId: 'platformatic', bootstrapBrokers: [broker], retries: 20, retryDelay: 100 };

if (action === 'produce') {
  const [count, prefix, codec] = rest;
  const producer = new Producer({
    ...common,
    serializers: stringSerializers,
    idempotent: true,
    autocreateTopics: true,
  });
  const messages = Array.from({ length: Number(count) }, (_, index) => ({
    topic,
    key: `k${index}`,
    value: `${prefix}${index}`,
  }));
  await producer.send({ messages, acks: -1, compression: codec });
  await producer.close();
  emit({ produced: messages.length });
} else {
  const consumer = new Consumer({
    ...common,
    groupId: rest[0],
    deserializers: stringDeserializers,
    ...(usesConsumerProtocol && { groupProtocol: 'consumer' }),
    sessionTimeout: 10_000,
    heartbeatInterval: 500,
    rebalanceTimeout: 10_000,
    autocreateTopics: true,
  });
  const report = ({ assignments }) => {
    const mine = (assignments ?? [])
      .filter((assignment) => assignment.topic === topic)
      .flatMap(({ partitions }) => partitions);
    emit({ assigned: mine });
  };
  if (usesConsumerProtocol) consumer.on('consumer:heartbeat:end', () => report(consumer));
  else consumer.on('consumer:group:join', report);
  const stream = await consumer.consume({
    topics: [topic],
    mode: MessagesStreamModes.COMMITTED,
    fallbackMode: MessagesStreamFallbackModes.EARLIEST,
    autocommit: 100,
    maxWaitTime: 200,
  });
  process.once('SIGTERM', async () => {
    await stream.close();
    await consumer.close(true);
    process.exit(0);
  });
  for await (const { partition, offset, value } of stream) emit({ partition, offset: String(offset), value });
}
