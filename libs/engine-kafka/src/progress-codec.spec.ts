import { expect, it } from '@jest/globals';
import type { Progress } from '@trunkline/bus/engine';
import * as fc from 'fast-check';
import { MAX_METADATA_LENGTH, decodeCrashRecord } from './crash-record.js';
import { decodeProgress, withProgress } from './progress-codec.js';

const NOTHING: Progress = { finished: [], retries: [] };
const NOW_MS = 1_766_600_000_000;
const PROGRESS: Progress = {
  finished: [
    { from: 101, until: 150 },
    { from: 151, until: 1_000 },
  ],
  retries: [
    { offset: 100, attempt: 2, dueMs: NOW_MS + 60_000, failures: { count: 1, firstMs: NOW_MS } },
    { offset: 150, attempt: 3, dueMs: NOW_MS + 5 },
  ],
};

it('follows the crash record, and both round-trip', () => {
  const text = withProgress('trunkline holder=a begun=150 deaths=150:2', 100, PROGRESS);
  expect(text).toMatch(/^trunkline holder=a begun=150 deaths=150:2 at=100 done=\w+ again=[\w-]+\.$/);
  expect(decodeProgress(100, text)).toEqual(PROGRESS);
  expect(decodeCrashRecord(text)).toEqual({ holder: 'a', begun: [150], crashes: new Map([[150, 2]]) });
});

it('adds nothing if there is no progress', () => {
  expect(withProgress('', 5, NOTHING)).toBe('');
  expect(withProgress('trunkline holder=a', 5, NOTHING)).toBe('trunkline holder=a');
  expect(decodeProgress(5, 'trunkline holder=a')).toEqual(NOTHING);
});

it('is ignored at another offset, in foreign metadata, and if it is truncated', () => {
  const text = withProgress('trunkline holder=a', 100, PROGRESS);
  expect(decodeProgress(99, text)).toEqual(NOTHING);
  for (let length = 0; length < text.length; length++)
    expect(decodeProgress(100, text.slice(0, length))).toEqual(NOTHING);
  for (const other of [
    'by hand',
    `${text} `,
    'trunkline at=100 done=B.',
    'trunkline at=100 done=g.',
    'trunkline at=100 again=BB.',
  ]) {
    expect(decodeProgress(100, other)).toEqual(NOTHING);
  }
});

const gap = fc.record({ open: fc.integer({ min: 1, max: 40 }), done: fc.integer({ min: 1, max: 100_000 }) });
const retry = fc.record({
  after: fc.integer({ min: 1, max: 500 }),
  attempt: fc.integer({ min: 2, max: 1_000 }),
  dueMs: fc.integer({ min: 0, max: 31_622_400_000 }),
  failures: fc.option(fc.record({ count: fc.nat(100), firstMs: fc.nat(86_400_000) }), { nil: undefined }),
});

it('always fits in the commit metadata, keeping a prefix of the ranges and retries', async () => {
  const known = fc.tuple(
    fc.nat(Number.MAX_SAFE_INTEGER - 200_000_000_000),
    fc.array(gap, { maxLength: 1_500 }),
    fc.array(retry, { maxLength: 1_000 }),
  );
  const run = ([position, gaps, waiting]: typeof known extends fc.Arbitrary<infer T> ? T : never): void => {
    let [end, offset] = [position, position];
    const finished = gaps.map(({ open, done }) => ({ from: end + open, until: (end += open + done) }));
    const retries = waiting.map(({ after, attempt, dueMs, failures }) => {
      offset += after;
      const since = failures && { failures: { count: failures.count, firstMs: NOW_MS + failures.firstMs } };
      return { offset, attempt, dueMs: NOW_MS + dueMs, ...since };
    });
    const text = withProgress('trunkline holder=a', position, { finished, retries });
    expect(text.length).toBeLessThanOrEqual(MAX_METADATA_LENGTH);
    const read = decodeProgress(position, text);
    expect(read).toEqual({
      finished: finished.slice(0, read.finished.length),
      retries: retries.slice(0, read.retries.length),
    });
    expect(read.finished.length).toBeGreaterThanOrEqual(Math.min(finished.length, 500));
    expect(read.retries.length).toBeGreaterThanOrEqual(Math.min(retries.length, 40));
  };
  await fc.assert(fc.property(known, run), { numRuns: 200 });
});

it('rounds a fractional due time up', () => {
  const finished = [{ from: 8, until: 20 }];
  const retry = { offset: 7, attempt: 2, dueMs: 5_012.5, failures: { count: 0, firstMs: 4_000 } };
  const read = decodeProgress(7, withProgress('', 7, { finished, retries: [retry] }));
  expect(read).toEqual({ finished, retries: [{ ...retry, dueMs: 5_013 }] });
});
