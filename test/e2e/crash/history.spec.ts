import { describe, expect, it } from '@jest/globals';
import { findAnomalies } from './history.js';

const log = (...sequences: number[]): Map<number, number> => new Map(sequences.map((value, at) => [at, value]));
const acknowledged = (...sequences: number[]) => sequences.map((sequence) => ({ sequence, offset: sequence }));

describe('the crash history checker', () => {
  it('accepts a log with every acknowledged record and an unacknowledged tail', () => {
    expect(findAnomalies(acknowledged(0, 1, 2), log(0, 1, 2, 3))).toEqual([]);
  });

  it('finds a lost record', () => {
    expect(findAnomalies(acknowledged(0, 1, 2), log(0, 1))).toEqual(['lost: 2 was acknowledged at offset 2']);
  });

  it('finds a duplicate record', () => {
    expect(findAnomalies(acknowledged(0, 1), log(0, 1, 1))).toEqual(['duplicate: 1 is at offsets 1 and 2']);
  });

  it('finds records out of order', () => {
    expect(findAnomalies([], log(1, 0))).toContain('out of order: 0 at offset 1 follows 1');
  });

  it('finds a gap', () => {
    expect(findAnomalies([], log(0, 2))).toEqual(['gap: 2 at offset 1 follows 0']);
  });

  it('finds a record that is not at its acknowledged offset', () => {
    expect(findAnomalies([{ sequence: 1, offset: 5 }], log(0, 1))).toEqual([
      'moved: 1 was acknowledged at offset 5, which holds undefined',
    ]);
  });
});
