import { expect, it } from '@jest/globals';
import { ManualClock } from '@trunkline/test-support';
import { ExclusiveRun } from './exclusive-run.js';

const NEVER = new Promise<void>(() => {});

it('ends an exclusive run soon after a minute, even if onShared never settles', async () => {
  const clock = new ManualClock();
  const exclusiveRun = new ExclusiveRun(clock);
  const pass = async (ms: number): Promise<boolean> => {
    clock.advance(ms);
    await new Promise((resolve) => setImmediate(resolve));
    return exclusiveRun.isActive;
  };
  const isAssigned = (): boolean => true;
  void exclusiveRun.run(
    isAssigned,
    () => NEVER,
    () => NEVER,
  );
  expect(await pass(0)).toBe(true);
  expect(await pass(60_000)).toBe(true);
  expect(await pass(5_000)).toBe(false);
});
