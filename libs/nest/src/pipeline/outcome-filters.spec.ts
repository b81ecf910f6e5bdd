import type { ArgumentsHost } from '@nestjs/common';
import { describe, expect, it } from '@jest/globals';
import { filterRunner, outcomeFilters } from './outcome-filters.js';

const host = { getArgByIndex: (_index) => ({}) } as ArgumentsHost;
const rejection = new Error('invalid');

function chainOf(unmatched: unknown, ...filters: (() => unknown)[]) {
  const chain = {
    list: filters,
    next: () => {
      throw new Error('Nest logged the error');
    },
    setCustomFilters(given: unknown[]) {
      this.list = given as typeof filters;
    },
    invokeCustomFilters() {
      return this.list.length === 0 ? unmatched : this.list[0]!();
    },
  };
  return outcomeFilters({ create: () => chain }, filterRunner('Worker.work')).create();
}

describe('an error', () => {
  it.each([null, undefined])('is rethrown when Nest reports an unmatched filter as %s', async (unmatched) => {
    await expect(chainOf(unmatched).next(rejection, host)).rejects.toBe(rejection);
  });

  it('is handled by a filter that returns null, if Nest can distinguish that from no match', async () => {
    expect(await chainOf(undefined, () => null).next(rejection, host)).toBeNull();
  });
});
