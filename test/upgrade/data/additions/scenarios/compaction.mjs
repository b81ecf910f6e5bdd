// A topic that has been compacted, with the progress of its compaction.
import { json, topic } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';

const Stock = topic('stock', json(), { partitions: 1, compact: true, tombstones: true });
const CONFIGS = { 'cleanup.policy': 'compact', 'segment.ms': '300', 'min.cleanable.dirty.ratio': '0.01' };

export async function write(store) {
  if (store.host !== undefined) {
    const admin = store.newClient().admin();
    (await admin.topics.create([{ name: Stock.name, partitions: 1, configs: CONFIGS }])).check();
  }
  const { bus } = await store.startBus('stock');
  for (const [index, key] of ['anvil', 'anvil', 'bolt', 'chain', 'anvil'].entries()) {
    await bus.publish(Stock, 10 + index, { key });
  }
  await bus.publish(Stock, null, { key: 'bolt' });
  await compactedValues(store);
}

export async function read(store) {
  const { bus } = await store.startBus('stock');
  const table = bus.table(Stock);
  await table.ready();
  const found = { table: Object.fromEntries(table), stored: await values(bus) };
  await bus.publish(Stock, 20, { key: 'chain' });
  return { ...found, compactedAgain: await compactedValues(store) };
}

export const expected = () => ({
  table: { anvil: 14, chain: 13 },
  stored: ['3: chain=13', '4: anvil=14'],
  compactedAgain: ['4: anvil=14', '6: chain=20'],
});

/** Leaves out tombstones, which Redis expires by its own clock. */
async function values(bus) {
  const records = (await Array.fromAsync(bus.history(Stock))).filter(({ payload }) => payload !== null);
  return records.map(({ payload, message }) => `${message.offset}: ${message.key}=${payload}`);
}

async function compactedValues(store) {
  // The Redis engine compacts a topic when it first uses it, and then only every ten seconds.
  const { bus } = await store.startBus('stock');
  let found;
  await waitFor('compaction', async () => (found = await values(bus)).length <= 2);
  return found;
}
