import { expect, it } from '@jest/globals';
import type { ProgressSummary } from '@trunkline/bus/engine';
import { MAX_METADATA_LENGTH, decodeCrashRecord } from './crash-record.js';
import { decodeProgress, withProgress } from './progress-codec.js';

function commit(keys: number, distance: number) {
  const unfinished = Array.from({ length: keys }, (_, index) => ({
    offset: 7 + index * distance,
    blocksKey: true,
    keyHash: 2 ** 32 - 1 - index,
  }));
  const summary: ProgressSummary = { until: 7 + keys * distance, unfinished, finishedCount: 123 };
  const retries = unfinished.map(({ offset }) => ({ offset, attempt: 2, dueMs: 1_766_600_000_000 + offset }));
  const progress = { finished: [], retries, summary };
  const text = withProgress('trunkline holder=a', 7, progress);
  expect(text.length).toBeLessThanOrEqual(MAX_METADATA_LENGTH);
  return { text, progress, decoded: decodeProgress(7, text) };
}

it('keeps the keys and retries of a hundred blocked keys, and the crash record', () => {
  const { text, progress, decoded } = commit(100, 10_000);
  expect(decoded).toEqual(progress);
  expect(decodeCrashRecord(text).holder).toBe('a');
});

it('keeps the offsets of a thousand blocked keys among ten million messages', () => {
  const {
    progress: { summary },
    decoded,
  } = commit(1_000, 10_000);
  const unfinished = summary.unfinished.map(({ offset }) => ({ offset, blocksKey: true }));
  expect(decoded.summary).toMatchObject({ until: summary.until, unfinished });
});

it('ends before the first unfinished message that does not fit', () => {
  const { progress, decoded } = commit(3_000, 10_000);
  const { until, unfinished } = decoded.summary!;
  expect(until).toBe(progress.summary.unfinished[unfinished.length]!.offset);
});

it('writes the format of earlier releases whenever that suffices', () => {
  const listed = { finished: [{ from: 8, until: 20 }], retries: [] };
  const summary = { until: 20, unfinished: [{ offset: 7, blocksKey: false }], finishedCount: 12 };
  expect(withProgress('', 7, { ...listed, summary })).toBe(withProgress('', 7, listed));
});

it.each(['K', 'KKg', 'KKC', `${'_'.repeat(300)}BA`])('ignores the malformed summary %#', (open) => {
  expect(decodeProgress(7, `trunkline at=7 open=${open}.`).summary).toBeUndefined();
});
