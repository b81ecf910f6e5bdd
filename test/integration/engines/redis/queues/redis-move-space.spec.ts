import { expect, it } from '@jest/globals';
import { Bus, queue, text } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture, numbered } from '../../redis-fixture.js';

const Renders = queue('renders', text(), { tracked: true });
const JOBS = 100;
const JOB_BYTES = 40_000;
const LATER = { delayMs: 3_600_000 };
const STATE_LOG = 'tl:{renders.tl-jobs/0}:log';

describeUnless(whyLeftOut('redis-server'), 'a migration on Redis', () => {
  const fixture = new RedisFixture();

  async function start(server: RedisServer, { jobStore = true } = {}) {
    const engine = redis({ url: server.url, durability: 'none', jobStore });
    const { logger } = fixture;
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, logger });
    fixture.defer(() => bus.close());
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

  it('keeps a queue on the log-based store if its import would not fit, and says so', async () => {
    const server = await leaveJobs();
    leaveFree(server, JOBS * JOB_BYTES * 0.75);
    const { bus, moves } = await start(server);
    await expect(busInternals(bus).migrateToJobStore('renders')).rejects.toThrow('free below its maxmemory');
    expect(await moves.stageOf('renders')).toBe('log');
    expect(await bus.jobs(Renders).purge()).toBe(JOBS);
    server.cli('config', 'set', 'maxmemory', '100mb');
    expect(await moves.obstacle!('renders')).toBeUndefined();
  });

  it('fails the migration and calls while Redis refuses an import, and completes it afterwards', async () => {
    const server = await leaveJobs();
    const { bus: tool, moves } = await start(server);
    const take = moves.take.bind(moves);
    moves.take = async (...args) => {
      leaveFree(server, 500_000);
      return await take(...args);
    };
    await expect(busInternals(tool).migrateToJobStore('renders')).rejects.toThrow('maxmemory');
    const { bus } = await start(server);
    const sinceMs = Date.now();
    await expect(bus.jobs(Renders).purge()).rejects.toThrow(/renders: its jobs cannot be imported.*maxmemory/);
    expect(Date.now() - sinceMs).toBeLessThan(10_000);

    server.cli('config', 'set', 'maxmemory', '0');
    expect(await bus.jobs(Renders).counts()).toMatchObject({ delayed: JOBS });
  });

  it('turns the health of a worker down that it could not see', async () => {
    const server = await leaveJobs();
    const { bus } = await start(server);
    await bus.work(Renders, () => {}).ready();
    server.cli('hset', 'tl:{renders}:about', 'store', '1', 'move', 'importing');
    await until('the report', () => bus.health().lanes[0]!.reason?.includes('restart the process') === true, 20_000);
    expect(bus.health().status).toBe('down');
  });

  it('deletes the state log once the queue has moved and the log is quiet', async () => {
    const server = await leaveJobs();
    const hasStateLog = () => server.cli('exists', STATE_LOG).trim() === '1';
    const late = await start(server, { jobStore: false });
    await late.moves.discardState!('renders', 0);
    expect(hasStateLog()).toBe(true);
    await late.bus.close();
    await busInternals((await start(server)).bus).migrateToJobStore('renders');

    const { bus, moves } = await start(server);
    const discard = moves.discardState!.bind(moves);
    const keptWhileRecent: boolean[] = [];
    moves.discardState = async (channel, quietMs) => {
      await discard(channel, quietMs);
      keptWhileRecent.push(hasStateLog());
      await discard(channel, 0);
    };
    bus.work(Renders, () => {});
    await until('the state log to be deleted', () => !hasStateLog(), 25_000);
    expect(keptWhileRecent).toEqual([true]);
    expect(await bus.jobs(Renders).counts()).toMatchObject({ delayed: JOBS });
    await bus.job(Renders, 'job 7').runNow();
    await until('the job', async () => (await bus.jobs(Renders).counts()).completed === 1);
  });
});
