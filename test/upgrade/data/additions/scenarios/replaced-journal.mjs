// The group of `leased-records` after a share consumer has continued it: share update records follow its lease journal.
import { acquireAll, textOf } from './leased-records.mjs';

export { read } from './leased-records.mjs';

export async function write(store) {
  const { consumer, records } = await acquireAll(store);
  // The start offset stays, so only the update records say that this record is finished.
  for (const record of records) consumer.acknowledge(record, textOf(record) === 'released-2' ? 'accept' : 'release');
  await consumer.close();
}

export const expected = () => ['released-1', 'unread'];
