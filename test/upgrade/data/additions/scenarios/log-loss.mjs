// The hidden topic config that records an unclean election, and a commit beyond the records that survived it.
import { waitFor } from '../../../wait.mjs';

/** It stops nodes, so it needs a cluster of its own. */
export const NODES = 3;
const PARTITION = { topic: 'shortened', partition: 0 };
const GROUP = 'shortened-reader';

export async function write({ host, newClient }) {
  const client = newClient();
  const [admin, producer] = [client.admin(), client.producer()];
  const send = (...values) => producer.sendAll(values.map((value) => ({ ...PARTITION, value })));
  const commit = async (offset) => (await admin.groups.alterOffsets(GROUP, [{ ...PARTITION, offset }])).check();
  const topic = { name: PARTITION.topic, assignments: [[2, 3]], configs: { 'min.insync.replicas': '1' } };
  (await admin.topics.create([topic])).check();
  await send('kept');
  await commit(1);
  await host.stop(3);
  await send('lost', 'lost');
  await commit(3);
  await host.crash(2);
  await host.restart(3);
  await waitFor('the partition to be offline', () => host.leaderOf(topic.name) === undefined);
  (await admin.cluster.electLeaders('unclean', [PARTITION])).check();
  await host.restart(2);
  await send('new', 'new', 'new');
  await host.waitUntilHealthy();
}

export async function read({ newClient }) {
  const offsets = await newClient()
    .admin()
    .groups.listOffsets([{ groupId: GROUP }]);
  return { offset: offsets.value(GROUP).value(PARTITION).offset };
}

export const expected = () => ({ offset: 1 });
