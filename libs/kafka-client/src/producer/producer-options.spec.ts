import { describe, expect, it } from '@jest/globals';
import { producerSettings } from './producer-options.js';

describe('producer options', () => {
  it('default to idempotence with acks from all replicas', () => {
    expect(producerSettings()).toMatchObject({ acks: -1, idempotent: true, maxInFlightRequests: 5, lingerMs: 0 });
  });

  it('default to no idempotence with fewer acks', () => {
    expect(producerSettings({ acks: 1 }).idempotent).toBe(false);
  });

  it('treat undefined as the default', () => {
    expect(producerSettings({ lingerMs: undefined } as never).lingerMs).toBe(0);
  });

  it('are frozen', () => {
    expect(Object.isFrozen(producerSettings())).toBe(true);
  });

  it.each([
    [{ lingerMs: -1 }, 'invalid lingerMs: -1; use an integer from 0 to 60000'],
    [{ maxBatchBytes: 1.5 }, 'invalid maxBatchBytes: 1.5'],
    [{ acks: 2 as never }, 'invalid acks: 2; use -1, 0 or 1'],
    [{ compression: 'rar' as never }, 'invalid compression: rar; use none, gzip, snappy, lz4, zstd'],
    [{ acks: 1 as const, idempotent: true }, 'invalid acks: 1; use -1 when idempotent is true'],
    [{ maxInFlightRequests: 6 }, 'invalid maxInFlightRequests: 6; use at most 5 when idempotent is true'],
    [{ transactionalId: '' }, 'use a non-empty string'],
    [{ transactionalId: 'x', idempotent: false }, 'true for a producer with a transactionalId'],
  ])('reject %j with the reason', (options, text) => {
    expect(() => producerSettings(options)).toThrow(text);
    expect(() => producerSettings(options)).toThrow('[MISUSE] producer options');
  });
});
