import { expect, it } from '@jest/globals';
import { type Delivery, JOB_HEADER, type EngineQueue, jobHistoryHeader } from '@trunkline/bus/engine';
import type { RedisEngine, RedisOptions } from '@trunkline/engine-redis';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { type RedisServer, describeUnless, startRedisCluster, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture, collect, publish } from '../../redis-fixture.js';

const fixture = new RedisFixture();
const CHANNEL = 'mail';
const GROUP = 'mail.workers';
const SPEC = { channel: CHANNEL, partitions: 3, isWork: true };
const MODE = { kind: 'group', group: GROUP } as const;

const jobsOf = (engine: RedisEngine) => engine.capabilities.jobs!;
const movesOf = (engine: RedisEngine) => jobsOf(engine).moves;
const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
const job = (id: string, more = {}) => ({
  channel: CHANNEL,
  value: utf8(id),
  headers: new Map<string, Uint8Array>([[JOB_HEADER.id, utf8(id)]]),
  ...more,
});

/** The options of a user with the documented ACL rules, which deny `CLIENT LIST`. */
function restricted(server: RedisServer): RedisOptions {
  server.cli('acl', 'setuser', 'app', 'on', '>secret', '~tl:*', '&tl:*', '+@all', '-@dangerous', '+info');
  return { url: server.url, username: 'app', password: 'secret' };
}

async function plainEngine(options: RedisOptions) {
  const engine = await fixture.engine(options);
  await engine.ensure([SPEC]);
  return engine;
}

async function take(engine: RedisEngine) {
  const moves = movesOf(engine);
  await until('the take', async () => (await moves.hold(CHANNEL, 'a', 30_000)) && (await moves.take(CHANNEL, 'a')));
  return (await jobsOf(engine).find(CHANNEL))!;
}

function work(engine: RedisEngine, channel: string, deliver: (value: string) => unknown) {
  const options = { channels: [channel], mode: MODE, order: 'key', concurrency: 1, from: 'earliest' } as const;
  return engine.subscribe(options, async ({ value }: Delivery) => void (await deliver(fromUtf8(value!))));
}

/** Completes `count` jobs, and returns their sorted values. */
async function complete(queue: EngineQueue, count: number) {
  const worker = await queue.join({ onRevoked: () => {} });
  const values: string[] = [];
  for (const signal = AbortSignal.timeout(10_000); values.length < count && !signal.aborted;) {
    const { jobs } = await worker.claim({ count: 100, bytes: 1e6, perKeyMax: 10 }, signal);
    await worker.settle(jobs.map(({ token, record }) => ({ kind: 'complete', token, partition: record.partition })));
    values.push(...jobs.map(({ record }) => fromUtf8(record.value!)));
  }
  await worker.close();
  return values.toSorted();
}

