import { expect, it } from '@jest/globals';
import { describeUnless } from '@trunkline/test-support';
import { whyUnavailable } from '../../release.mjs';
import { whyNoRedis } from '../../requirements.mjs';
import { JobsFixture } from './fixture.mjs';
import { expectGuarantees, expectTrackedOutcomes } from './guarantees.mjs';
import { Traffic } from './traffic.mjs';

const QUEUES = ['plain', 'tracked'];
/** The lease index keeps the waiting jobs of a key in pages of 32. */
const JOBS_PER_KEY = 70;
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];

describeUnless(whyUnavailable() ?? whyNoRedis, 'the leased jobs of the last release on Redis', () => {
  const fixture = new JobsFixture();

  /** Default workers of the release lease the jobs of a topic that another producer has created. */
  async function startLeasing() {
    await fixture.startServer('Redis');
    const sender = await fixture.startSender('old');
    for (const queue of QUEUES) await sender.run('createTopic', queue);
    const worker = await fixture.startWorker('old', QUEUES);
    expect(await sender.run('stage', 'plain')).toBe('log');
    expect((await worker.run('health')).lanes).toMatchObject(QUEUES.map(() => ({ sharing: 'leases' })));
    return { sender, worker };
  }

  async function waitForJobs(handledBy) {
    const before = fixture.records('job', { handledBy }).length;
    const count = () => fixture.records('job', { handledBy }).length - before;
    await fixture.deployment.waitFor(`jobs in the ${handledBy} workers`, () => count() > 100);
  }

  it('go to current workers once the leasing ones have left, and then to the job store', async () => {
    const { sender, worker } = await startLeasing();
    const [second, currentSender] = await Promise.all([fixture.startWorker('old', QUEUES), fixture.startSender('new')]);
    // A job that has been retrying for seconds keeps its queue from moving.
    const stuck = QUEUES.map((queue) => `${queue}-stuck`);
    for (const [at, queue] of QUEUES.entries()) await sender.run('enqueue', queue, { id: stuck[at], failsOn: 'old' });
    for (const id of stuck) await fixture.waitForRecord('failure', { id, attempt: 5 });
    const traffic = new Traffic([sender, currentSender], QUEUES);
    const current = [];
    try {
      for (const leaving of [worker, second]) {
        current.push(await fixture.startWorker('new', QUEUES));
        await waitForJobs('old');
        const waiting = { state: 'running', notice: expect.stringContaining('waiting for the workers of 0.9.0') };
        expect(await current.at(-1).run('health')).toMatchObject({ status: 'up', lanes: [waiting, waiting] });
        expect(fixture.records('job', { handledBy: 'new' })).toEqual([]);
        await leaving.stop();
      }
      await waitForJobs('new');
    } finally {
      await traffic.stop();
    }
    const ids = [...stuck, ...traffic.ids];
    await fixture.deployment.handled(ids);
    for (const queue of QUEUES)
      await fixture.deployment.waitFor('the move', async () => (await sender.run('stage', queue)) === 'stored');
    await expectTrackedOutcomes(fixture, currentSender, 'tracked');
    await fixture.waitUntilUp([sender, currentSender, ...current]);
    expectGuarantees(fixture, ids);
  });

  it('keep their order and attempts if a worker is killed after it has converted one partition', async () => {
    const { sender, worker } = await startLeasing();
    const [finished, blocked] = [[], []];
    for (let position = 0; position < JOBS_PER_KEY; position++) {
      for (const key of KEYS) {
        const [id, other] = [`${key}-${position}`, `other-${key}-${position}`];
        await sender.run('enqueue', 'plain', { id, position, ...(position === 0 && { failsOn: 'old' }) }, { key });
        await sender.run('enqueue', 'plain', { id: other });
        blocked.push(id);
        finished.push(other);
      }
    }
    await fixture.deployment.handled(finished);
    await worker.stop();

    await expect(fixture.startWorker('new', ['plain'], { isKilledInConversion: true })).rejects.toThrow('exit code');
    await fixture.startWorker('new', ['plain']);
    await fixture.deployment.handled(blocked);
    expectGuarantees(fixture, [...finished, ...blocked]);
  });
});
