// A completed job whose result was too large to store.
import { queue, text } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';

const Reports = queue('statements', text(), { tracked: true, partitions: 1, result: text() });
const Monthly = Reports.jobKind('monthly', text());

export async function write(store) {
  const { bus } = await store.startBus('statements', { claims: undefined });
  bus.work(Monthly, () => 'x'.repeat(2_000_000));
  await bus.enqueue(Monthly, 'may', { id: 'may' });
  await waitFor('the job', async () => (await bus.job(Monthly, 'may').status())?.state === 'completed');
  await bus.drain(10_000);
}

export async function read(store) {
  const { bus } = await store.startBus('statements');
  const job = bus.job(Monthly, 'may');
  const reason = await job.result().catch(({ message }) => /its result was not stored/.exec(message)?.[0] ?? message);
  return { state: (await job.status()).state, reason };
}

export const expected = () => ({ state: 'completed', reason: 'its result was not stored' });
