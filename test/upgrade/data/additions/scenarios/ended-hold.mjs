// Two holds of a named limit, of which one was ended.
import { limit } from '@trunkline/bus';
import { HOUR_MS } from '../jobs.mjs';

const NAMES = ['ended', 'held'];
const crm = () => limit('crm', { perMs: 10_000, runs: 100 });

export async function write(store) {
  const { bus, engine } = await store.startBus('contacts');
  for (const name of NAMES) {
    const hold = { group: 'trunkline.limit.crm', name: `held/${name}`, mode: 'hold', spendMs: HOUR_MS, slackMs: 0 };
    await engine.capabilities.rates.spend(hold);
  }
  await bus.hold(crm(), 'ended').end();
}

export async function read(store) {
  const { bus } = await store.startBus('contacts');
  const isHeld = async (name) => [name, (await bus.hold(crm(), name).untilMs()) !== undefined];
  return Object.fromEntries(await Promise.all(NAMES.map(isHeld)));
}

export const expected = () => ({ ended: false, held: true });
