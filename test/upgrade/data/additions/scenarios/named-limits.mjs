// The debts of a named limit: a hold, the sum of two spends, and a debt that is paid before the reader starts.
import { waitFor } from '../../../wait.mjs';
import { HOUR_MS } from '../jobs.mjs';

const GROUP = 'trunkline.limit.model';

const spend = (engine, name, mode, spendMs) =>
  engine.capabilities.rates.spend({ group: GROUP, name, mode, spendMs, slackMs: 1_000 });

export async function write(store) {
  const { engine } = await store.startBus('embeddings');
  await spend(engine, 'held', 'hold', 3 * HOUR_MS);
  await spend(engine, 'spent', 'try', HOUR_MS + 0.25);
  await spend(engine, 'spent', 'charge', HOUR_MS);
  await spend(engine, 'paid', 'try', 30_000);
}

export async function read(store) {
  const { engine } = await store.startBus('embeddings');
  const waitHours = {};
  for (const name of ['held', 'spent', 'paid']) {
    let permit;
    await waitFor(
      () => 'the permit coordinator',
      async () => (permit = await spend(engine, name, 'try', 0).catch(() => undefined)),
    );
    waitHours[name] = Math.ceil(permit.nextMs / HOUR_MS);
  }
  return waitHours;
}

export const expected = () => ({ held: 3, spent: 2, paid: 0 });
