import { afterEach, expect } from '@jest/globals';

/** A list whose functions all run after each test, in reverse order. A mount that is left behind fails the test. */
export function useCleanups(): (() => unknown)[] {
  const cleanups: (() => unknown)[] = [];
  afterEach(async () => {
    const failures: unknown[] = [];
    for (const cleanup of cleanups.splice(0).toReversed())
      await (async () => cleanup())().catch((reason: unknown) => failures.push(reason));
    expect(failures).toEqual([]);
  }, 120_000);
  return cleanups;
}
