import { expect, it } from '@jest/globals';
import type { Clock } from '@trunkline/kernel';
import type { Delivery } from '../../../core/engine.js';
import type { RedeliverAfter } from '../../../core/errors/engine-errors.js';
import { SharedSlots } from './shared-slots.js';

const event = () => ({ headers: new Map(), attempt: 1 }) as unknown as Delivery;

it('reports no stall for waiting events that have moved to another instance', async () => {
  let nowMs = 0;
  let expireReservation = (): void => {};
  let finish = (): void => {};
  const after = (_: number, run: () => void) => ((expireReservation = run), { cancel: () => {} });
  const slots = new SharedSlots(1, { monotonicMs: () => nowMs, after } as unknown as Clock);
  const deliver = slots.limitEvents(() => new Promise((resolve) => (finish = resolve)));
  const first = deliver(event());
  const wait = () => deliver(event()).catch((postponed: RedeliverAfter) => postponed.until!(() => {}));
  const waiting = [await wait(), await wait()];
  finish();
  await first;
  for (const each of waiting) each!.cancel();
  expireReservation();
  nowMs += 3_600_000;
  void deliver(event());
  expect(slots.stalledMs).toBe(0);
});
