import { expect, it } from '@jest/globals';
import { json } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';
import { TrunklineError } from '../../core/errors/error.js';
import { AttemptWriter, type WrittenJob } from './attempt-writer.js';

const Reports = queue('reports', json<number>(), { tracked: true, output: json<string>() });

function setUp(failure?: Error) {
  const writes: string[] = [];
  const job: WrittenJob = {
    id: 'a',
    emitted: 0,
    checkpoint: undefined,
    saveCheckpoint: async (checkpoint) => {
      if (failure !== undefined) throw failure;
      return writes.push(`checkpoint ${checkpoint}`) > 0;
    },
    emit: async (_, items) => (writes.push(`${items.length} items`), 'stored'),
  };
  return { writes, job, writer: new AttemptWriter({} as never, Reports, job, {} as never, () => false) };
}

it('replaces a waiting checkpoint with a newer one, unless output lies between them', async () => {
  const { writes, job, writer } = setUp();
  const calls = [1, 2, 'x', 'y', 3, 4].map((each) =>
    typeof each === 'number' ? writer.saveCheckpoint(each) : writer.emit(each),
  );
  await Promise.all(calls);
  expect({ writes, checkpoint: job.checkpoint }).toEqual({
    writes: ['checkpoint 2', '2 items', 'checkpoint 4'],
    checkpoint: '4',
  });
});

it('does not replace a checkpoint whose write has started', async () => {
  const { writes, writer } = setUp();
  void writer.saveCheckpoint(1);
  await Promise.resolve();
  await writer.saveCheckpoint(2);
  expect(writes).toEqual(['checkpoint 1', 'checkpoint 2']);
});

it('rejects both promises if the write of a replaced checkpoint fails', async () => {
  const reason = new TrunklineError('ENGINE_REFUSED', 'denied');
  const { writer } = setUp(reason);
  const outcomes = await Promise.allSettled([writer.saveCheckpoint(1), writer.saveCheckpoint(2)]);
  expect(outcomes).toMatchObject([{ reason }, { reason }]);
});

it('keeps a waiting checkpoint if the next one is invalid, and stores nothing after that', async () => {
  const { writes, writer } = setUp();
  const outcomes = await Promise.allSettled([1, undefined, 3].map((each) => writer.saveCheckpoint(each)));
  expect({ writes, outcomes: outcomes.map(({ status }) => status) }).toEqual({
    writes: ['checkpoint 1'],
    outcomes: ['fulfilled', 'rejected', 'rejected'],
  });
});
