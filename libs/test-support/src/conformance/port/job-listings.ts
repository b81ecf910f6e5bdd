import { expect, it } from '@jest/globals';
import type { JobQuery } from '@trunkline/bus/engine';
import { type Kit, textOf } from '../kit.js';
import { ERROR, TestQueue } from './test-queue.js';

/** What a store reports with its jobs, so that the bus needs no further requests. */
export function describeJobListings(kit: Kit): void {
  describeRecords(kit);
  describeFailedJobs(kit);
}

function describeRecords(kit: Kit): void {
  it.each(['id', 'oldest', 'newest'] as const)('lists jobs by %s with their records, on request', async (order) => {
    const queue = await TestQueue.open(kit, kit.name('jobs'), 2);
    const send = (_: unknown, at: number): Promise<void> =>
      queue.send(`${at % 7 === 0 ? `key${at}:` : ''}é${at}`, { id: `${(at * 37) % 150}` }, at < 140 ? 0 : 1);
    await Promise.all(Array.from({ length: 150 }, send));
    for (const id of ['0', '37', '75']) await queue.port.change(id, 'cancel');
    const { jobs } = await queue.port.list({ order, limit: 145, withRecords: true });
    const lookups = jobs.map(({ id }) => queue.port.lookup(id!, { withRecord: true }));
    const summaryOf = ({ record, hasRecord, ...job }: (typeof jobs)[number]): object => ({
      ...job,
      hasRecord: hasRecord ?? record !== undefined,
      record: record && {
        position: [record.channel, record.partition, record.offset, record.timestampMs],
        content: [record.key, record.value, ...record.headers.values()].map(textOf),
      },
    });
    expect(jobs).toHaveLength(145);
    expect(jobs.map(summaryOf)).toEqual((await Promise.all(lookups)).map((job) => summaryOf(job!)));
    expect(jobs.filter(({ record, state }) => (record === undefined) !== (state === 'cancelled'))).toEqual([]);
    expect((await queue.port.list({ order, limit: 145 })).jobs.filter(({ record }) => record)).toEqual([]);
  });

  it('lists only the records that fit into a page', async () => {
    const queue = await TestQueue.open(kit);
    for (const id of 'abcd') await queue.send(id.repeat(id === 'd' ? 1 : 400_000), { id });
    const sizes = async (order: JobQuery['order']): Promise<unknown> =>
      (await queue.port.list({ order, limit: 10, withRecords: true })).jobs.map(({ record }) => record?.value?.length);
    expect(await sizes('oldest')).toEqual([400_000, 400_000, undefined, undefined]);
    expect(await sizes('newest')).toEqual([1, 400_000, 400_000, undefined]);
  });
}

function describeFailedJobs(kit: Kit): void {
  it('keeps the position of a dead letter until its job is retried', async () => {
    const before = await TestQueue.open(kit);
    const letter = { offset: 0, timestampMs: Date.now() };
    await before.send('a', { id: 'a' });
    const first = await before.join();
    await first.settle(await first.claimOne(), { kind: 'fail', error: ERROR, letter });
    await kit.restart();
    const queue = await TestQueue.open(kit, before.channel);
    expect(await queue.port.lookup('a')).toMatchObject({ letter });
    expect((await queue.port.list({ order: 'oldest', limit: 1 })).jobs).toMatchObject([{ letter }]);
    await queue.port.change('a', 'retry');
    expect(await queue.port.lookup('a')).not.toHaveProperty('letter');
    const second = await queue.join();
    await second.settle(await second.claimOne(), { kind: 'fail', error: ERROR });
    expect(await queue.port.lookup('a')).not.toHaveProperty('letter');
  });

  it('applies concurrent retries in their order, each with its own condition', async () => {
    const queue = await TestQueue.open(kit);
    const ids = Array.from({ length: 130 }, (_, at) => `job-${at}`);
    await Promise.all(ids.map((id) => queue.send(id, { id })));
    const worker = await queue.join();
    const failed = (await worker.claim({ count: ids.length })).toReversed();
    await Promise.all(failed.map((job) => worker.settle(job, { kind: 'fail', error: ERROR })));
    const retries = [...failed, failed[0]!].map(({ id, record }, at) =>
      queue.port.admin.change(id!, 'retry', { ifFailedAt: (at === 5 ? failed[6]!.record : record).offset }),
    );
    const rejected = (await Promise.all(retries)).flatMap((isRetried, at) => (isRetried ? [] : at));
    expect(rejected).toEqual([5, ids.length]);
    expect((await worker.claim({ count: ids.length })).map(({ id }) => id)).toEqual(ids.toReversed().toSpliced(5, 1));
  });
}
