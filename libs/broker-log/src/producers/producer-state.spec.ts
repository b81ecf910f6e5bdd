import { beforeEach, describe, expect, it } from '@jest/globals';
import type { Epoch, Offset } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { buildEndTransactionMarker, RecordBatch } from '@trunkline/kafka-records';
import { batchOf, LogFixture } from '@trunkline/test-support';
import type { AppendInfo, PartitionLog } from '../index.js';
import { OPEN_TRANSACTIONS_MAX, ProducerState } from './producer-state.js';

let fixture: LogFixture;
let log: PartitionLog;
beforeEach(async () => {
  fixture = new LogFixture();
  log = await fixture.open();
});

interface Sender {
  readonly epoch?: number;
  readonly id?: bigint;
  readonly transactional?: boolean;
  readonly timestampMs?: number;
}

function send(
  sequence: number,
  count = 1,
  { epoch = 0, id = 9n, transactional = false, timestampMs = 1000 }: Sender = {},
): AppendInfo {
  const records = Array.from({ length: count }, () => ({ timestampMs }));
  const batch = batchOf(records, {
    producerId: id,
    producerEpoch: epoch,
    baseSequence: sequence,
    isTransactional: transactional,
  });
  return log.appendAsLeader(batch, 0 as Epoch);
}

function end(type: 'COMMIT' | 'ABORT', producerEpoch = 0, coordinatorEpoch = 1): AppendInfo {
  const bytes = buildEndTransactionMarker({ type, coordinatorEpoch }, 1000, { crc32c, producerId: 9n, producerEpoch });
  return log.appendAsLeader(RecordBatch.parse(bytes), 0 as Epoch);
}

describe('an idempotent producer', () => {
  it('gets the original offsets when it resends one of its last five batches', () => {
    for (let at = 0; at < 6; at++) send(at * 2, 2, { timestampMs: 1000 + at });
    for (let at = 1; at < 6; at++) {
      expect(send(at * 2, 2)).toMatchObject({
        duplicate: true,
        baseOffset: at * 2,
        lastOffset: at * 2 + 1,
        logAppendTimeMs: 1000 + at,
      });
    }
    expect(log.endOffset).toBe(12);
    expect(() => send(0, 2)).toThrow('OUT_OF_ORDER_SEQUENCE_NUMBER');
    expect(() => send(10, 1)).toThrow('OUT_OF_ORDER_SEQUENCE_NUMBER');
  });

  it('must not skip a sequence number', () => {
    send(0, 3);
    expect(() => send(4)).toThrow('OUT_OF_ORDER_SEQUENCE_NUMBER: producer 9: got sequence 4, expected 3');
    expect(send(3).baseOffset).toBe(3);
  });

  it('wraps from sequence 2147483647 to 0', () => {
    send(0x7fff_fffe, 3);
    expect(() => send(2)).toThrow('OUT_OF_ORDER_SEQUENCE_NUMBER');
    expect(send(1).baseOffset).toBe(3);
    expect(send(0x7fff_fffe, 3)).toMatchObject({ duplicate: true, baseOffset: 0 });
    const other = { id: 10n };
    send(0x7fff_fffe, 2, other);
    expect(send(0, 1, other).duplicate).toBe(false);
    expect(send(1, 1, other).duplicate).toBe(false);
  });

  it('starts a new epoch at sequence 0, and fences the old epoch', () => {
    send(0, 2);
    expect(() => send(2, 1, { epoch: 1 })).toThrow('OUT_OF_ORDER_SEQUENCE_NUMBER');
    expect(send(0, 1, { epoch: 1 }).duplicate).toBe(false);
    expect(() => send(2, 1, { epoch: 0 })).toThrow('INVALID_PRODUCER_EPOCH');
    expect(() => send(0, 2, { epoch: 0 })).toThrow('INVALID_PRODUCER_EPOCH');
  });

  it('without state in the log may start at any sequence', () => {
    expect(send(77).baseOffset).toBe(0);
    expect(() => send(79)).toThrow('OUT_OF_ORDER_SEQUENCE_NUMBER');
  });

  it('expires by the broker’s clock, regardless of its record timestamps', async () => {
    log.reconfigure({ ...log.config, producerIdExpirationMs: 10_000, retentionMs: -1 });
    send(0, 1, { timestampMs: -1 });
    fixture.clock.advance(9_999);
    await log.applyRetention(fixture.clock.nowMs());
    expect(log.activeProducers()).toHaveLength(1);
    fixture.clock.advance(1);
    await log.applyRetention(fixture.clock.nowMs());
    expect(log.activeProducers()).toEqual([]);
    expect(send(50).duplicate).toBe(false);
  });

  it('is recognized after a clean or unclean restart', async () => {
    for (let at = 0; at < 7; at++) send(at);
    await log.close();
    for (const clean of [true, false]) {
      log = await fixture.open({}, { clean });
      expect(send(2)).toMatchObject({ duplicate: true, baseOffset: 2 });
      expect(() => send(1)).toThrow('OUT_OF_ORDER_SEQUENCE_NUMBER');
      await log.close();
    }
  });

  it('continues from the end of a truncated log', async () => {
    for (let at = 0; at < 4; at++) send(at);
    await log.truncateTo(2 as Offset);
    expect(log.activeProducers()[0]?.lastSequence).toBe(1);
    expect(send(2)).toMatchObject({ duplicate: false, baseOffset: 2 });
  });

  it('is replicated from a leader without sequence checks', async () => {
    const follower = await new LogFixture().open();
    const batch = batchOf(['a'], { producerId: 9n, producerEpoch: 3, baseSequence: 40, leaderEpoch: 5, baseOffset: 0 });
    const next = batchOf(['b'], { producerId: 9n, producerEpoch: 3, baseSequence: 90, leaderEpoch: 6, baseOffset: 1 });
    const before = next.bytes.slice();
    expect(follower.appendAsFollower([batch, next])).toMatchObject({ baseOffset: 0, lastOffset: 1 });
    await follower.flush();
    expect(next.bytes).toEqual(before);
    expect(follower.activeProducers()[0]).toMatchObject({ producerEpoch: 3, lastSequence: 90 });
    expect([follower.epochForOffset(0 as Offset), follower.epochForOffset(1 as Offset)]).toEqual([5, 6]);
  });
});

