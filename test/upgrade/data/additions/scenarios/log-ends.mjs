// The ends of the logs, which a broker that shuts down adds to its checkpoint of the high watermarks.
import { readFileSync } from 'node:fs';
import { text, topic } from '@trunkline/bus';

const Readings = topic('readings', text(), { partitions: 1 });

export async function write(store) {
  const { bus } = await store.startBus('readings');
  for (const reading of ['first', 'second']) await bus.publish(Readings, reading);
}

/** Returns the columns of the topic's row, from its high watermark on. */
export function inspectFiles() {
  const [, topicId] = /topic_id: (\S+)/.exec(readFileSync(`broker/${Readings.name}-0/partition.metadata`, 'utf8'));
  const rows = readFileSync('broker/watermark-checkpoint', 'utf8').split('\n');
  return rows
    .find((row) => row.startsWith(topicId))
    .split(' ')
    .slice(2);
}

export async function read(store, offsets) {
  const { bus } = await store.startBus('readings');
  await bus.publish(Readings, 'third');
  const stored = await Array.fromAsync(bus.history(Readings));
  return { offsets, readings: stored.map(({ payload }) => payload) };
}

export const expected = () => ({ offsets: ['2', '2'], readings: ['first', 'second', 'third'] });
