// The 6,000 leased retries of `v23-leases` after their conversion: a classic group whose commit refers to a lease journal.
import { json, queue } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';

export { expected, read } from './leased-retries.mjs';

export async function write(store) {
  const { bus } = await store.startBus('pings');
  const worker = bus.work(queue('pings', json(), { partitions: 1 }), () => {});
  worker.pause();
  await worker.ready();
  const [admin, groupId] = [store.newClient().admin(), 'pings.workers'];
  await waitFor('a commit that refers to the journal', async () => {
    const commits = (await admin.groups.listOffsets([{ groupId }])).value(groupId);
    return commits.get({ topic: 'pings', partition: 0 })?.value?.metadata?.includes(' journal=');
  });
}