describe('a transactional producer', () => {
  it('blocks read_committed consumers until its marker is below the high watermark', () => {
    const at = (highWatermark: number): number | undefined =>
      log.transactions.firstUnstableOffset(highWatermark as Offset);
    send(0, 2);
    expect(at(2)).toBeUndefined();
    send(0, 1, { id: 10n, transactional: true });
    send(0, 1, { id: 11n, transactional: true });
    send(2, 1, { transactional: true });
    expect(at(5)).toBe(2);
    expect(log.activeProducers().map(({ currentTxnStartOffset }) => currentTxnStartOffset)).toEqual([4, 2, 3]);
    end('COMMIT');
    expect(at(5)).toBe(2);
  });

  it('ends its transaction with a marker, and continues its sequence', async () => {
    send(0, 2, { transactional: true });
    expect(() => send(2)).toThrow('INVALID_TXN_STATE');
    expect(end('ABORT').baseOffset).toBe(2);
    expect(log.transactions.firstUnstableOffset(2 as Offset)).toBe(0);
    expect(log.transactions.firstUnstableOffset(3 as Offset)).toBeUndefined();
    expect(send(2, 1, { transactional: true }).duplicate).toBe(false);
    await log.close();
    log = await fixture.open({}, { clean: true });
    expect(log.transactions.firstUnstableOffset(4 as Offset)).toBe(3);
    expect(() => end('COMMIT', 0, 0)).toThrow('TRANSACTION_COORDINATOR_FENCED');
    end('COMMIT', 1, 2);
    expect(() => send(3, 1, { transactional: true })).toThrow('INVALID_PRODUCER_EPOCH');
    expect(send(0, 1, { epoch: 1, transactional: true }).duplicate).toBe(false);
  });

  it('cannot open a transaction at the limit of the log, until another one ends', () => {
    const state = new ProducerState();
    const first = (producerId: bigint, baseSequence = 0) =>
      batchOf([{ timestampMs: 1 }], { producerId, producerEpoch: 0, baseSequence, isTransactional: true });
    state.apply(first(9n), 0);
    for (let at = 1; at < OPEN_TRANSACTIONS_MAX - 1; at++) state.transactions.wrote(BigInt(100 + at), at);
    expect(state.check(first(1n))).toBeUndefined();
    state.apply(first(1n), 0);
    expect(() => state.check(first(2n))).toThrow('THROTTLING_QUOTA_EXCEEDED');
    expect(state.check(first(9n, 1))).toBeUndefined();
    const producer = { crc32c, producerId: 9n, producerEpoch: 0 };
    const marker = RecordBatch.parse(buildEndTransactionMarker({ type: 'COMMIT', coordinatorEpoch: 1 }, 1, producer));
    expect(state.check(marker)).toBeUndefined();
    state.apply(marker, 0);
    expect(state.check(first(2n))).toBeUndefined();
  });

  it('does not expire while its transaction is open', async () => {
    log.reconfigure({ ...log.config, producerIdExpirationMs: 1, retentionMs: -1 });
    send(0, 1, { transactional: true });
    fixture.clock.advance(1e9);
    await log.applyRetention(fixture.clock.nowMs());
    expect(log.activeProducers()).toHaveLength(1);
  });
});
