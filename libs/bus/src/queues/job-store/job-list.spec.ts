import { expect, it } from '@jest/globals';
import { JobMachine } from '@trunkline/job-store';
import { utf8 } from '@trunkline/kernel';
import { listJobsFrom } from './job-list.js';

const machine = new JobMachine();
for (let offset = 0; offset < 25_000; offset++) {
  const job = { offset, id: utf8(`job-${10_000 + offset}`), key: null, bytes: 10, timestampMs: 1 };
  machine.add(job, { wallMs: 1, monotonicMs: 1 });
}

async function pageAt(offset, order, adapt = (query) => query) {
  const cost = { requests: 0, transferred: 0 };
  const list = async (query) => {
    const page = machine.list(adapt(query));
    cost.requests += 1;
    cost.transferred += page.jobs.length;
    return page;
  };
  const { jobs, hasMore } = await listJobsFrom({ list } as never, { order, limit: 2 }, offset);
  return { ids: jobs.map(({ id }) => id), hasMore, ...cost };
}

it.each(['id', 'oldest'])('transfers almost none of the jobs before a deep offset, by %s', async (order) => {
  const ids = ['job-34998', 'job-34999'];
  expect(await pageAt(24_998, order)).toEqual({ ids, hasMore: false, requests: 4, transferred: 5 });
  expect(await pageAt(25_000, order)).toMatchObject({ ids: [], hasMore: false });
  expect(await pageAt(1, order)).toMatchObject({ ids: ['job-10001', 'job-10002'], hasMore: true });
});

it('pages through the earlier jobs of a store that ignores `skip`', async () => {
  const page = await pageAt(24_000, 'newest', (query) => ({ ...query, skip: undefined }));
  expect(page).toMatchObject({ ids: ['job-10999', 'job-10998'], hasMore: true, requests: 26 });
});
