import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { startTestBroker, type TestBroker, until } from '@trunkline/test-support';
import { jobsOf, TestQueue } from '../../test/test-queue.js';

const BATCH = 100;
let node: TestBroker;
const queue = new TestQueue(() => node, 'jobs');
const memoryBytes = () => node.broker.components.jobs.stats().memoryBytes;
const progressOf = (index: number) => JSON.stringify(`é ${index} ${'p'.repeat(900)}`);

beforeEach(async () => {
  node = await startTestBroker({ config: { 'trunkline.job.store.max.bytes': '1000000000' } });
  await queue.create();
});
afterEach(() => node.stop());

/** Each job takes about 2.2 KB as objects, and half of that when it is packed. */
async function complete(from: number, to: number): Promise<void> {
  for (let first = from; first < to; first += BATCH) {
    await queue.add(jobsOf(BATCH, (index) => ({ id: `${first + index}`, value: '' })));
    const leases = await queue.claim();
    await queue.run((jobs, now) => {
      for (const [index, { token }] of leases.entries()) {
        jobs.progress(token, progressOf(first + index));
        jobs.settle({ kind: 'complete', token }, now);
      }
    });
  }
}

it('packs the details of finished jobs far below the memory limit, and still counts and returns them', async () => {
  await complete(0, 3_500);
  const unpackedBytes = memoryBytes();
  expect(unpackedBytes).toBeGreaterThan(7_000_000);
  await complete(3_500, 4_500);
  await until('the details are packed', () => memoryBytes() < unpackedBytes);
  const { jobCount, backlog } = node.broker.components.jobs;
  expect({ jobCount, backlog }).toEqual({ jobCount: 4_500, backlog: 0 });
  const expected = { state: 'completed', progress: progressOf(7) };
  expect(await queue.lookup('7')).toMatchObject(expected);
  await node.restart();
  expect(await queue.lookup('7')).toMatchObject(expected);
});
