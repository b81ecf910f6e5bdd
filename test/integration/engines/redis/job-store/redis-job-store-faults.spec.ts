import { expect, it } from '@jest/globals';
import type { Deliver } from '@trunkline/bus/engine';
import type { RedisOptions } from '@trunkline/engine-redis';
import { fromUtf8 } from '@trunkline/kernel';
import { type RedisServer, describeUnless, startValkey, until, whyLeftOut } from '@trunkline/test-support';
import { inspect } from '../../inspect.js';
import { numbered, publish } from '../../redis-fixture.js';
import {
  CHANNEL,
  FAST,
  claim,
  complete,
  drain,
  fixture,
  job,
  keyOf,
  leaseOf,
  openQueue,
  startRelay,
  valuesOf,
} from './redis-job-store-fixture.js';

const GROUP = 'mail.workers';
const MODE = { kind: 'group', group: GROUP } as const;
const OWNING = { channels: [CHANNEL], mode: MODE, order: 'key', concurrency: 1, from: 'earliest' } as const;
const YEAR_MS = 365 * 86_400_000;

/** A worker that does not know that the queue belongs to the store, and so runs the scripts of an earlier release. */
async function earlierRelease(server: RedisServer, options: RedisOptions, deliver: Deliver) {
  server.cli('hset', `tl:{${CHANNEL}}:about`, 'store', '0');
  const engine = await fixture.engine({ url: server.url, ...options });
  await engine.ensure([{ channel: CHANNEL, isWork: true }]);
  await engine.subscribe(OWNING, deliver);
  server.cli('hset', `tl:{${CHANNEL}}:about`, 'store', '1');
  return engine;
}

