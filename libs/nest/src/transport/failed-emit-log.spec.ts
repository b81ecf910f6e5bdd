import { expect, it } from '@jest/globals';
import { silentLogger } from '@trunkline/kernel';
import { ManualClock } from '@trunkline/test-support';
import { FailedEmitLog } from './failed-emit-log.js';

it('logs a bounded number of lines in each window, and accounts for every failed emit', () => {
  const lines: string[] = [];
  const clock = new ManualClock();
  const log = new FailedEmitLog({ ...silentLogger, error: (text) => void lines.push(text) }, clock);
  for (let id = 0; id < 100; id++) for (const pattern of ['paid', `order.${id}`]) log.add(pattern, new Error('down'));
  expect(lines.splice(0)).toHaveLength(20);
  clock.advance(10_000);
  log.add('paid', new Error('down'));
  expect(lines).toEqual([
    'paid: 99 more emits failed',
    '(other patterns): 81 more emits failed',
    'paid: an emit failed, so its event may be lost',
  ]);
});
