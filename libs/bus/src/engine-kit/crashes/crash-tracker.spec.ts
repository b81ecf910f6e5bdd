import { expect, it } from '@jest/globals';
import { nodeClock } from '@trunkline/platform';
import { RecordingLogger } from '@trunkline/test-support';
import type { Delivery } from '../../core/engine.js';
import { CrashTracker } from './crash-tracker.js';
import { ExclusiveRun } from './exclusive-run.js';

it.each([
  ['no message', [], [], 0],
  ['only later messages', [1_001, 1_002], [], 0],
  ['messages that it may have started', [999, 1_000], [], 1],
  ['a recorded start, whatever its timestamp', [5_000], [0], 1],
])('warns of a crashed owner only if work may repeat: %s', async (_name, timestamps, begun, warnings) => {
  const logger = new RecordingLogger();
  const effects = { deliver: async () => {}, commit: async () => {}, logger };
  const tracker = new CrashTracker({
    processId: 'next',
    exclusiveRun: new ExclusiveRun(nodeClock),
    isTransactional: false,
    ...effects,
  });
  const record = { holder: 'previous', begun, crashes: new Map() };
  tracker.assign('orders/0', { position: 0, progress: { finished: [], retries: [] }, record, aliveUntilMs: 1_000 });
  for (const [offset, timestampMs] of timestamps.entries())
    await tracker.deliver({ channel: 'orders', partition: 0, offset, timestampMs, attempt: 1 } as Delivery);
  expect(logger.messages('warn')).toHaveLength(warnings);
});
