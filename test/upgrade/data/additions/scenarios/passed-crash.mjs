// The commit of a subscriber that took over from a crashed one, and stopped before it delivered an event.
import { text, topic } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';

const Scans = topic('scans', text(), { partitions: 1 });
const GROUP = 'scans.archive';
const PARTITION = { topic: 'scans', partition: 0 };

export async function write(store) {
  const { bus: sender } = await store.startBus('scanner');
  await sender.publish(Scans, 'interrupted');
  // A crashed owner leaves its name in the commit.
  const { groups } = store.newClient().admin();
  (await groups.alterOffsets(GROUP, [{ ...PARTITION, offset: 0, metadata: 'trunkline holder=first' }])).check();
  const { bus } = await store.startBus('archive');
  await bus.group(Scans).pause();
  const handler = bus.subscribe(Scans, () => {});
  await waitFor('the partition', () => handler.health().assigned.length > 0);
  await bus.drain(10_000);
  const { metadata } = (await groups.listOffsets([{ groupId: GROUP }])).value(GROUP).value(PARTITION);
  if (!metadata.includes('holder=crashed-')) throw new Error(`the commit has no time of a crash: ${metadata}`);
}

export async function read(store) {
  const { bus } = await store.startBus('archive');
  await bus.group(Scans).resume();
  const handler = bus.subscribe(Scans, () => {});
  await waitFor('the event', () => handler.health().handled === 1);
  return { repeated: handler.health().repeated };
}

export const expected = () => ({ repeated: 1 });
