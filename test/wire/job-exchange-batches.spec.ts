import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { JOB_EXCHANGE_LIMITS } from '@trunkline/kafka-protocol';
import { type TestBroker, startTestBroker } from '@trunkline/test-support';
import {
  OTHER_WORKER,
  RawSession,
  WORKER,
  claim,
  createQueue,
  enqueue,
  errorOf,
  join,
  valuesOf,
} from './job-exchange-fixture.js';

const FAILURE = { kind: 1, error: { code: 'REJECTED', text: 'closed' } };

let test: TestBroker;
let session: RawSession;

beforeEach(async () => {
  test = await startTestBroker();
  await createQueue(test);
  session = new RawSession(test.connect());
  await session.call(join({ leaseMs: 60_000 }));
});
afterEach(() => test.stop());

async function failAll(number: number): Promise<void> {
  const { leases } = await session.call(claim({ number }));
  await session.call({ settle: leases.map(({ token }) => ({ token, ...FAILURE })) });
}

it('retries a batch once, and returns the same outcomes for a repeated call', async () => {
  await enqueue(test, { value: 'a', id: 'a' }, { value: 'b', id: 'b' });
  await failAll(1);
  const jobs = ['a', 'a', 'unknown'].map((id) => ({ id, offset: 0 })).concat({ id: 'b', offset: 0 });
  const retry = async (attemptId: typeof WORKER) => (await session.call({ retryEach: { attemptId, jobs } })).counts;
  expect(await retry(WORKER)).toEqual([1, 0, 0, 0]);
  await failAll(2);
  expect(await retry(WORKER)).toEqual([1, 0, 0, 0]);
  expect(await session.counts()).toMatchObject({ waiting: 0 });
  expect(await retry(OTHER_WORKER)).toEqual([1, 0, 0, 0]);
  expect(await session.counts()).toMatchObject({ waiting: 1 });
});

const retries = (count: number, offset: number) => ({
  retryEach: { attemptId: WORKER, jobs: Array.from({ length: count }, () => ({ id: 'a', offset })) },
});

it.each([
  ['too many retries', retries(JOB_EXCHANGE_LIMITS.retriesMax + 1, 0)],
  ['a retry at a negative offset', retries(1, -1)],
  ['a dead letter at no offset', { settle: [{ token: 1, ...FAILURE, letter: { offset: NaN, timestampMs: 1 } }] }],
])('rejects %s', async (_, operation) => {
  expect(errorOf(await session.call(operation))).toBe('INVALID_REQUEST');
});

it('leaves records with large headers out of a list', async () => {
  for (const id of 'abcde') await enqueue(test, { value: id, id, pad: 800_000 });
  const page = { order: 1, states: [1], kind: null, limit: 10, afterId: null, afterOffset: -1, withRecords: true };
  const result = await session.call({ listStates: page });
  expect({ values: valuesOf(result), times: result.recordTimes }).toEqual({
    values: ['a', 'b', 'c'],
    times: [1, 1, 1, -1, -1],
  });
});
