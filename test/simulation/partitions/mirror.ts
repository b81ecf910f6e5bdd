import type { Offset } from '@trunkline/kernel';
import type { Log } from '@trunkline/broker-log';
import { batchesIn, RecordBatch } from '@trunkline/kafka-records';

/** An in-memory copy of a log's batch identities, so that checks need no disk reads. */
export class LogMirror {
  /** By base offset, the `epoch:checksum` of each batch. */
  readonly entries = new Map<number, string>();

  /** Whether the log was truncated since the last check. */
  wasTruncated = true;

  constructor(readonly log: Log) {}

  record(batch: RecordBatch): void {
    this.entries.set(batch.baseOffset, `${batch.leaderEpoch}:${batch.checksum}`);
  }

  truncate(end: number): void {
    this.wasTruncated = true;
    for (const at of this.entries.keys()) if (at >= end) this.entries.delete(at);
  }
}

/** Builds a mirror of the log's contents, and keeps it up to date on appends and truncations. */
export async function attachMirror(log: Log): Promise<LogMirror> {
  const mirror = new LogMirror(log);
  for (let at = log.startOffset; at < log.endOffset;) {
    const { chunks, nextOffset } = await log.read(at, log.endOffset, 1 << 20, true);
    for (const chunk of chunks) for (const batch of batchesIn(chunk)) mirror.record(batch);
    if (nextOffset === at) break;
    at = nextOffset;
  }
  const appendAsLeader = log.appendAsLeader.bind(log);
  const appendAsFollower = log.appendAsFollower.bind(log);
  const truncateTo = log.truncateTo.bind(log);
  const restartAt = log.restartAt.bind(log);
  log.appendAsLeader = (batch, epoch) => {
    const info = appendAsLeader(batch, epoch);
    if (!info.duplicate) mirror.record(RecordBatch.parse(batch.bytes));
    return info;
  };
  log.appendAsFollower = (batches) => {
    const info = appendAsFollower(batches);
    for (const batch of batches) mirror.record(batch);
    return info;
  };
  log.truncateTo = async (to: Offset) => {
    await truncateTo(to);
    mirror.truncate(log.endOffset);
  };
  log.restartAt = async (to: Offset) => {
    await restartAt(to);
    mirror.truncate(0);
  };
  return mirror;
}
