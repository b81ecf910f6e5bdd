import { expect, it } from '@jest/globals';
import { type Uuid, concatBytes } from '@trunkline/kernel';
import { LeaseJournalEntry, Writer, packRanges } from '@trunkline/kafka-protocol';
import { type ShareStateInput, type ShareStateOperation, ShareStateShard } from './share-state-shard.js';

/** A partition whose journal starts at 2. It has finished 3, 4 and 7, and has retried 4 and 5. */
function leasedPartition(groupId: string) {
  const shard = new ShareStateShard({ partitionCount: () => 1, memoryUsage: () => 0 });
  const key = { groupId, topicId: 'abcdefghijklmnopqrstuv' as Uuid, partition: 0 };
  const send = (operation: ShareStateOperation, loss?: ShareStateInput['loss']) => {
    let result: unknown;
    const input = { key, operation, loss, reply: (value: unknown) => void (result = value) };
    const { records, replies } = shard.decide(input, { wallMs: 0, monotonicMs: 0 });
    for (const record of records) shard.replay(record);
    for (const reply of replies) reply();
    return result;
  };
  const append = (sequence: number, finished: number[], retried: number[]) => {
    const writer = new Writer();
    writer.begin();
    writer.int16(0);
    const details = retried.map((offset) => ({ offset, dueMs: sequence, lostCount: 0, state: null }));
    LeaseJournalEntry.write(writer, 0, { finished: packRanges(finished), details, leases: [] });
    const position = { stateEpoch: 1, leaderEpoch: 0, writer: 0, sequence, keepFrom: 0, startOffset: 2 };
    shard.replay({
      kind: 'journal',
      key,
      value: { ...position, finishedCount: 3, entry: concatBytes(writer.finish()) },
    });
  };
  send({ kind: 'initialize', stateEpoch: 1, startOffset: 0 });
  append(1, [0, 2, 7, 8], [5, 4]);
  append(2, [3, 5], [5]);
  return send;
}

const LIST = { kind: 'summarize', listsRecords: true } as const;

it('lists the finished records of a lease journal, and the latest details of the others', () => {
  const records = { hasJournal: true, finished: [3, 5, 7, 8], details: [{ offset: 5, dueMs: 2 }] };
  expect(leasedPartition('g')(LIST)).toMatchObject({ startOffset: 2, records });
});

it('leaves out of a lease journal what the log has lost', () => {
  const surviving = { deliveryCompleteCount: 1, records: { finished: [3, 4], details: [] } };
  expect(leasedPartition('g')(LIST, { stateEpoch: 1, leaderEpoch: 0, endOffset: 4 })).toMatchObject(surviving);
});

it('lets a share consumer continue after the finished records of a lease journal', () => {
  const send = leasedPartition('g');
  const stateBatches = [
    { firstOffset: 3, lastOffset: 4, deliveryState: 2 },
    { firstOffset: 7, lastOffset: 7, deliveryState: 2 },
  ];
  expect(send({ kind: 'read', leaderEpoch: 1 })).toMatchObject({ startOffset: 2, stateBatches });
  expect(send(LIST)).toMatchObject({ startOffset: 2, stateBatches, records: { hasJournal: false } });
});

it("keeps the lease journal of a queue's workers from a share consumer, which would lose its attempts", () => {
  const send = leasedPartition('mail.workers');
  expect(send({ kind: 'read', leaderEpoch: 1 })).toMatchObject({ code: 'INVALID_REQUEST' });
  expect(send(LIST)).toMatchObject({ records: { hasJournal: true } });
});