describeUnless(whyLeftOut('redis-server'), 'moving a queue on Redis', () => {
  it('is completed by the next process after a crash, without the jobs that a worker has finished since', async () => {
    const server = await fixture.server();
    const engine = await plainEngine({ url: server.url });
    const seen: string[] = [];
    let unblock = () => {};
    const stuck = new Promise<void>((resolve) => (unblock = resolve));
    await engine.publish(['done 1', 'done 2', 'stuck'].map((id) => job(id, { partition: 1, key: utf8('k') })));
    const worker = await work(engine, CHANNEL, (value) => seen.push(value) === 3 && stuck);
    await until('two jobs are settled', async () => (await engine.capabilities.lag(CHANNEL, GROUP)) === 1);
    server.cli('hset', `tl:{${CHANNEL}}:about`, 'store', '1', 'move', 'importing'); // All that a crashed take has written.

    const next = await fixture.engine({ url: server.url });
    expect(await movesOf(next).stageOf(CHANNEL)).toBe('importing');
    await engine.publish([0, 1, 2].map((partition) => job(`late ${partition}`, { partition })));
    unblock();
    await worker.close(1_000);
    const queue = (await jobsOf(next).find(CHANNEL))!;
    expect(await complete(queue, 4)).toEqual(['late 0', 'late 1', 'late 2', 'stuck']);
    expect(seen).toEqual(['done 1', 'done 2', 'stuck']);
  });

  it('takes a queue that was disowned, and never disowns it again', async () => {
    const options = restricted(await fixture.server());
    const [engine, other] = [await fixture.engine(options), await fixture.engine(options)];
    for (const each of [engine, other]) await jobsOf(each).open(SPEC);
    expect(await jobsOf(engine).disown(CHANNEL)).toBe(true);
    await take(engine);
    expect(await jobsOf(other).find(CHANNEL)).toBeDefined();
    expect(await jobsOf(other).disown(CHANNEL)).toBe(false);
  });

  it('leaves the high-priority channel to the group, at its position', async () => {
    const engine = await plainEngine({ url: (await fixture.server()).url });
    const [high, seen] = [`${CHANNEL}.high`, [] as string[]];
    await engine.ensure([{ ...SPEC, channel: high }]);
    await publish(engine, high, ['before']);
    const first = await work(engine, high, (value) => seen.push(value));
    await until('the first job', () => seen.length === 1);
    await first.close(1_000);
    await take(engine);
    await publish(engine, high, ['after']);
    await work(engine, high, (value) => seen.push(value));
    await until('the second job', () => seen.includes('after'));
    expect(seen).toEqual(['before', 'after']);
  });

  it('keeps a delayed message for `delayed` although another group reads the channel', async () => {
    const { url } = await fixture.server();
    const [engine, unaware] = [await plainEngine({ url }), await plainEngine({ url })];
    const queue = await take(engine);
    const { values } = await collect(engine, CHANNEL, { kind: 'group', group: 'audit' });
    const notBeforeMs = Date.now() + 500;
    await unaware.publish([job('unaware', { notBeforeMs })]);
    await engine.publish([job('aware', { notBeforeMs })]);
    expect(await queue.lookup('aware')).toMatchObject({ dueAtMs: notBeforeMs });
    expect(await complete(queue, 1)).toEqual(['aware']);
    await sleep(1_200); // The reader polls every second.
    const { messages } = await movesOf(engine).delayed!(CHANNEL, 10);
    expect({ values, delayed: messages.map(({ value }) => fromUtf8(value!)) }).toEqual({
      values: ['aware'],
      delayed: ['unaware'],
    });
  });

  it('finds, changes and awaits tracked jobs in any partition', async () => {
    const engine = await plainEngine({ url: (await fixture.server()).url });
    const queue = await take(engine);
    await engine.publish([job('again', { partition: 0 })]);
    await complete(queue, 1);
    await engine.publish([job('again', { partition: 2 }), job('unwanted', { partition: 1 })]);
    expect(await queue.lookup('again', { withRecord: true })).toMatchObject({
      state: 'waiting',
      record: { partition: 2 },
    });
    const waits = ['again', 'unwanted', 'unknown'].map((id) => queue.finished(id, AbortSignal.timeout(10_000)));
    expect(await queue.change('unwanted', 'cancel')).toBe(true);
    const beforeMs = Date.now();
    expect(await complete(queue, 1)).toEqual(['again']);
    const finished = await Promise.all(waits);
    expect(finished.map((each) => each?.state)).toEqual(['completed', 'cancelled', undefined]);
    expect(finished[0]!.finishedAtMs).toBeGreaterThanOrEqual(beforeMs);
  });

  it('imports an error whose text was cut inside a surrogate pair', async () => {
    const engine = await plainEngine({ url: (await fixture.server()).url });
    const queue = await take(engine);
    const error = { code: 'REJECTED', text: `\\ud83d ${'😀'.repeat(300)}` };
    const record = job('cut');
    const history = jobHistoryHeader({ state: 'failed', enqueuedAtMs: 1, finishedAtMs: Date.now(), error });
    await engine.publish([{ ...record, headers: record.headers.set(JOB_HEADER.history, history) }]);
    expect(await queue.lookup('cut')).toMatchObject({ error: { text: `\\ud83d ${'😀'.repeat(246)}\ufffd` } });
  });

  it.each(['mail/0}:due', 'mail.high/0}:due', 'mail.tl-jobs/0}:end'])(
    'does not create a queue that has left %s',
    async (key) => {
      const server = await fixture.server();
      server.cli(...(key.endsWith('due') ? ['zadd', `tl:{${key}`, '1', 'job'] : ['set', `tl:{${key}`, '1']));
      expect(await jobsOf(await fixture.engine({ url: server.url })).open(SPEC)).toBeUndefined();
    },
  );

  it('finds the leftovers of new queues in a cluster', async () => {
    const servers = await startRedisCluster();
    fixture.defer(() => Promise.all(servers.map((server) => server.close())));
    const engine = await fixture.engine({ nodes: servers.map(({ port }) => `127.0.0.1:${port}`) });
    for (const channel of ['a', 'b']) await jobsOf(engine).open({ ...SPEC, channel });
    expect(await movesOf(engine).hasLeftovers!(['a', 'b'])).toBe(false);
    await engine.ensure([{ ...SPEC, channel: 'b.high' }]);
    expect(await movesOf(engine).hasLeftovers!(['a', 'b'])).toBe(true);
  });

  it('reads many stages with one script, and creates no keys for unknown channels', async () => {
    const server = await fixture.server();
    const moves = movesOf(await fixture.engine({ url: server.url }));
    await moves.stageOf('first');
    server.cli('config', 'resetstat');
    await Promise.all(Array.from({ length: 50 }, (_, index) => moves.stageOf(`queue-${index}`)));
    expect((await moves.delayed!('unknown.high', 10)).messages).toEqual([]);
    expect(server.cli('info', 'commandstats')).toContain('cmdstat_evalsha:calls=1,');
    expect(server.cli('dbsize').trim()).toBe('0');
  });
});
