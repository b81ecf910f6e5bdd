// The progress summary of a subscriber that has read far past a key whose first event waits for a retry.
import { fixed, json, topic } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';
import { CENTURY_MS } from '../../application.mjs';
import { DELAY_MS } from '../jobs.mjs';

const Postings = topic('postings', json(), { partitions: 1, retentionMs: CENTURY_MS });
/** More than a commit lists as ranges. */
const BLOCKED = 4_200;
const OPTIONS = { retry: { backoff: fixed(DELAY_MS) } };

export async function write(store) {
  const { bus, engine } = await store.startBus('ledger');
  const handle = (event) => {
    if (event === 0) throw new Error('the account is locked');
  };
  await bus.subscribe(Postings, handle, OPTIONS).ready();
  const keyOf = (event) => (event < BLOCKED ? 'locked' : 'other');
  await Promise.all(
    Array.from({ length: BLOCKED + 3 }, (_, event) => bus.publish(Postings, event, { key: keyOf(event) })),
  );
  await waitFor('the commit', async () => (await engine.capabilities.lag('postings', 'postings.ledger')) === BLOCKED);
}

export async function read(store) {
  const { bus } = await store.startBus('ledger');
  const runs = [];
  bus.subscribe(Postings, (event, { attempt }) => void runs.push({ event, attempt }), OPTIONS);
  await waitFor('the blocked events', () => runs.length >= BLOCKED);
  return {
    count: runs.length,
    isInOrder: runs.every(({ event }, index) => event === index),
    isRetry: runs[0].attempt > 1,
  };
}

export const expected = () => ({ count: BLOCKED, isInOrder: true, isRetry: true });
