import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { type TestClient, startTestClient } from '../../test/test-client.js';
import { readRecords } from '../read-records.js';

const MAIL = { topic: 'mail', partition: 0 };
let test: TestClient;

beforeEach(async () => {
  test = await startTestClient();
  const producer = test.client.producer();
  for (const value of ['a', 'b', 'c']) await producer.send({ ...MAIL, value });
});
afterEach(() => test.close());

async function deleteBefore(before: number) {
  (await test.client.admin().topics.deleteRecords([{ ...MAIL, before }])).check();
}

it.each(['earliest', 'latest'] as const)('moves to the end of an emptied log with reset: %s', async (reset) => {
  await deleteBefore(3);
  const consumer = test.client.consumer({ reset });
  await consumer.assign([{ ...MAIL, offset: 0 }]);
  await until('the position has moved', () => consumer.position('mail', 0) !== 0);
  expect(consumer.position('mail', 0)).toBe(3);
});

it.each([
  { before: 1, remaining: [1, 2] },
  { before: 3, remaining: [] },
])('reads the rest of a range that was deleted before offset $before', async ({ before, remaining }) => {
  await deleteBefore(before);
  const range = { startOffsets: new Map([['mail/0', 0]]), ends: new Map([['mail/0', 3]]) };
  const { signal } = new AbortController();
  const offsets: number[] = [];
  for await (const { offset } of readRecords(test.client, [MAIL], { ...range, idleTimeoutMs: 5_000, signal })) {
    offsets.push(offset);
  }
  expect(offsets).toEqual(remaining);
});

it('follows a log from its oldest remaining record with reset: earliest', async () => {
  await deleteBefore(1);
  const range = { startOffsets: new Map([['mail/0', 0]]), idleTimeoutMs: 5_000, signal: AbortSignal.timeout(10_000) };
  const records = readRecords(test.client, [MAIL], { ...range, reset: 'earliest' });
  expect((await records.next()).value?.offset).toBe(1);
  await records.return();
});
