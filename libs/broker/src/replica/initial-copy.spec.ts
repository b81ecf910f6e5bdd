import { expect, it } from '@jest/globals';
import { type Epoch, epoch, fromUtf8, nodeId, type Offset, utf8 } from '@trunkline/kernel';
import type { PartitionLog } from '@trunkline/broker-log';
import { crc32c } from '@trunkline/platform';
import { buildPlaceholder, type RecordBatch } from '@trunkline/kafka-records';
import { batchOf, LogFixture, recordsOf } from '@trunkline/test-support';
import { CommitTracker } from './commit-tracker.js';
import { FollowerRole } from './follower-role.js';

function record(at: number, key: string, value: string | null): RecordBatch {
  const batch = batchOf([{ key: utf8(key), value: value === null ? null : utf8(value), timestampMs: 1000 }]);
  batch.assign(at as Offset, 0 as Epoch);
  return batch;
}
const removed = (at: number) =>
  buildPlaceholder({ baseOffset: at, nextOffset: at + 1, leaderEpoch: 0, maxTimestamp: 1000 } as never, crc32c);

const UNCLEANED = [record(0, 'erased', '1'), record(1, 'erased', null), record(2, 'kept', '1')];
const CLEANED = [removed(0), removed(1), UNCLEANED[2]!];

/** Fetches one batch at a time, and returns the offsets that were requested. */
async function copy(log: PartitionLog, leaderEpoch: number, source: readonly RecordBatch[], until = source.length) {
  const commits = new CommitTracker('t-0', log, log.startOffset, { moved: () => {}, isRead: () => false });
  const role = new FollowerRole(commits, nodeId(leaderEpoch), epoch(leaderEpoch), () => true);
  const offsets = { highWatermark: source.length as Offset, logStartOffset: 0 as Offset };
  const requested: number[] = [];
  while (log.endOffset < until) {
    requested.push(log.endOffset);
    await role.take([source[log.endOffset]!.bytes], offsets, crc32c);
  }
  await log.flush();
  return requested;
}
const keysOf = async (log: PartitionLog) => (await recordsOf(log)).map(({ key }) => fromUtf8(key!));

it('an initial copy restarts when the next leader has removed a tombstone, even after a restart', async () => {
  const fixture = new LogFixture();
  const first = await fixture.open();
  await copy(first, 1, UNCLEANED, 1);
  await first.close();
  const log = await fixture.open();
  await copy(log, 2, CLEANED);
  expect({ keys: await keysOf(log), copyEpoch: log.copyEpoch }).toEqual({ keys: ['kept'], copyEpoch: undefined });
});

it('an initial copy continues if the next leader has removed nothing', async () => {
  const log = await new LogFixture().open();
  await copy(log, 1, UNCLEANED, 1);
  expect(await copy(log, 2, UNCLEANED)).toEqual([1, 2]);
});

it('a replica that has caught up once keeps its log', async () => {
  const log = await new LogFixture().open();
  await copy(log, 1, UNCLEANED.slice(0, 1));
  expect(await copy(log, 2, CLEANED)).toEqual([1, 2]);
});
