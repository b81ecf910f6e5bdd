import { expect, it } from '@jest/globals';
import { describeUnless, itUnless } from '@trunkline/test-support';
import { whyUnavailable } from '../../release.mjs';
import { whyNoRedis } from '../../requirements.mjs';
import { JobsFixture } from './fixture.mjs';
import { expectGuarantees, expectTrackedOutcomes } from './guarantees.mjs';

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

  /** Leaves finished, failed, cancelled and delayed jobs. Returns the completed ones, and the tracked queue's list. */
  async function leaveJobs() {
    const [worker, sender] = await Promise.all([fixture.startWorker('old', QUEUES), fixture.startSender('old')]);
    const enqueue = (queue, name, job, options = {}) =>
      sender.run('enqueue', queue, { id: `${queue}-${name}`, ...job }, options).then(() => `${queue}-${name}`);
    const texts = Array.from({ length: FINISHED_JOBS }, (_, index) => 'Grüße '.repeat(index % 50));
    const completed = await Promise.all(texts.map((text, index) => enqueue('tracked', index, { text })));
    await fixture.waitForState(sender, 'tracked', await enqueue('tracked', 'failed', { rejectsOn: 'old' }), 'failed');
    for (const name of ['later', 'cancelled']) await enqueue('tracked', name, { dueAtMs: 0 }, { delayMs: HOUR_MS });
    await sender.run('cancel', 'tracked', 'tracked-cancelled');
    for (const priority of ['normal', 'high'])
      await enqueue('plain', priority, {}, { delayMs: HOUR_MS, priority, key: priority });
    await fixture.deployment.handled(completed);
    await worker.stop();
    const list = await sender.run('list', 'tracked');
    await sender.stop();
    await fixture.upgradeServer();
    return { completed, list };
  }

  /** Checks the jobs of `leaveJobs`, runs two more of them, and returns those. */
  async function expectJobsKept(service, list) {
    const [plain, tracked] = QUEUES;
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
    const { completed, list } = await leaveJobs();
    const channels = [...QUEUES, 'shop.report.schedule'];
    const oldWorker = await fixture.startWorker('old', [], { hasSchedule: true });
    const before = await fixture.startWorker('new', QUEUES, { hasSchedule: true });
    await oldWorker.stop();
    await fixture.waitForRecord('tick', { handledBy: 'new' });
    await expect(fixture.migrate('tracked')).rejects.toThrow('it has workers');
    expect(await Promise.all(channels.map((name) => before.run('stage', name)))).toEqual(['log', 'log', 'log']);
    // A tick may be waiting at the moment when its worker stops.
    // The next one need not be a second later, because a schedule skips the times that it misses on a busy machine.
    const ticks = fixture.records('tick').length;
    await fixture.deployment.waitFor('the next tick', () => fixture.records('tick').length > ticks);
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
    const ids = await expectJobsKept(sender, list);
    const startedMs = Date.now();
    await fixture.deployment.waitFor('the schedule', () => fixture.records('tick').at(-1).atMs > startedMs);
    expect(fixture.records('tick', { atMs: lastMs + 1_000 })).toHaveLength(1);
    await fixture.waitUntilUp([sender, ...workers]);
    expectGuarantees(fixture, [...completed, ...ids]);
  }

  it('stay as they are until the command migrates them on the broker', () => migrateByCommand('broker'));

  itUnless(whyNoRedis, 'stay as they are until the command migrates them on Redis', () => migrateByCommand('Redis'));
});
