// A share group with its config, and with finished records on both sides of a released one.
import { waitFor } from '../../../wait.mjs';

const TASKS = { topic: 'tasks', partition: 0 };
const GROUP = { type: 'group', name: 'task-runners' };
const RESET = 'share.auto.offset.reset';

export async function write(store) {
  const client = store.newClient();
  const admin = client.admin();
  (await admin.topics.create([{ name: TASKS.topic, partitions: 1 }])).check();
  (await admin.configs.alter([{ ...GROUP, set: { [RESET]: 'earliest' } }])).check();
  const producer = client.producer();
  await producer.sendAll(['accept', 'release', 'reject', 'accept'].map((value) => ({ ...TASKS, value })));
  const { consumer, records } = await acquire(client, 4);
  for (const record of records) consumer.acknowledge(record, textOf(record));
  await consumer.close();
  await producer.send({ ...TASKS, value: 'unread' });
}

export async function read(store) {
  const client = store.newClient();
  const admin = client.admin();
  const offsets = await admin.shareGroups.describeOffsets([{ groupId: GROUP.name }]);
  const configs = (await admin.configs.describe([GROUP])).value(GROUP);
  const { records } = await acquire(client, 2);
  return {
    reset: configs.get(RESET).value,
    startOffset: offsets.value(GROUP.name).value(TASKS).startOffset,
    deliveries: records.map((record) => [textOf(record), record.deliveryCount]),
  };
}

export const expected = () => ({
  reset: 'earliest',
  startOffset: 1,
  deliveries: [
    ['release', 2],
    ['unread', 1],
  ],
});

const textOf = ({ value }) => Buffer.from(value).toString();

async function acquire(client, count) {
  const consumer = client.shareConsumer({ groupId: GROUP.name, acknowledgementMode: 'explicit' });
  consumer.subscribe([TASKS.topic]);
  const records = [];
  await waitFor(`${count} records`, async () => records.push(...(await consumer.poll(100))) >= count);
  return { consumer, records };
}
