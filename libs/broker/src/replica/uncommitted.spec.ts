import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from '@jest/globals';
import type { Offset } from '@trunkline/kernel';
import * as fc from 'fast-check';
import { UncommittedAppends } from './uncommitted.js';

describe('appends above the watermark', () => {
  it('complete once each in offset order, and count their bytes', async () => {
    const act = fc.oneof(
      fc.record({ kind: fc.constant('append' as const), records: fc.integer({ min: 1, max: 5 }), waits: fc.boolean() }),
      fc.record({ kind: fc.constant('duplicate' as const), of: fc.nat(50) }),
      fc.record({ kind: fc.constant('commit' as const), by: fc.nat(12) }),
    );
    await fc.assert(
      fc.property(fc.array(act, { maxLength: 200 }), (acts) => {
        const uncommitted = new UncommittedAppends();
        const appends: { next: number; bytes: number }[] = [];
        const response: number[] = [];
        let expected = 0;
        let watermark = 0;
        const waiter = (next: number) => ({
          committed: () => void response.push(next),
          failed: () => response.push(-1),
        });
        for (const step of acts) {
          const end = appends.at(-1)?.next ?? 0;
          if (step.kind === 'append') {
            const next = end + step.records;
            appends.push({ next, bytes: step.records * 10 });
            uncommitted.add(next as Offset, step.records * 10, step.waits ? waiter(next) : undefined);
            if (step.waits) expected += 1;
          } else if (step.kind === 'duplicate') {
            const next = appends[step.of % Math.max(1, appends.length)]?.next ?? 0;
            if (next <= watermark) continue;
            uncommitted.addWaiter(next as Offset, waiter(next));
            expected += 1;
          } else {
            watermark = Math.min(end, watermark + step.by);
            uncommitted.commitTo(watermark as Offset);
            const passed = appends.filter(({ next }) => next <= watermark);
            expect(uncommitted.committedBytes).toBe(passed.reduce((sum, { bytes }) => sum + bytes, 0));
            expect(response.every((next) => next <= watermark)).toBe(true);
          }
        }
        uncommitted.commitTo(Number.MAX_SAFE_INTEGER as Offset);
        expect(response).toEqual(response.toSorted((left, right) => left - right));
        expect(response.length).toBe(expected);
        expect(uncommitted.count).toBe(0);
      }),
    );
  });

  it('all fail when they can no longer be committed', () => {
    const uncommitted = new UncommittedAppends();
    const seen: string[] = [];
    uncommitted.add(1 as Offset, 5, { committed: () => {}, failed: ({ message }) => seen.push(message) });
    uncommitted.add(2 as Offset, 5, undefined);
    uncommitted.fail(new Error('gone'));
    uncommitted.commitTo(2 as Offset);
    expect([seen, uncommitted.count]).toEqual([['gone'], 0]);
  });

  it('release completed waiters while others still wait, because a waiter retains its whole request', async () => {
    const uncommitted = new UncommittedAppends();
    const waiters = Array.from({ length: 500 }, (_, at) => {
      const waiter = { committed: () => {}, failed: () => {} };
      uncommitted.add((at + 1) as Offset, 10, waiter);
      uncommitted.commitTo(at as Offset);
      return new WeakRef(waiter);
    });
    await new Promise(setImmediate); // A WeakRef keeps its target until the end of the tick.
    setFlagsFromString('--expose-gc');
    (runInNewContext('gc') as () => void)();
    // The compiler's feedback may hold one or two.
    expect(waiters.filter((waiter) => waiter.deref() !== undefined).length).toBeLessThan(5);
    expect(uncommitted.count).toBe(1);
  });
});
