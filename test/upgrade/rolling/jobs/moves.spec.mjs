import { describe, expect, it } from '@jest/globals';
import { describeUnless } from '@trunkline/test-support';
import { whyUnavailable } from '../../release.mjs';
import { whyNoRedis } from '../../requirements.mjs';
import { JobsFixture } from './fixture.mjs';
import { expectGuarantees, expectTrackedOutcomes } from './guarantees.mjs';
import { STEP_NAMES } from './move-steps.mjs';
import { Traffic } from './traffic.mjs';

const QUEUES = ['plain', 'tracked'];
const HOUR_MS = 3_600_000;
/** More than one batch of an import. */
const FINISHED_JOBS = 250;

describeUnless(whyUnavailable(), 'the log-based queues of the last release', () => {
  const fixture = new JobsFixture({ jobStore: false });

  function waitUntilMoved(service, channels) {
    let stages;
    return fixture.deployment.waitFor(
      () => `${channels.join(', ')} to move, not ${stages?.join(', ')}`,
      async () =>
        (stages = await Promise.all(channels.map((name) => service.run('stage', name)))).every(
          (stage) => stage === 'stored',
        ),
    );
  }

  /** Leaves finished, failed, cancelled and delayed jobs in both queues of each suffix. Returns the completed ones. */
  async function leaveJobs(suffixes) {
    const queues = suffixes.flatMap((suffix) => QUEUES.map((queue) => queue + suffix));
    const [worker, sender] = await Promise.all([fixture.startWorker('old', queues), fixture.startSender('old')]);
    const enqueue = (queue, name, job, options = {}) =>
      sender.run('enqueue', queue, { id: `${queue}-${name}`, ...job }, options).then(() => `${queue}-${name}`);
    const leave = async (suffix) => {
      const tracked = `tracked${suffix}`;
      const texts = Array.from({ length: FINISHED_JOBS }, (_, index) => 'Grüße '.repeat(index % 50));
      const completed = await Promise.all(texts.map((text, index) => enqueue(tracked, index, { text })));
      await fixture.waitForState(sender, tracked, await enqueue(tracked, 'failed', { rejectsOn: 'old' }), 'failed');
      for (const name of ['later', 'cancelled']) await enqueue(tracked, name, { dueAtMs: 0 }, { delayMs: HOUR_MS });
      await sender.run('cancel', tracked, `${tracked}-cancelled`);
      for (const priority of ['normal', 'high'])
        await enqueue(`plain${suffix}`, priority, {}, { delayMs: HOUR_MS, priority, key: priority });
      return completed;
    };
    const completed = (await Promise.all(suffixes.map(leave))).flat();
    await fixture.deployment.handled(completed);
    await worker.stop();
    const lists = await Promise.all(suffixes.map((suffix) => sender.run('list', `tracked${suffix}`)));
    await sender.stop();
    await fixture.upgradeServer();
    return { completed, lists };
  }

  /** Checks the jobs of `leaveJobs`, runs two more of them, and returns those. */
  async function expectJobsKept(service, suffix, list) {
    const [plain, tracked] = QUEUES.map((queue) => queue + suffix);
    await waitUntilMoved(service, [plain, tracked]);
    expect(await service.run('list', tracked)).toEqual(list);
    await fixture.deployment.waitFor('the delayed jobs', async () => (await service.run('delayedJobs', plain)) >= 2);
    const ids = [`${tracked}-later`, `${tracked}-failed`];
    expect([await service.run('runNow', tracked, ids[0]), await service.run('retry', tracked, ids[1])]).toEqual([
      true,
      true,
    ]);
    await Promise.all(ids.map((id) => service.run('result', tracked, id)));
    await expectTrackedOutcomes(fixture, service, tracked);
    return ids;
  }

  async function migrateByCommand(engine) {
    await fixture.startServer(engine);
    const { completed, lists } = await leaveJobs(['']);
    const channels = [...QUEUES, 'shop.report.schedule'];
    const oldWorker = await fixture.startWorker('old', [], { hasSchedule: true });
    const before = await fixture.startWorker('new', QUEUES, { hasSchedule: true });
    await oldWorker.stop();
    await fixture.waitForRecord('tick', { handledBy: 'new' });
    await expect(fixture.migrate('tracked')).rejects.toThrow('it has workers');
    expect(await Promise.all(channels.map((name) => before.run('stage', name)))).toEqual(['log', 'log', 'log']);
    // A tick may be waiting at the moment when its worker stops.
    await fixture.waitForRecord('tick', { atMs: fixture.records('tick').at(-1).atMs + 1_000 });
    await before.stop();

    expect(await fixture.migrate(...channels, 'plain')).toEqual(['migrated', 'migrated', 'migrated', 'unchanged']);
    const sender = await fixture.startSender('new');
    expect(await Promise.all(QUEUES.map((queue) => sender.run('delayedJobs', queue)))).toEqual([2, 1]);
    expect(await Promise.all(QUEUES.map((queue) => sender.run('leftovers', queue)))).toEqual([0, 0]);
    const lastMs = fixture.records('tick').at(-1).atMs;
    const workers = await Promise.all(
      ['new', 'old'].map((version) =>
        fixture.startWorker(version, version === 'new' ? QUEUES : [], { hasSchedule: true, jobStore: true }),
      ),
    );
    const ids = await expectJobsKept(sender, '', lists[0]);
    const startedMs = Date.now();
    await fixture.deployment.waitFor('the schedule', () => fixture.records('tick').at(-1).atMs > startedMs);
    expect(fixture.records('tick', { atMs: lastMs + 1_000 })).toHaveLength(1);
    await fixture.waitUntilUp([sender, ...workers]);
    expectGuarantees(fixture, [...completed, ...ids]);
  }

  async function moveUnderTraffic(engine) {
    await fixture.startServer(engine);
    await fixture.upgradeServer();
    const logWorker = await fixture.startWorker('old', QUEUES);
    const senders = await Promise.all([fixture.startSender('new'), fixture.startSender('new')]);
    const waiter = await fixture.startSender('new');
    await waiter.run('enqueue', 'tracked', { id: 'awaited', dueAtMs: 0 }, { delayMs: HOUR_MS });
    const awaited = waiter.run('result', 'tracked', 'awaited');
    // The release starts a move only while no job is older than 2 s, so the senders must not outrun its worker. It
    // forwards no delayed job during a hold, and the next round should meet that hold.
    const keepPace = (ids) => fixture.deployment.handled(ids.filter((id) => !id.includes('-delayed-')));
    const traffic = new Traffic(senders, QUEUES, keepPace);
    let worker;
    try {
      await fixture.waitForRecord('job', { type: 'retrying' });
      await logWorker.stop();
      worker = await fixture.startWorker('old', QUEUES, { jobStore: true });
      await waitUntilMoved(senders[0], QUEUES);
      const count = traffic.ids.length;
      await fixture.deployment.waitFor('more jobs', () => traffic.ids.length > count + 100);
    } finally {
      await traffic.stop();
    }
    expect(await senders[0].run('runNow', 'tracked', 'awaited')).toBe(true);
    expect(await awaited).toMatchObject({ id: 'awaited' });
    await fixture.deployment.handled(traffic.ids);
    await expectTrackedOutcomes(fixture, senders[1], 'tracked');
    await fixture.waitUntilUp([...senders, waiter, worker]);
    expectGuarantees(fixture, ['awaited', ...traffic.ids]);
  }

  /** Each step has its own queues, and a released worker that is killed there. A current worker takes over all of them. */
  async function killAtEveryStep(engine) {
    await fixture.startServer(engine);
    const suffixes = STEP_NAMES.map((_, index) => `-${index}`);
    const queuesOf = (suffix) => QUEUES.map((queue) => queue + suffix);
    const { completed, lists } = await leaveJobs(suffixes);
    await Promise.all(
      STEP_NAMES.map(async (step, index) => {
        await fixture.startWorker('old', queuesOf(suffixes[index]), { jobStore: true, killedAt: step });
        await fixture.waitForRecord('killed', { step });
      }),
    );
    // The store had not taken some queues yet. Their killed workers stay in their groups for a while.
    const tool = await fixture.startSender('new');
    const migrateIfLeft = async (queue) => {
      if (['importing', 'stored'].includes(await tool.run('stage', queue))) return;
      await fixture.deployment.waitFor(
        `the worker of ${queue} to expire`,
        async () => (await tool.run('workers', queue)) === 0,
      );
      await fixture.migrate(queue);
    };
    await Promise.all(suffixes.flatMap(queuesOf).map(migrateIfLeft));
    const worker = await fixture.startWorker('new', suffixes.flatMap(queuesOf));
    const rerun = await Promise.all(suffixes.map((suffix, index) => expectJobsKept(worker, suffix, lists[index])));
    await fixture.waitForCopies(worker, suffixes.flatMap(queuesOf));
    for (const suffix of suffixes) {
      expect(await worker.run('delayedJobs', `plain${suffix}`)).toBe(2);
      expect(await worker.run('delayedJobs', `tracked${suffix}`)).toBe(0);
    }
    await fixture.waitUntilUp([worker]);
    expectGuarantees(fixture, [...completed, ...rerun.flat()]);
  }

  const onEngine = (engine) => () => {
    it('stay as they are until the command migrates them', () => migrateByCommand(engine));
    it('keep every guarantee if a released worker moves them while current senders run', () =>
      moveUnderTraffic(engine));
    it('lose and repeat nothing if the released worker is killed at any step of a move', () => killAtEveryStep(engine));
  };
  describe('on the broker', onEngine('broker'));
  describeUnless(whyNoRedis, 'on Redis', onEngine('Redis'));
});
