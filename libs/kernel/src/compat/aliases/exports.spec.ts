import { expect, it } from '@jest/globals';
import { Lane, LaneFull, SerialQueue } from '../../index.js';

it('keeps Lane and LaneFull working', async () => {
  const lane: Lane = new Lane('old', 1);
  expect(lane).toBeInstanceOf(SerialQueue);
  const first = lane.run(async () => 1);
  const error: unknown = await lane.run(async () => 2).catch((reason: unknown) => reason);
  expect(error).toBeInstanceOf(LaneFull);
  expect(error).toMatchObject({ name: 'LaneFull', code: 'LANE_FULL' });
  await expect(first).resolves.toBe(1);
});
