import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';

let harness: BusWorld;
beforeEach(() => void (harness = new BusWorld()));
afterEach(() => harness.close());

async function finishWhileWatched() {
  const Reports = queue('reports', json<number>(), { tracked: true, output: json<number>(), keepFinishedMs: 0 });
  const bus = harness.bus('shop');
  await bus.start();
  const job = bus.job(Reports, (await bus.enqueue(Reports, 7)).id);
  const watch = job.watch();
  const { cursor } = (await watch.next()).value;
  bus.work(Reports, (row, message) => message.emit(row));
  await harness.pass(100);
  return { job, watch, cursor };
}

it('keeps a job that is not retained for a reader that is busy for minutes', async () => {
  const { watch } = await finishWhileWatched();
  await harness.pass(300_000);
  const values: unknown[] = [];
  for await (const { value } of watch) values.push(value);
  expect(values).toEqual([7, 'completed']);
});

it('drops the job once its reader has left', async () => {
  const { job, watch, cursor } = await finishWhileWatched();
  await watch.return!();
  await harness.pass(31_000);
  await expect(job.watch({ after: cursor }).next()).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' });
});
