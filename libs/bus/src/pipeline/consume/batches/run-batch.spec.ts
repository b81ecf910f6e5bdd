import { expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { text } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';
import { BatchFailed } from './run-batch.js';

const Job = queue('job', text(), { partitions: 1, retry: { attempts: 1 } });
const error = new Error('declined');

it.each([
  ['an index as a string', new Map([['0', error]])],
  ['an index beyond the batch', new Map([[2, error]])],
  ['the -1 of a failed indexOf', new Map([[-1, error]])],
  ['an array in place of a map', [error]],
])('a BatchFailed with %s fails the whole batch', async (_, failures) => {
  const harness = new BusWorld();
  const bus = harness.bus();
  const handler = (): never => {
    throw new BatchFailed(failures as never);
  };
  const worker = bus.work(Job, handler, { batch: { size: 2 } });
  await bus.start();
  await Promise.all([bus.enqueue(Job, 'a'), bus.enqueue(Job, 'b')]);
  await harness.pass(1_000);
  expect(worker.health()).toMatchObject({ handled: 0, deadLettered: 2, inFlight: 0 });
  const reasons: string[] = [];
  for await (const letter of bus.deadLetters('job.workers').list()) reasons.push(letter.error.text);
  expect(reasons).toEqual(Array(2).fill(expect.stringContaining('indexes from 0 to 1')));
  await harness.close();
});
