import { expect, it } from '@jest/globals';
import { Bus, queue, text } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture, numbered } from '../../redis-fixture.js';

const Renders = queue('renders', text(), { tracked: true });
const JOBS = 100;
const JOB_BYTES = 40_000;
const LATER = { delayMs: 3_600_000 };
const STATE_LOG = 'tl:{renders.tl-jobs/0}:log';

describeUnless(whyLeftOut('redis-server'), 'the memory of Redis and a move', () => {
  const fixture = new RedisFixture();

  async function start(server: RedisServer, { jobStore = true, works = false } = {}) {
    const engine = redis({ url: server.url, durability: 'none', jobStore });
    const { logger } = fixture;
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, logger });
    fixture.defer(() => bus.close());
    if (works) bus.work(Renders, () => {});
    await bus.start();
    return { bus, moves: engine.capabilities.jobs!.moves };
  }

  /** Leaves delayed jobs on the log-based store. */
  async function leaveJobs() {
    const server = await fixture.server();
    const { bus } = await start(server, { jobStore: false });
    const payload = 'x'.repeat(JOB_BYTES);
    await Promise.all(numbered('job', JOBS).map((id) => bus.enqueue(Renders, payload, { id, ...LATER })));
    await bus.close();
    return server;
  }

  function leaveFree(server: RedisServer, bytes: number) {
    const used = Number(/used_memory:(\d+)/.exec(server.cli('info', 'memory'))?.[1]);
    server.cli('config', 'set', 'maxmemory', String(used + bytes));
  }

  it('keeps a queue on the log-based store while its import would not fit, and says so', async () => {
    const server = await leaveJobs();
    leaveFree(server, JOBS * JOB_BYTES * 0.75);
    const { bus, moves } = await start(server, { works: true });
    await until('the notice', () => bus.health().lanes[0]!.notice?.includes('maxmemory') === true, 20_000);
    expect([await moves.stageOf('renders'), bus.health().status]).toEqual(['log', 'up']);
    expect(await bus.jobs(Renders).purge()).toBe(JOBS);
    server.cli('config', 'set', 'maxmemory', '100mb');
    expect(await moves.obstacle!('renders')).toBeUndefined();
  });

  it('fails health and calls while Redis refuses an import, and completes it afterwards', async () => {
    const server = await leaveJobs();
    const { bus, moves } = await start(server, { works: true });
    const take = moves.take.bind(moves);
    moves.take = async (...args) => {
      leaveFree(server, 500_000);
      return await take(...args);
    };
    await until('the take', async () => (await moves.stageOf('renders')) === 'importing', 20_000);
    // A send that the full Redis rejects may turn health down before the import does.
    await until('the worker to report it', () => bus.health().lanes[0]!.reason !== undefined, 10_000);
    expect(bus.health()).toMatchObject({ status: 'down', lanes: [{ reason: expect.stringContaining('maxmemory') }] });
    const sinceMs = Date.now();
    await expect(bus.jobs(Renders).purge()).rejects.toThrow(/renders: its jobs cannot be imported.*maxmemory/);
    expect(Date.now() - sinceMs).toBeLessThan(10_000);

    server.cli('config', 'set', 'maxmemory', '0');
    await until('health to be up', () => bus.health().status === 'up');
    expect(await bus.jobs(Renders).counts()).toMatchObject({ delayed: JOBS });
  });

  it('deletes the state log once the queue has moved and the log is quiet', async () => {
    const server = await leaveJobs();
    const hasStateLog = () => server.cli('exists', STATE_LOG).trim() === '1';
    const late = await start(server, { jobStore: false });
    await late.moves.discardState!('renders', 0);
    expect(hasStateLog()).toBe(true);
    await late.bus.close();

    const { bus, moves } = await start(server, { works: true });
    const discard = moves.discardState!.bind(moves);
    const keptWhileRecent: boolean[] = [];
    moves.discardState = async (channel, quietMs) => {
      await discard(channel, quietMs);
      keptWhileRecent.push(hasStateLog());
      await discard(channel, 0);
    };
    await until('the state log to be deleted', () => !hasStateLog(), 25_000);
    expect(keptWhileRecent).toEqual([true]);
    expect(await bus.jobs(Renders).counts()).toMatchObject({ delayed: JOBS });
    await bus.job(Renders, 'job 7').runNow();
    await until('the job', async () => (await bus.jobs(Renders).counts()).completed === 1);
  });
});
