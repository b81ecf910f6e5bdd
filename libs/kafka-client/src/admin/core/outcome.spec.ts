import { describe, expect, it } from '@jest/globals';
import { KafkaError } from '../../error.js';
import type { TopicPartition } from '../../topic-partition.js';
import { PARTITION } from './keys.js';
import { toSafeInteger, toOptionalInteger } from './numbers.js';
import { Outcomes, failed, succeeded } from './outcome.js';

const rejection = new KafkaError('NOT_LEADER_OR_FOLLOWER', 'it has moved');
const outcomes = new Outcomes<TopicPartition, number>(PARTITION, [
  [{ topic: 'orders', partition: 0 }, succeeded(7)],
  [{ topic: 'orders', partition: 1 }, failed(rejection)],
]);

describe('outcomes', () => {
  it('are looked up by key value', () => {
    expect(outcomes.get({ partition: 0, topic: 'orders' })).toEqual({ ok: true, value: 7 });
    expect(outcomes.value({ topic: 'orders', partition: 0 })).toBe(7);
  });

  it("throw an item's error when its value is read", () => {
    expect(() => outcomes.value({ topic: 'orders', partition: 1 })).toThrow(rejection);
  });

  it('throw MISUSE for an item that was not in the call', () => {
    expect(outcomes.get({ topic: 'orders', partition: 2 })).toBeUndefined();
    expect(() => outcomes.value({ topic: 'orders', partition: 2 })).toThrow(
      '[MISUSE] topic orders/2: this item was not part of the call',
    );
  });

  it('list the items that failed', () => {
    expect(outcomes.failures).toEqual([[{ topic: 'orders', partition: 1 }, rejection]]);
  });

  it('throw the first error from check and values', () => {
    expect(() => outcomes.check()).toThrow(rejection);
    expect(() => outcomes.values()).toThrow(rejection);
  });

  it('iterate in call order', () => {
    expect([...outcomes].map(([{ partition }]) => partition)).toEqual([0, 1]);
    expect(outcomes.keys().map(({ partition }) => partition)).toEqual([0, 1]);
    expect(outcomes.size).toBe(2);
  });

  it('keep their errors when mapped', () => {
    const doubled = outcomes.map((value) => value * 2);
    expect(doubled.value({ topic: 'orders', partition: 0 })).toBe(14);
    expect(doubled.failures.length).toBe(1);
  });
});

describe('int64 conversion', () => {
  it('accepts values up to 2^53 - 1', () => {
    expect(toSafeInteger(2n ** 53n - 1n, 'the offset')).toBe(Number.MAX_SAFE_INTEGER);
  });

  it('rejects larger values', () => {
    expect(() => toSafeInteger(2n ** 53n, 'the offset')).toThrow('[PROTOCOL_VIOLATION] the offset 9007199254740992');
  });

  it('maps negative values to undefined', () => {
    expect(toOptionalInteger(-1n, 'the offset')).toBeUndefined();
    expect(toOptionalInteger(0n, 'the offset')).toBe(0);
  });
});
