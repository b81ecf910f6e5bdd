import { beforeEach, expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { RecordBatch, buildBatch } from '@trunkline/kafka-records';
import { AWAITED_RETRIES_MAX, AwaitedRetries, RETRY_WAIT_MS } from './awaited-retries.js';

const TARGET = { connectionId: 1, topic: 'orders', index: 0, log: undefined };
const NOT_LEADER = 'NOT_LEADER_OR_FOLLOWER';
let nowMs = 0;
let retries: AwaitedRetries;
beforeEach(() => void (retries = new AwaitedRetries({ monotonicMs: () => nowMs })));

function bytesOf(baseSequence: number, producer = {}) {
  const options = { crc32c, codecs: compression, producerId: 7n, producerEpoch: 0, baseSequence, ...producer };
  return buildBatch([{ value: utf8('v'), timestampMs: 1 }], options);
}

/** `changes` apply to the target and to the producer. */
function accepts(sequence: number, changes = {}) {
  const [target, bytes] = [{ ...TARGET, ...changes }, bytesOf(sequence, changes)];
  try {
    retries.check(target, RecordBatch.parse(bytes));
    return true;
  } catch (error) {
    expect(error).toMatchObject({ code: 'NOT_ENOUGH_REPLICAS' });
    retries.rejected(target, bytes, 'NOT_ENOUGH_REPLICAS');
    return false;
  }
}

it.each([
  [0, 1],
  [77, 90],
  [0x7fff_ffff, 0],
])('awaits the retry of sequence %i before it accepts %i', (first, second) => {
  for (const sequence of [second, first, second]) retries.rejected(TARGET, bytesOf(sequence), NOT_LEADER);
  const outcomes = { early: accepts(second), retry: accepts(first), next: accepts(second) };
  expect(outcomes).toEqual({ early: false, retry: true, next: true });
});

it.each([
  ['another connection', { connectionId: 2 }],
  ['another topic', { topic: 'other' }],
  ['another partition', { index: 1 }],
  ['another producer', { producerId: 8n }],
  ['a new epoch', { producerEpoch: 1 }],
  ['a producer that the log has come to know', { log: { transactions: { producer: () => ({}) } } }],
])('does not delay %s', (_, changes) => {
  retries.rejected(TARGET, bytesOf(0), NOT_LEADER);
  expect({ changed: accepts(1, changes), same: accepts(1) }).toEqual({ changed: true, same: false });
});

it('awaits no batch that failed permanently or cannot be parsed', () => {
  for (const code of ['INVALID_RECORD', 'MESSAGE_TOO_LARGE']) retries.rejected(TARGET, bytesOf(0), code);
  for (const records of [null, bytesOf(0).subarray(0, 62)]) retries.rejected(TARGET, records, NOT_LEADER);
  expect(accepts(1)).toBe(true);
});

it('stops waiting some time after the last attempt, although later batches keep arriving', () => {
  for (let attempt = 0; attempt < 2; attempt++) {
    retries.rejected(TARGET, bytesOf(0), NOT_LEADER);
    nowMs += RETRY_WAIT_MS - 1;
    expect(accepts(1)).toBe(false);
  }
  nowMs += 1;
  expect(accepts(2)).toBe(true);
});

it('forgets the oldest batch at its limit', () => {
  const bytes = bytesOf(0);
  for (let index = 0; index <= AWAITED_RETRIES_MAX; index++) retries.rejected({ ...TARGET, index }, bytes, NOT_LEADER);
  expect({ oldest: accepts(1), next: accepts(1, { index: 1 }) }).toEqual({ oldest: true, next: false });
});
