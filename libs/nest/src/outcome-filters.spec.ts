import type { ArgumentsHost } from '@nestjs/common';
import { describe, expect, it } from '@jest/globals';
import { Reject } from '@trunkline/bus';
import { outcomeFilters } from './outcome-filters.js';

const host = {} as ArgumentsHost;
const rejection = new Reject('invalid');

function chainOf(unmatched: unknown, ...filters: (() => unknown)[]) {
  const chain = {
    filters,
    next: () => {
      throw new Error('an outcome was logged');
    },
    setCustomFilters(given: unknown[]) {
      this.filters = given as typeof filters;
    },
    invokeCustomFilters() {
      return this.filters.length === 0 ? unmatched : this.filters[0]!();
    },
  };
  return outcomeFilters({ create: () => chain }).create();
}

describe('a Reject', () => {
  it.each([null, undefined])('is rethrown when Nest reports an unmatched filter as %s', async (unmatched) => {
    await expect(chainOf(unmatched).next(rejection, host)).rejects.toBe(rejection);
  });

  it('is handled by a filter that returns null, where Nest can tell the difference', async () => {
    expect(await chainOf(undefined, () => null).next(rejection, host)).toBeNull();
  });
});
