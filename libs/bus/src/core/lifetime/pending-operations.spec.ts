import { describe, expect, it } from '@jest/globals';
import { PendingOperations } from './pending-operations.js';

/** A tracked generator that yields 1, waits for `next`, and yields 2 and 3. */
function tracked(next: Promise<unknown> = Promise.resolve()) {
  const operations = new PendingOperations();
  const source = { isClosed: false };
  async function* numbers() {
    try {
      yield 1;
      await next;
      yield* [2, 3];
    } finally {
      await new Promise(setImmediate);
      source.isClosed = true;
    }
  }
  return { operations, source, items: operations.trackEach('orders', numbers()) };
}

describe('trackEach', () => {
  it('closes its source before an early return resolves', async () => {
    const { source, items } = tracked();
    expect([await items.next(), await items.return()]).toEqual([{ done: false, value: 1 }, { done: true }]);
    expect(source.isClosed).toBe(true);
  });

  it('rejects a step that is given up, and closes its source once that step has ended', async () => {
    let resume = () => {};
    const { operations, source, items } = tracked(new Promise<void>((resolve) => (resume = resolve)));
    await items.next();
    const step = items.next();
    await new Promise(setImmediate);
    operations.failAll('given up');
    await expect(step).rejects.toMatchObject({ code: 'ENGINE_UNAVAILABLE' });
    resume();
    for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate);
    expect(source.isClosed).toBe(true);
  });
});
