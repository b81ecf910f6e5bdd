import { describe, expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { Journal } from '../e2e/cluster/journal.js';

const record = (value: string, offset: number, partition = 0) => ({ value, offset, partition });

describe('a journal', () => {
  it('reports nothing when every record is read once at its acknowledged offset', () => {
    const journal = new Journal('client', 2);
    for (const one of [record('a', 0), record('b', 0, 1), record('c', 1)]) journal.acknowledge(one);
    for (const one of [record('c', 1), record('a', 0), record('b', 0, 1)]) journal.read(one);
    expect(journal).toMatchObject({ acknowledged: 3, lost: [], duplicated: [], misplaced: [], redelivered: 0 });
  });

  it('reports records that were acknowledged but never read', () => {
    const journal = new Journal('client', 1);
    journal.acknowledge(record('a', 0));
    journal.acknowledge(record('b', 1));
    journal.read(record('a', 0));
    expect(journal.lost).toEqual(['b']);
  });

  it('distinguishes redeliveries from duplicate writes', () => {
    const journal = new Journal('client', 2);
    for (const one of [
      record('a', 0),
      record('a', 0),
      record('b', 1),
      record('b', 2),
      record('c', 3),
      record('c', 3, 1),
    ])
      journal.read(one);
    expect(journal).toMatchObject({ redelivered: 1, duplicated: ['b', 'c'] });
  });

  it('reports records read at another offset than acknowledged, unless the client gives no offsets', () => {
    const journal = new Journal('client', 1);
    for (const one of [record('a', 0), record('b', 1), { value: 'c', partition: 0 }]) journal.acknowledge(one);
    for (const one of [record('a', 0), record('b', 2), { value: 'c', partition: 0 }]) journal.read(one);
    expect(journal.misplaced).toEqual(['client: b was acknowledged at 0/1, and read at 0/2']);
  });

  it('reports progress once every partition was written and read', () => {
    const journal = new Journal('client', 2);
    const sinceMs = performance.now();
    journal.acknowledge(record('a', 0));
    journal.read(record('a', 0));
    journal.acknowledge(record('b', 0, 1));
    expect(journal.hasProgressed(sinceMs, 1)).toBe(false);
    journal.read(record('b', 0, 1));
    expect(journal.hasProgressed(sinceMs, 1)).toBe(true);
    expect(journal.hasProgressed(performance.now(), 1)).toBe(false);
  });

  it('includes a stall that is still in progress', async () => {
    const journal = new Journal('client', 1);
    const sinceMs = performance.now();
    await until('some time has passed', () => performance.now() - sinceMs > 30);
    expect(journal.stalls(sinceMs).writeMs).toBeGreaterThanOrEqual(30);
  });
});
