import { expect, it } from '@jest/globals';
import { nodeClock } from '@trunkline/platform';
import { RecordingLogger } from '@trunkline/test-support';
import type { Delivery } from '../../core/engine.js';
import type { CrashRecord } from './crash-record.js';
import { CrashTracker } from './crash-tracker.js';
import { ExclusiveRun } from './exclusive-run.js';

it.each([
  ['no message', [], [], 0],
  ['only later messages', [1_001, 1_002], [], 0],
  ['messages that it may have started', [999, 1_000], [], 1],
  ['a recorded start, whatever its timestamp', [5_000], [0], 1],
])('warns of a crashed owner only if work may repeat: %s', async (_name, timestamps, begun, warnings) => {
  const logger = new RecordingLogger();
  const effects = { deliver: async () => {}, commit: async () => {}, logger, clock: nodeClock };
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

/** Takes over a partition with `record`, runs messages with these timestamps, and releases it. */
async function own(record: CrashRecord, aliveUntilMs: number, timestamps: readonly number[] = []) {
  const repeats: number[] = [];
  const tracker = new CrashTracker({
    processId: 'next',
    exclusiveRun: new ExclusiveRun(nodeClock),
    isTransactional: false,
    deliver: async ({ offset, repeatReason }) => void (repeatReason && repeats.push(offset)),
    commit: async () => {},
    logger: new RecordingLogger(),
    clock: nodeClock,
  });
  tracker.assign('orders/0', { position: 0, progress: { finished: [], retries: [] }, record, aliveUntilMs });
  for (const [offset, timestampMs] of timestamps.entries())
    await tracker.deliver({ channel: 'orders', partition: 0, offset, timestampMs, attempt: 1 } as Delivery);
  return { repeats, released: tracker.remove('orders/0')! };
}

it.each([
  ['a minute', 60_000, [0, 1]],
  ['two days', 2 * 86_400_000, []],
])('passes a crash of %s ago through owners that start nothing, for up to a day', async (_name, agoMs, repeats) => {
  const crashMs = Date.now() - agoMs;
  const second = await own({ holder: 'crashed', begun: [], crashes: new Map() }, crashMs);
  const third = await own(second.released, Date.now());
  const last = await own(third.released, Date.now(), [crashMs - 1, crashMs, crashMs + 1]);
  expect(last).toEqual({ repeats, released: { begun: [], crashes: new Map() } });
});
