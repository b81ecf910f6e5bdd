import { expect, it } from '@jest/globals';
import type { Delivery } from '../../core/engine.js';
import { RedeliverAfter } from '../../core/errors/engine-errors.js';
import { RepeatMarks } from './repeat-marks.js';

async function reasonOf(marks: RepeatMarks, fields: Partial<Delivery>, rejection?: Error) {
  let reason;
  const deliver = async ({ repeatReason }: Delivery) => {
    reason = repeatReason;
    if (rejection !== undefined) throw rejection;
  };
  await marks.deliver({ offset: 0, timestampMs: 0, ...fields } as Delivery, deliver).catch(() => {});
  return reason;
}

it('marks only the messages that a crashed owner can have started without recording them', async () => {
  const marks = new RepeatMarks();
  marks.ownerCrashed(1_000, [
    { offset: 0, attempt: 2, dueMs: 1_000 },
    { offset: 1, attempt: 2, dueMs: 1_001 },
  ]);
  expect({
    due: await reasonOf(marks, { offset: 0 }),
    notDue: await reasonOf(marks, { offset: 1 }),
    recorded: await reasonOf(marks, { offset: 2, crashes: 1 }),
    earlier: await reasonOf(marks, { offset: 3, timestampMs: 1_000 }),
    later: await reasonOf(marks, { offset: 4, timestampMs: 1_001 }),
  }).toEqual({ due: 'lease-expired', earlier: 'lease-expired' });
});

it.each(['lease-expired', 'interrupted'])('keeps %s through a postponement, but not for a retry', async (reason) => {
  const marks = new RepeatMarks();
  if (reason === 'interrupted') marks.interrupted.add(0);
  else marks.ownerCrashed(0, []);
  expect({
    postponed: await reasonOf(marks, {}, new RedeliverAfter(0, { until: () => ({ cancel: () => {} }) })),
    failed: await reasonOf(marks, {}, new RedeliverAfter(0)),
    retried: await reasonOf(marks, {}),
  }).toEqual({ postponed: reason, failed: reason, retried: undefined });
});

it('marks at most 1,000 messages of a backlog', async () => {
  const marks = new RepeatMarks();
  marks.ownerCrashed(0, []);
  const reasons = await Promise.all(Array.from({ length: 1_500 }, (_, offset) => reasonOf(marks, { offset })));
  expect(reasons.indexOf(undefined)).toBe(1_000);
});
