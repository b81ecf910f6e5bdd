// Output, errors, progress and a checkpoint that a broker has offloaded to the queue's log.
import { fixed, json, queue } from '@trunkline/bus';
import { keptForever } from '../jobs.mjs';

/** So small that the filler's output starts a sweep. */
export const WRITER_SETTINGS = { 'trunkline.job.store.max.bytes': '1000000' };

const Drafts = keptForever(queue('drafts', json(), { tracked: true, output: json(), result: json(), partitions: 1 }));
const NOTE = 'the second paragraph of the third chapter, after the café scene';

async function draft(id, message) {
  if (id === 'filler')
    return (await Promise.all(Array.from({ length: 700 }, () => message.emit('x'.repeat(200))))).length;
  await message.emit(`attempt ${message.attempt}`);
  await message.progress(NOTE);
  await message.saveCheckpoint(NOTE);
  throw new Error(`outage ${message.attempt}`);
}

export async function write(store) {
  const { bus } = await store.startBus('drafts');
  const worker = bus.work(Drafts, draft, { retry: { attempts: 2, backoff: fixed(1) } });
  for (const id of ['failed', 'filler']) {
    await bus.enqueue(Drafts, id, { id });
    await Promise.allSettled([bus.job(Drafts, id).result()]);
  }
  await worker.close();
}

export async function read(store) {
  const { bus } = await store.startBus('drafts');
  const job = bus.job(Drafts, 'failed');
  const { error, progress } = await job.status();
  const output = (await Array.fromAsync(job.watch())).filter(({ type }) => type === 'output').map(({ value }) => value);
  await job.retry();
  bus.work(Drafts, (_, { checkpoint }) => checkpoint);
  return { error: /outage \d/.exec(error.text)?.[0], progress, output, checkpoint: await job.result() };
}

export const expected = () => ({
  error: 'outage 2',
  progress: NOTE,
  output: ['attempt 1', 'attempt 2'],
  checkpoint: NOTE,
});
