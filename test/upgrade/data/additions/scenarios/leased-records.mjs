// The lease journal of a group that is not a queue's, with finished records on both sides of a released one.
import { waitFor } from '../../../wait.mjs';

const PAGES = { topic: 'pages', partition: 0 };
const GROUP_ID = 'indexers';
const VALUES = ['accepted-1', 'released-1', 'accepted-2', 'released-2', 'accepted-3'];

export const textOf = ({ value }) => Buffer.from(value).toString();

export async function write(store) {
  const client = store.newClient();
  (await client.admin().topics.create([{ name: PAGES.topic, partitions: 1 }])).check();
  const producer = client.producer();
  await producer.sendAll(VALUES.map((value) => ({ ...PAGES, value })));
  const records = [];
  const onRecords = (some) => records.push(...some);
  const consumer = client.leaseConsumer({ groupId: GROUP_ID, topics: [PAGES.topic], onRecords });
  await consumer.ready();
  consumer.setDemand(PAGES.topic, VALUES.length);
  await waitFor('the leases', () => records.length === VALUES.length);
  consumer.setDemand(PAGES.topic, 0);
  for (const record of records) {
    if (textOf(record).startsWith('accepted')) consumer.accept(record);
    else consumer.release(record);
  }
  await consumer.flush();
  await consumer.close();
  await producer.send({ ...PAGES, value: 'unread' });
}

/** Continues the group as a share consumer, until it has received the last record. */
export async function acquireAll(store) {
  const consumer = store.newClient().shareConsumer({ groupId: GROUP_ID, acknowledgementMode: 'explicit' });
  consumer.subscribe([PAGES.topic]);
  const records = [];
  await waitFor('the last record', async () => {
    records.push(...(await consumer.poll(100)));
    return records.map(textOf).includes('unread');
  });
  return { consumer, records };
}

export const read = async (store) => (await acquireAll(store)).records.map(textOf);

export const expected = () => ['released-1', 'released-2', 'unread'];
