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

describeUnless(whyUnavailable(), 'the log-based queues of the last release move to the job store', () => {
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

  async function moveUnderTraffic(engine) {
    await fixture.startServer(engine);
    const { completed, lists } = await leaveJobs(['-idle']);
    const oldWorker = await fixture.startWorker('old', QUEUES, { hasSchedule: true });
    const startWorker = () =>
      fixture.startWorker('new', [...QUEUES, 'plain-idle', 'tracked-idle'], { hasSchedule: true });
    const [oldSender, sender, ...workers] = await Promise.all([
      fixture.startSender('old', { jobStore: true }),
      fixture.startSender('new'),
      startWorker(),
      startWorker(),
    ]);
    const traffic = new Traffic([oldSender, sender, workers[0]], QUEUES);
    const ids = [...completed];
    try {
      await waitUntilMoved(sender, ['plain-idle', 'tracked-idle']);
      // The worker with `jobStore: false` keeps its own queues from moving.
      expect(['log', 'held']).toContain(await sender.run('stage', 'tracked'));
      await oldWorker.stop();
      await waitUntilMoved(sender, [...QUEUES, 'shop.report.schedule']);
      const movedMs = Date.now();
      await fixture.deployment.waitFor('the schedule', () => fixture.records('tick').at(-1).atMs > movedMs + 1_000);
    } finally {
      await traffic.stop();
    }
    ids.push(...traffic.ids, ...(await expectJobsKept(sender, '-idle', lists[0])));
    await fixture.deployment.handled(ids);
    await expectTrackedOutcomes(fixture, sender, 'tracked');
    await fixture.waitUntilUp([oldSender, sender, ...workers]);
    expectGuarantees(fixture, ids);
  }

  /** Each step has its own queues, and a worker that is killed there. One further worker takes over all of them. */
  async function killAtEveryStep(engine) {
    await fixture.startServer(engine);
    const suffixes = STEP_NAMES.map((_, index) => `-${index}`);
    const queuesOf = (suffix) => QUEUES.map((queue) => queue + suffix);
    const { completed, lists } = await leaveJobs(suffixes);
    await Promise.all(
      STEP_NAMES.map(async (step, index) => {
        await fixture.startWorker('new', queuesOf(suffixes[index]), { killedAt: step });
        await fixture.waitForRecord('killed', { step });
      }),
    );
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
    it('keeps every guarantee while both versions send', () => moveUnderTraffic(engine));
    it('loses and repeats nothing if the worker is killed at any step', () => killAtEveryStep(engine));
  };
  describe('on the broker', onEngine('broker'));
  describeUnless(whyNoRedis, 'on Redis', onEngine('Redis'));
});
