// A group's record of an event whose handler was still running when its bus closed.
import { text, topic } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';
import { forever } from '../jobs.mjs';

const Scans = topic('scans', text(), { partitions: 1 });

export async function write(store) {
  const { bus } = await store.startBus('archive');
  let hasStarted = false;
  await bus.subscribe(Scans, () => ((hasStarted = true), forever())).ready();
  await bus.publish(Scans, 'page');
  await waitFor('the run', () => hasStarted);
  await bus.close();
}

export async function read(store) {
  const { bus } = await store.startBus('archive');
  const runs = [];
  const handler = bus.subscribe(Scans, (scan, { attempt }) => void runs.push([scan, attempt]));
  await waitFor('the repeat', () => runs.length > 0);
  return { runs, repeated: handler.health().repeated };
}

export const expected = () => ({ runs: [['page', 1]], repeated: 1 });
