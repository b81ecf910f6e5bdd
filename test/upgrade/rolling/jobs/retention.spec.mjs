import { expect, it } from '@jest/globals';
import { describeUnless, itUnless } from '@trunkline/test-support';
import { whyUnavailable } from '../../release.mjs';
import { whyNoRedis } from '../../requirements.mjs';
import { JobsFixture } from './fixture.mjs';
import { expectGuarantees, expectTrackedOutcomes } from './guarantees.mjs';

const QUEUES = ['plain', 'tracked'];
const HOUR_MS = 3_600_000;
/** The shortest that the Redis engine accepts. */
const RETENTION_MS = 1_000;

describeUnless(whyUnavailable(), 'a log-based queue of the last release', () => {
  const fixture = new JobsFixture({ jobStore: false });
  let position = 0;

  /** Sends a job of each priority to each queue, and returns their ids. */
  function enqueueAll(sender, name, job = {}, options = {}) {
    const sent = QUEUES.flatMap((queue) =>
      ['normal', 'high'].map(async (priority) => {
        const id = `${queue}-${priority}-${name}`;
        await sender.run(
          'enqueue',
          queue,
          { id, position: ++position, ...job },
          { key: priority, priority, ...options },
        );
        return id;
      }),
    );
    return Promise.all(sent);
  }

  async function alterTopics(set) {
    const tool = await fixture.startSender('new');
    await tool.run('alterTopics', QUEUES, set);
    await tool.stop();
  }

  async function outlastRetention(engine) {
    const isBroker = engine === 'broker';
    await fixture.startServer(engine, { retentionMs: RETENTION_MS });
    const [oldWorker, oldSender] = await Promise.all([fixture.startWorker('old', QUEUES), fixture.startSender('old')]);
    const finished = await enqueueAll(oldSender, 'finished');
    await fixture.deployment.handled(finished);
    // Retention deletes whole segments, so each later record starts a new one.
    if (isBroker) await alterTopics({ 'segment.ms': '1' });
    const retrying = await enqueueAll(oldSender, 'retrying', { failsOn: 'old' });
    for (const id of retrying) await fixture.waitForRecord('failure', { id });
    await oldWorker.stop();
    const waiting = await enqueueAll(oldSender, 'waiting');
    const delayed = await enqueueAll(oldSender, 'delayed', { dueAtMs: 0 }, { delayMs: HOUR_MS });
    await oldSender.stop();

    await fixture.upgradeServer({ 'log.retention.check.interval.ms': 200 });
    const sender = await fixture.startSender('new');
    if (isBroker) await alterTopics({ 'retention.ms': '1', 'retention.bytes': '1' });
    const later = [];
    let kept;
    await fixture.deployment.waitFor(
      () => `retention to delete the finished jobs among ${kept}`,
      async () => {
        // Redis has no cleaner of its own. A process trims the streams that it has written, also when it stops.
        if (!isBroker) {
          const trimmer = await fixture.startSender('new');
          later.push(...(await enqueueAll(trimmer, later.length)));
          await trimmer.stop();
        }
        kept = (await Promise.all(QUEUES.map((queue) => sender.run('history', queue)))).flat();
        return !finished.some((id) => kept.includes(id));
      },
    );
    expect(new Set(kept)).toEqual(new Set([...retrying, ...waiting, ...later]));

    const worker = await fixture.startWorker('new', QUEUES);
    await fixture.deployment.handled(kept);
    await worker.stop();
    await fixture.migrate(...QUEUES);
    for (const queue of QUEUES) expect(await sender.run('delayedJobs', queue)).toBe(delayed.length / QUEUES.length);
    await expectTrackedOutcomes(fixture, sender, 'tracked');
    expectGuarantees(fixture, [...finished, ...kept]);
  }

  it('loses only its finished jobs to the retention of a broker', () => outlastRetention('broker'));

  itUnless(whyNoRedis, 'loses only its finished jobs to the trimming of Redis', () => outlastRetention('Redis'));
});