describeUnless(whyLeftOut('redis-server'), 'the job store on Redis', () => {
  it('rejects only new jobs at maxmemory', async () => {
    const server = await fixture.server();
    const sender = await openQueue(server, FAST);
    const ids = numbered('job', 100);
    await sender.engine.publish(ids.map((id) => job(id.padEnd(50_000), { id })));
    server.cli('config', 'set', 'maxmemory', '4mb');
    await expect(sender.engine.publish([job('one more')])).rejects.toThrow('Redis is out of memory');

    const { queue, join } = await openQueue(server);
    const worker = await join({ retention: { keepFinishedMs: YEAR_MS, keepFinishedCount: 1_000 } });
    const finished = queue.finished(ids[0]!, AbortSignal.timeout(30_000));
    const jobs = await claim(worker, 2);
    await worker.progress(leaseOf(jobs[0]!), '50');
    expect(await worker.renew(jobs.map(leaseOf))).toEqual({ lost: [], revoked: [] });
    await complete(worker, jobs);
    expect(await finished).toMatchObject({ state: 'completed', progress: '50' });
    expect(await queue.change(ids[2]!, 'cancel')).toBe(true);
    expect(await queue.purge({ states: ['delayed', 'waiting', 'retrying'] })).toBe(97);

    await sender.engine.publish([job('one more')]);
    expect(await drain(worker)).toEqual(['one more']);
    // Redis 8.8 rejects SUBSCRIBE while it is full.
    await until('the worker has subscribed', () => server.cli('pubsub', 'channels').includes('tl:worker:'));
  });

  it('frees the space of finished, replaced and purged jobs beside one that is due next year', async () => {
    const server = await fixture.server();
    const { engine, queue, join } = await openQueue(server, { maxReplayMessages: 100 });
    const worker = await join({ retention: { keepFinishedMs: YEAR_MS, keepFinishedCount: 10 } });
    await engine.publish([job('next year', { id: 'later', dueAt: Date.now() + YEAR_MS })]);
    for (const round of numbered('round', 3)) {
      const ids = numbered(round, 2_000);
      await engine.publish(ids.map((id, index) => job('x'.repeat(200), { id }, index % 4 === 0 ? id : undefined)));
      await engine.publish(ids.slice(0, 300).map((id) => job('x'.repeat(200), { id, ifExists: 'replace' })));
      await complete(worker, await claim(worker));
      expect(await queue.purge({ states: ['waiting', 'retrying'] })).toBe(1_000);
    }
    const keys = server.cli('keys', keyOf('*')).trim().split('\n');
    const bytes = keys.reduce((sum, key) => sum + Number(server.cli('memory', 'usage', key, 'samples', '0')), 0);
    expect(bytes).toBeLessThan(200_000); // The payloads alone had 1,380,000.
    expect(Number(server.cli('xlen', keyOf('log')))).toBe(101);

    const history: number[] = [];
    const options = { channels: [CHANNEL], order: 'partition', concurrency: 1, from: 'earliest' } as const;
    const reading = await engine.subscribe({ ...options, mode: { kind: 'history' } }, async ({ offset }) => {
      history.push(offset);
    });
    await reading.ended;
    expect(history).toEqual([0, ...Array.from({ length: 100 }, (_, index) => 6_801 + index)]);

    await queue.change('later', 'runNow');
    expect(await drain(worker)).toEqual(['next year']);
    expect(Number(server.cli('xlen', keyOf('log')))).toBe(100);
  });

  it('lets an idle stream expire only while no job needs it', async () => {
    const server = await fixture.server();
    const { engine, queue, join } = await openQueue(server);
    const worker = await join();
    const expires = async () => {
      await queue.purge({ states: ['waiting', 'retrying'] }); // It trims.
      return Number(server.cli('pttl', keyOf('log'))) > 0;
    };
    await engine.publish([job('a', { id: 'a' })]);
    await worker.settle([
      { kind: 'fail', error: { code: 'REJECTED', text: '' }, ...leaseOf((await claim(worker))[0]!) },
    ]);
    const whileFailed = await expires();
    await queue.change('a', 'retry');
    await drain(worker);
    const afterwards = await expires();
    await engine.publish([job('b')]);
    const withNewJob = Number(server.cli('pttl', keyOf('log'))) > 0;
    expect({ whileFailed, afterwards, withNewJob }).toEqual({
      whileFailed: false,
      afterwards: true,
      withNewJob: false,
    });
  });

  it('runs the jobs of an earlier release, whose workers and trimmer leave them alone', async () => {
    const server = await fixture.server();
    const { engine, queue, join } = await openQueue(server);
    const stolen: unknown[] = [];
    const trimming = { replayMs: 0, maxReplayMessages: 0 };
    const earlier = await earlierRelease(server, trimming, async (delivery) => void stolen.push(delivery));
    await expect(engine.subscribe(OWNING, async () => {})).rejects.toThrow('gets its jobs from the job store');

    const values = numbered('job', 5_500); // More than one step indexes, and enough to start the trimmer.
    await earlier.publish(values.map((id) => job(id, { id })));
    expect(await queue.lookup(values.at(-1)!)).toMatchObject({ state: 'waiting', offset: 5_499 });
    const worker = await join();
    expect(await drain(worker)).toEqual(values);

    const waiting = claim(worker);
    await earlier.publish([{ ...job('delayed'), notBeforeMs: Date.now() + 300 }]);
    const delayed = await engine.capabilities.jobs!.moves.delayed!(CHANNEL, 10);
    await engine.publish(delayed.messages);
    expect({ values: valuesOf(await waiting), stolen }).toEqual({ values: ['delayed'], stolen: [] });
  });

  it('resumes claims and waits after a restart', async () => {
    const server = await fixture.server('--appendonly', 'yes');
    const { engine, queue, join } = await openQueue(server);
    const worker = await join();
    await engine.publish([job('1', { id: 'first' }, 'ada'), job('2', { id: 'second' }, 'ada')]);
    const first = await claim(worker);
    const finished = queue.finished('second', AbortSignal.timeout(60_000));
    const outage = claim(worker).catch((reason: unknown) => reason);
    await queue.stats();
    await server.kill();
    expect(await outage).toMatchObject({ code: 'ENGINE_UNAVAILABLE' });

    await server.start();
    await until('the engine has reconnected', () => queue.stats().then(Boolean, () => false));
    await complete(worker, first);
    expect(await drain(worker)).toEqual(['2']);
    expect(await finished).toMatchObject({ state: 'completed', starts: 1 });
  });

  it('takes its queue again after Redis has lost its data, with higher tokens', async () => {
    const server = await fixture.server();
    const { engine, queue, join } = await openQueue(server);
    const worker = await join();
    await engine.publish([job('lost', { id: 'lost' })]);
    const [lost] = await claim(worker);
    server.cli('flushall');
    await engine.publish([job('new', { id: 'new' })]);
    const [next] = await claim(worker);
    await complete(worker, [lost!]);
    expect(next!.token).toBeGreaterThan(lost!.token);
    expect({ lost: await queue.lookup('lost'), next: (await queue.lookup('new'))?.state }).toEqual({ next: 'running' });
    expect(server.cli('hget', keyOf(`lease:${GROUP}`), 'member').trim()).toBe('job-store');
  });

  it('gives back the leases of a claim whose response was lost', async () => {
    const server = await fixture.server();
    const relay = await startRelay(server);
    const { engine, queue, join } = await openQueue(server);
    const unlucky = await (await openQueue(relay)).join();
    await engine.publish([job('precious', { id: 'a' }, 'ada')]);
    relay.lose = 'precious';
    await expect(claim(unlucky)).rejects.toMatchObject({ code: 'ENGINE_UNAVAILABLE' });
    expect(await claim(await join())).toMatchObject([{ id: 'a', attempt: 1, crashes: 0 }]);
    expect(await queue.lookup('a')).toMatchObject({ starts: 1 });
  });

  it('hands a result to its waiters although no finished job is kept, and then frees it', async () => {
    const server = await fixture.server();
    let timeMs = Date.now();
    const { engine, queue, join } = await openQueue(server, { jobTimeMs: () => timeMs });
    const worker = await join({ retention: { keepFinishedMs: 0, keepFinishedCount: 0 } });
    const ids = numbered('job', 1_200);
    await engine.publish(ids.map((id) => job('', { id })));
    const waits = ids.map((id) => queue.finished(id, AbortSignal.timeout(60_000)));
    await queue.finished('unknown', AbortSignal.timeout(60_000)); // It is checked after the others.
    await drain(worker);
    expect((await Promise.all(waits)).map((each) => `${each?.id} ${fromUtf8(each!.result!)}`)).toEqual(
      ids.map((id) => `${id} done`),
    );
    timeMs += 5_000;
    await queue.stats();
    await worker.close();
    expect(server.cli('hkeys', keyOf('jobs:records')).trim()).toBe('C'); // The copy of the state.
  });

  it('counts all jobs that became due while no process ran', async () => {
    let timeMs = Date.now();
    const { engine, queue } = await openQueue(await fixture.server(), { jobTimeMs: () => timeMs });
    await engine.publish(numbered('job', 2_500).map((value) => job(value, { dueAt: timeMs + 1_000 })));
    timeMs += 4_000;
    expect(await queue.stats()).toMatchObject({ counts: { delayed: 0, waiting: 2_500 }, oldestWaitingMs: 3_000 });
  });

  it('passes round offsets, which Redis 7.2.0 would format with an exponent', async () => {
    const server = await fixture.server();
    const { engine, queue, join } = await openQueue(server, { maxReplayMessages: 0 });
    server.cli('set', keyOf('end'), '99999998');
    const worker = await join();
    const values = numbered('job', 4);
    for (const id of values) await engine.publish([job(id, { id })]);
    expect(fromUtf8((await queue.record(99_999_999))!.value!)).toBe('job 1');
    for (const value of values) {
      const jobs = await claim(worker, 1);
      expect(valuesOf(jobs)).toEqual([value]);
      await complete(worker, jobs);
    }
    await queue.purge({ states: ['waiting', 'retrying'] }); // It trims.
    expect(server.cli('xlen', keyOf('log')).trim()).toBe('0');
  });

  it('continues with the next job if an operator has deleted an entry', async () => {
    const server = await fixture.server();
    const { engine, queue, join } = await openQueue(server);
    await engine.publish([job('1', { id: 'deleted' }, 'ada'), job('2', {}, 'ada')]);
    server.cli('xdel', keyOf('log'), server.cli('xrange', keyOf('log'), '1', '1').split('\n')[0]!);
    expect(valuesOf(await claim(await join()))).toEqual(['2']);
    expect(await queue.lookup('deleted')).toMatchObject({ state: 'cancelled' });
  });

  it('works with the documented ACL rules, and changes nothing if a command is denied', async () => {
    const server = await fixture.server();
    server.cli('acl', 'setuser', 'app', 'on', '>secret', '~tl:*', '&tl:*', '+@all', '-@dangerous', '+info');
    const timeMs = Date.now(); // A poll stores its time.
    const options = { username: 'app', password: 'secret', jobTimeMs: () => timeMs };
    const { engine, queue, join } = await openQueue(server, options);
    const worker = await join();
    await engine.publish([job('1', { id: 'a' }, 'ada')]);
    const stored = () => [
      ...['state', 'index'].map((name) => server.cli('--no-raw', 'dump', keyOf(`jobs:${name}`))),
      // Even a read may change the order of a hash.
      ...server.cli('--csv', 'hgetall', keyOf('jobs:records')).trim().split(',').toSorted(),
    ];
    const before = stored();
    server.cli('acl', 'setuser', 'app', '-zrem');
    await expect(queue.change('a', 'cancel')).rejects.toThrow('may not run ZREM');
    expect(stored()).toEqual(before);
    server.cli('acl', 'setuser', 'app', '+zrem');
    expect({ values: await drain(worker), warnings: fixture.warnings }).toEqual({ values: ['1'], warnings: '' });
  });

  it('reports its workers and jobs to tools that do not have the store', async () => {
    const server = await fixture.server();
    const { engine, join } = await openQueue(server);
    const worker = await join();
    const dueAt = Date.now() + YEAR_MS;
    await publish(engine, CHANNEL, numbered('job', 4));
    const once = { ...job('once'), partition: 0, dedupe: { id: 'once', windowMs: 60_000 } };
    await engine.publish([once, once, job('later', { dueAt })]);
    await complete(worker, (await claim(worker, 2)).slice(0, 1));

    const tool = await fixture.engine({ url: server.url });
    const { members, lag } = tool.capabilities;
    expect({ members: await members.count(CHANNEL, GROUP), lag: await lag(CHANNEL, GROUP) }).toEqual({
      members: 1,
      lag: 4,
    });
    const group = { group: GROUP, members: 1, sharing: 'leases' };
    const { delayed, groups } = await inspect(tool);
    expect(delayed?.get(CHANNEL)).toEqual({ count: 1, nextMs: dueAt });
    expect(groups.get(GROUP)).toMatchObject({ memberCount: 1, type: 'leases', partitions: [{ position: 1, lag: 4 }] });
    expect(await tool.overview()).toMatchObject([{ delayed: 1, nextMs: dueAt, groups: [{ ...group, lag: 4 }] }]);
    expect(await tool.purge([CHANNEL], GROUP)).toBe(3);
  });
});

describeUnless(whyLeftOut('valkey-server'), 'the job store with waitAof: 2', () => {
  it('does not acknowledge a settlement, nor its repetition, while the replica is down', async () => {
    const primary = await startValkey('--repl-diskless-sync-delay', '0');
    fixture.defer(() => primary.close());
    const replica = await startValkey('--replicaof', '127.0.0.1', String(primary.port));
    fixture.defer(() => replica.close());
    await until('the replica is in sync', () => replica.cli('info', 'replication').includes('master_link_status:up'));
    const { engine, join } = await openQueue(primary, { waitAof: 2, requestTimeoutMs: 2_000 });
    const worker = await join();
    await engine.publish([job('1'), job('2')]);
    const [first, second] = await claim(worker);
    await until('the replica has a settlement', () =>
      complete(worker, [first!]).then(
        () => true,
        () => false,
      ),
    );
    await replica.kill();
    for (const _attempt of [1, 2]) await expect(complete(worker, [second!])).rejects.toThrow('only 1 of 2 copies');
  });
});
