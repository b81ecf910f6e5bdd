// The dead letters of two broadcast subscribers of one topic, which their `group` keeps apart.
import { text, topic } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';

const Changes = topic('changes', text(), { partitions: 1 });
/** The event at which each subscriber fails. */
const FAILING = { cache: 'price', search: 'title' };
const GROUPS = Object.keys(FAILING);

const deadLettersOf = (bus, group) => bus.deadLetters(`changes.gateway.${group}.broadcast`);
const subscribe = (bus, group, handler) => {
  return bus.subscribe(Changes, handler, { broadcast: true, group, retry: { attempts: 1 } }).ready();
};

/** On a single node, pattern-note.mjs denies this right at first. The dead letters must stay open meanwhile. */
function unlessDenied(error) {
  if (!/a redrive needs Write on .*trunkline\.pauses/.test(error.message)) throw error;
  return false;
}

export async function write(store) {
  const { bus } = await store.startBus('gateway');
  for (const group of GROUPS) {
    await subscribe(bus, group, (event) => {
      if (event === FAILING[group]) throw new Error(`${group} is unavailable`);
    });
  }
  for (const event of Object.values(FAILING)) await bus.publish(Changes, event);
  for (const group of GROUPS) {
    const box = deadLettersOf(bus, group);
    await waitFor(`the dead letter of ${group}`, async () => (await Array.fromAsync(box.list())).length > 0);
  }
}

export async function read(store) {
  const { bus } = await store.startBus('gateway');
  const found = Object.fromEntries(GROUPS.map((group) => [group, { errors: [], events: [] }]));
  for (const group of GROUPS) await subscribe(bus, group, (event) => void found[group].events.push(event));
  for (const group of GROUPS) {
    const box = deadLettersOf(bus, group);
    for await (const { error } of box.list()) found[group].errors.push(error.text);
    await waitFor('the right to redrive', () => box.redrive().then(() => true, unlessDenied));
  }
  await waitFor('the redriven events', () => GROUPS.every((group) => found[group].events.length > 0));
  await bus.publish(Changes, 'last');
  await waitFor('the last event', () => GROUPS.every((group) => found[group].events.includes('last')));
  return found;
}

export const expected = () => ({
  cache: { errors: ['cache is unavailable'], events: ['price', 'last'] },
  search: { errors: ['search is unavailable'], events: ['title', 'last'] },
});
