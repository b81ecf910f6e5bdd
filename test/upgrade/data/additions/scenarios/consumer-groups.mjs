// KIP-848 groups: one whose member was running, and an empty one with a committed offset.
import { waitFor } from '../../../wait.mjs';

const VISITS = { topic: 'visits', partition: 0 };

export async function write(store) {
  const client = store.newClient();
  (await client.admin().topics.create([{ name: VISITS.topic, partitions: 1 }])).check();
  const producer = client.producer();
  await producer.sendAll(['read-1', 'read-2'].map((value) => ({ ...VISITS, value })));
  await consume(client, { groupId: 'running', instanceId: 'visits-1' });
  const { consumer } = await consume(client, { groupId: 'stopped' });
  await consumer.commit();
  await consumer.close();
  await producer.sendAll(['unread-1', 'unread-2'].map((value) => ({ ...VISITS, value })));
}

export async function read(store) {
  const client = store.newClient();
  const groups = await client.admin().groups.describe(['running', 'stopped']);
  const summaries = groups.values().map(({ type, state, members }) => ({
    type,
    state,
    members: members.map(({ groupInstanceId, subscribedTopics, assignment }) => {
      return { groupInstanceId, subscribedTopics, partitions: assignment.map(({ partitions }) => partitions) };
    }),
  }));
  summaries.sort((a, b) => b.members.length - a.members.length);
  return { groups: summaries, values: (await consume(client, { groupId: 'stopped' })).values };
}

export const expected = () => ({
  groups: [
    {
      type: 'consumer',
      state: 'Stable',
      members: [{ groupInstanceId: 'visits-1', subscribedTopics: ['visits'], partitions: [[0]] }],
    },
    { type: 'consumer', state: 'Empty', members: [] },
  ],
  values: ['unread-1', 'unread-2'],
});

async function consume(client, group) {
  const consumer = client.consumer({ reset: 'earliest', autoCommitIntervalMs: 0 });
  await consumer.subscribe({ ...group, topics: [VISITS.topic], protocol: 'consumer' });
  const records = [];
  await waitFor('two records', async () => records.push(...(await consumer.poll(100))) >= 2);
  return { consumer, values: records.map(({ value }) => Buffer.from(value).toString()) };
}
