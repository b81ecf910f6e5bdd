// The first start of a pattern without `from`, whose only topic appeared after it had stopped.
import { text, topic, topicPattern } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';

const Branches = topicPattern(/^branch\./, text());

export async function write(store) {
  const { bus } = await store.startBus('audit');
  await bus.subscribe(Branches, () => {}).ready();
  await bus.drain(10_000);
  const { bus: sender } = await store.startBus('branches');
  await sender.publish(topic('branch.north', text(), { partitions: 1 }), 'opened');
}

/** The reader starts an hour later, when a pattern without a stored start would have to state `from`. */
export async function read(store) {
  const { bus } = await store.startBus('audit', { clock: store.clockAhead(3_600_000) });
  const events = [];
  await bus.subscribe(Branches, (event) => void events.push(event)).ready();
  await waitFor('the event', () => events.length > 0);
  return events;
}

export const expected = () => ['opened'];
