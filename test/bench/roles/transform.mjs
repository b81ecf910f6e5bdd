// Consume-transform-produce with Trunkline's client: each transaction forwards a few records and commits their offset.
import { KafkaClient } from '@trunkline/kafka-client';
import { silentLogger } from '@trunkline/kernel';
import { NodeNetwork, crc32c, nodeClock, nodeRandom } from '@trunkline/platform';
import { args, nowMs, sendToParent } from '../lib/measure.mjs';

const { port, name, recordsPerTransaction, warmMs, measureMs } = args();
const [input, output] = [`${name}.in`, `${name}.out`];
const REFILL_RECORDS = 20_000;
const ports = { network: new NodeNetwork(), clock: nodeClock, random: nodeRandom, crc32c, logger: silentLogger };
const client = new KafkaClient({ bootstrap: `127.0.0.1:${port}` }, ports);
(await client.admin().topics.create([input, output].map((topic) => ({ name: topic, partitions: 1 })))).check();

const source = client.producer();
const value = Buffer.alloc(100, 'a');
let unread = 0;
async function refill() {
  unread += REFILL_RECORDS;
  await source.sendAll(Array.from({ length: REFILL_RECORDS }, () => ({ topic: input, value })));
}

const consumer = client.consumer({ reset: 'earliest', isolationLevel: 'read_committed', autoCommitIntervalMs: 0 });
await consumer.subscribe({ groupId: name, topics: [input] });
const producer = client.producer({ transactionalId: name });
await producer.initTransactions();

const polled = [];
async function transact() {
  if (unread < REFILL_RECORDS / 2) await refill();
  while (polled.length < recordsPerTransaction) polled.push(...(await consumer.poll(500)));
  const records = polled.splice(0, recordsPerTransaction);
  unread -= records.length;
  await producer.transaction(async () => {
    await producer.sendAll(records.map((record) => ({ topic: output, value: record.value.toReversed() })));
    const next = { topic: input, partition: 0, offset: records.at(-1).offset + 1 };
    await producer.sendOffsetsToTransaction([next], consumer.groupMetadata);
  });
}

async function ratePerSecond(durationMs) {
  const startedMs = nowMs();
  let count = 0;
  for (; nowMs() - startedMs < durationMs; count++) await transact();
  return (count / (nowMs() - startedMs)) * 1e3;
}

await transact();
await ratePerSecond(warmMs);
const perSecond = await ratePerSecond(measureMs);
await client.close();
sendToParent({ perSecond });
