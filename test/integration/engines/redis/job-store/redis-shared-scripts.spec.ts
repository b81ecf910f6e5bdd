import { expect, it } from '@jest/globals';
import { fromUtf8 } from '@trunkline/kernel';
import { type RedisServer, describeUnless, whyLeftOut } from '@trunkline/test-support';
import { numbered } from '../../redis-fixture.js';
import { claim, fixture, job, leaseOf, openQueue } from './redis-job-store-fixture.js';

const IDS = numbered('job', 50);

async function setUp(values = IDS) {
  const server = await fixture.server();
  const { engine, queue, join } = await openQueue(server);
  for (const [at, value] of values.entries()) await engine.publish([job(value, { id: IDS[at] })]);
  const { jobs } = await queue.list({ order: 'oldest', limit: 100 });
  server.cli('config', 'set', 'slowlog-log-slower-than', '0', 'slowlog-max-len', '100000');
  return { server, queue, join, offsets: jobs.map(({ offset }) => offset) };
}

const runsOf = (server: RedisServer, script: string) =>
  server.cli('slowlog', 'get', '-1').match(new RegExp(`^${script}$`, 'gm'))?.length;

describeUnless(whyLeftOut('redis-server'), 'concurrent calls on a queue on Redis', () => {
  it('store the progress of many jobs with one script', async () => {
    const { server, queue, join } = await setUp();
    const worker = await join();
    await Promise.all((await claim(worker)).map((each, at) => worker.progress(leaseOf(each), String(at))));
    const stored = await Promise.all(IDS.map(async (id) => Number((await queue.lookup(id))!.progress)));
    expect({ stored, runs: runsOf(server, 'progress') }).toEqual({ stored: [...IDS.keys()], runs: 1 });
  });

  it('change many jobs with one script, in the order of the calls', async () => {
    const { server, queue } = await setUp();
    const ids = [...IDS, IDS[0]!, 'unknown'];
    const results = await Promise.all(ids.map((id) => queue.change(id, 'cancel')));
    expect({ results, cancelled: (await queue.stats()).counts.cancelled, runs: runsOf(server, 'change') }).toEqual({
      results: [...IDS.map(() => true), false, false],
      cancelled: 50,
      runs: 1,
    });
  });

  it('read many records with one script', async () => {
    const { server, queue, offsets } = await setUp();
    const records = await Promise.all([999, ...offsets].map((offset) => queue.record(offset)));
    const values = records.map((record) => record && fromUtf8(record.value!));
    expect({ values, runs: runsOf(server, 'record') }).toEqual({ values: [undefined, ...IDS], runs: 1 });
  });

  it('divide large records among several scripts', async () => {
    const values = IDS.slice(0, 20).map((id) => id.padEnd(900_000));
    const { server, queue, offsets } = await setUp(values);
    const records = await Promise.all(offsets.map((offset) => queue.record(offset)));
    const read = records.map((record) => fromUtf8(record!.value!).trim());
    expect({ read, runs: runsOf(server, 'record') }).toEqual({ read: IDS.slice(0, 20), runs: 2 });
  });

  it('count jobs without reading a block of them', async () => {
    const { server, queue } = await setUp();
    const { waiting } = (await queue.stats()).counts;
    const blocks = server.cli('slowlog', 'get', '-1').match(/^HMGET\n.*jobs:records$/gm);
    expect({ waiting, blocks }).toEqual({ waiting: 50, blocks: null });
  });

  it('all reject if their script fails', async () => {
    const { server, queue } = await setUp();
    server.cli('acl', 'setuser', 'default', '-hset');
    const results = await Promise.allSettled(IDS.map((id) => queue.change(id, 'cancel')));
    expect(new Set(results.map(({ status }) => status))).toEqual(new Set(['rejected']));
    server.cli('acl', 'setuser', 'default', '+hset');
    expect(await queue.change(IDS[0]!, 'cancel')).toBe(true);
  });
});
