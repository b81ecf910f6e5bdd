// An outbox row whose due time is by the database's clock. Its writer's clock is a century ahead.
import { readFileSync } from 'node:fs';
import { queue, text } from '@trunkline/bus';
import { nodeClock } from '@trunkline/platform';
import { withOutbox } from '../outbox.mjs';

const Reminders = queue('reminders', text());
const CENTURY_MS = 36_500 * 86_400_000;

export function write(store) {
  return withOutbox(
    store,
    { clock: { ...nodeClock, nowMs: () => Date.now() + CENTURY_MS } },
    async ({ pool, outbox }) => {
      await pool.query(outbox.definition);
      await outbox.publish(pool, Reminders, 'pay', { delayMs: 100 });
    },
  );
}

export function read(store) {
  return withOutbox(store, {}, async ({ pool, bus, outbox }) => {
    await pool.query(readFileSync('tables.sql', 'utf8'));
    const job = new Promise((resolve) => bus.work(Reminders, (payload) => resolve({ payload })));
    await bus.start();
    outbox.start();
    return await job;
  });
}

export const expected = () => ({ payload: 'pay' });
