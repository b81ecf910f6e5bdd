import { expect, it } from '@jest/globals';
import { nodeClock } from '@trunkline/platform';
import { KafkaError } from '../error.js';
import { DedupePartitionWriter } from './dedupe-partition-writer.js';

it.each([
  ['just before it', 29_000, 'KAFKA_STORAGE_ERROR'],
  ['long before it', 1_000, undefined],
])('explains a timeout only with a recent rejection: %s', async (_, rejectedAtMs, expected) => {
  let nowMs = 0;
  const attempts = [
    { endsAtMs: rejectedAtMs, error: new KafkaError('KAFKA_STORAGE_ERROR', 'the disk is almost full') },
    { endsAtMs: 30_000, error: new KafkaError('TIMED_OUT', 'no response') },
  ];
  const cluster = {
    ports: { clock: { ...nodeClock, monotonicMs: () => nowMs } },
    topic: async () => ({ partitions: [{ leader: 1 }] }),
    invalidateLeader: () => {},
    request: async () => {
      const { endsAtMs, error } = attempts.shift()!;
      nowMs = endsAtMs;
      throw error;
    },
  };
  const writer = new DedupePartitionWriter({ cluster, requestTimeoutMs: 30_000, flush: () => undefined }, 'mail', 0);
  const error = await new Promise((done) => {
    writer.queue.push({ record: { key: null }, windowMs: 60_000, sizeBytes: 1, deadlineMs: 30_000, done });
    void writer.drain(() => {});
  });
  expect([error.code, error.cause?.code]).toEqual(['TIMED_OUT', expected]);
});
