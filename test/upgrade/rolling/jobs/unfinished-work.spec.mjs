import { expect, it } from '@jest/globals';
import { describeUnless, itUnless } from '@trunkline/test-support';
import { whyUnavailable } from '../../release.mjs';
import { whyNoRedis } from '../../requirements.mjs';
import { JobsFixture } from './fixture.mjs';
import { expectGuarantees, expectTrackedOutcomes } from './guarantees.mjs';

const QUEUES = ['plain', 'tracked'];
/** The worker of these queues is killed. The other one shuts down gracefully. */
const CRASHED_QUEUES = ['plain-crashed', 'tracked-crashed'];
const SERIAL_QUEUES = ['plain-serial', 'tracked-serial'];
/** With these, the service has two dozen queues. */
const MORE_QUEUES = Array.from({ length: 18 }, (_, index) => `${index % 2 ? 'plain' : 'tracked'}-${index}`);
const HOUR_MS = 3_600_000;
const NORMAL_JOBS = 24;

const wholeSecondAfter = (delayMs) => Math.ceil((Date.now() + delayMs) / 1_000) * 1_000;

describeUnless(whyUnavailable(), 'unfinished work in the job store', () => describeWork(true));
describeUnless(whyUnavailable(), 'unfinished work in the log-based store', () => describeWork(false));

function describeWork(hasJobStore) {
  const fixture = new JobsFixture({ jobStore: hasJobStore });

  /** Leaves a schedule whose time comes after its process has stopped, and returns that time. */
  async function leaveSchedule(version, leadMs = 1_500) {
    const service = await fixture.startSender(version);
    const dueAtMs = wholeSecondAfter(leadMs);
    await service.run('startRareSchedule', dueAtMs);
    await service.stop();
    return Date.now() < dueAtMs ? dueAtMs : leaveSchedule(version, leadMs * 2);
  }

  /** Runs `version` until it has jobs in every state, and stops all its processes. */
  async function leaveWork(version, moreQueues) {
    const [missedAtMs, worker, crashing, sender] = await Promise.all([
      leaveSchedule(version),
      fixture.startWorker(version, [...QUEUES, ...SERIAL_QUEUES, ...moreQueues], { hasSchedule: true }),
      // After a restart of the broker, the jobs of a dead worker wait for their whole lease.
      fixture.startWorker(version, CRASHED_QUEUES, hasJobStore ? { workOptions: { leaseMs: 6_000 } } : {}),
      fixture.startSender(version),
    ]);
    const [finished, unfinished] = [[], []];
    const enqueue = async (list, queue, name, job = {}, options = {}) => {
      await sender.run('enqueue', queue, { id: `${queue}-${name}`, ...job }, options);
      list.push(`${queue}-${name}`);
    };
    /** Three jobs wait for the first one of their key. */
    const blockKey = async (queue, name, job, options) => {
      for (let position = 0; position < 4; position++) {
        const payload = { position, ...(position === 0 && job) };
        await enqueue(unfinished, queue, `${name}-${position}`, payload, { key: name, ...options });
      }
    };

    for (const queue of CRASHED_QUEUES) await blockKey(queue, 'running', { hangsOn: version });
    for (const queue of QUEUES) {
      await blockKey(queue, 'retrying', { failsOn: version });
      await blockKey(queue, 'high', { failsOn: version }, { priority: 'high' });
      // These finish although earlier jobs of the queue do not.
      await enqueue(finished, queue, 'short', { text: 'Grüße 🚚' });
      await enqueue(finished, queue, 'long', { text: 'long '.repeat(200) });
      await enqueue([], queue, 'failed', { rejectsOn: version });
    }
    await fixture.deployment.handled(finished);
    for (const queue of CRASHED_QUEUES) await fixture.waitForRecord('hanging', { queue });
    for (const queue of QUEUES) {
      await fixture.waitForRecord('failure', { id: `${queue}-failed` });
      for (const name of ['retrying', 'high'])
        await fixture.waitForRecord('failure', { id: `${queue}-${name}-0`, attempt: 2 });
    }
    await fixture.waitForRecord('tick', { handledBy: version });
    await Promise.all([worker.stop(), crashing.kill()]);

    await Promise.all(
      [...QUEUES, ...moreQueues].flatMap((queue) => [
        enqueue(unfinished, queue, 'waiting'),
        enqueue(unfinished, queue, 'overdue', {}, { delayMs: 200 }),
      ]),
    );
    for (const queue of SERIAL_QUEUES) {
      for (let index = 0; index < NORMAL_JOBS; index++)
        await enqueue(unfinished, queue, `normal-${index}`, { durationMs: 50 });
      await enqueue(unfinished, queue, 'urgent', {}, { priority: 'high' });
    }
    await enqueue([], 'plain', 'next-hour', {}, { delayMs: HOUR_MS });
    await enqueue(unfinished, 'tracked', 'next-hour', { dueAtMs: 0 }, { delayMs: HOUR_MS });
    await enqueue([], 'tracked', 'replaced', { text: 'first' });
    await enqueue(unfinished, 'tracked', 'replaced', { text: 'second' }, { ifExists: 'replace' });
    await enqueue([], 'tracked', 'cancelled');
    expect(await sender.run('cancel', 'tracked', 'tracked-cancelled')).toBe(true);
    for (const queue of QUEUES) await enqueue(unfinished, queue, 'delayed', {}, { delayMs: 5_000 });
    const statuses = await statusesOf(sender);
    await sender.stop();
    return { finished, unfinished, statuses, missedAtMs };
  }

  /** The tracked jobs by id. Time alone turns some states into `waiting`, so those count as `pending`. */
  async function statusesOf(service) {
    const jobs = [...(await service.run('list', 'tracked')), ...(await service.run('list', 'tracked-crashed'))];
    const isStable = ({ id, state }) =>
      ['completed', 'failed', 'cancelled'].includes(state) || id.endsWith('next-hour');
    return Object.fromEntries(
      jobs.map((job) => {
        const { id, state, attempt, progress, times } = job;
        // The job store clears the error of a job when its backoff ends.
        const error = isStable(job) || !hasJobStore ? job.error : undefined;
        return [
          id,
          { state: isStable(job) ? state : 'pending', attempt, progress, error, enqueuedAtMs: times.enqueuedAtMs },
        ];
      }),
    );
  }

  /** Starts `version`, and checks that it sees the work as it was left and finishes it. */
  async function finishWork(version, moreQueues, { finished, unfinished, statuses, missedAtMs }) {
    const sender = await fixture.startSender(version);
    expect(statuses).toMatchObject({
      'tracked-short': { state: 'completed', attempt: 1 },
      'tracked-failed': { state: 'failed', attempt: 1, error: { code: 'REJECTED', text: 'planned rejection' } },
      'tracked-cancelled': { state: 'cancelled', attempt: 0 },
      'tracked-next-hour': { state: 'delayed', attempt: 0 },
      'tracked-retrying-0': { attempt: fixture.records('failure', { id: 'tracked-retrying-0' }).length },
      'tracked-crashed-running-0': { attempt: 1, progress: { pages: 3 } },
    });
    expect(await statusesOf(sender)).toEqual(statuses);
    for (const queue of QUEUES) expect(await sender.run('deadLetters', queue)).toEqual(['planned rejection']);
    await sender.run('enqueue', 'tracked', { id: 'tracked-waiting', text: 'duplicate' });
    expect(await sender.run('runNow', 'tracked', 'tracked-next-hour')).toBe(true);
    expect(await sender.run('retry', 'tracked', 'tracked-failed')).toBe(true);
    const added = ['tracked-failed'];
    for (const [queue, key] of [
      ...QUEUES.map((name) => [name, 'retrying']),
      ...CRASHED_QUEUES.map((name) => [name, 'running']),
    ]) {
      await sender.run('enqueue', queue, { id: `${queue}-${key}-4`, position: 4 }, { key });
      added.push(`${queue}-${key}-4`);
    }

    const lastTickMs = fixture.records('tick').at(-1).atMs;
    await fixture.deployment.waitFor(
      'both schedules to miss times',
      () => Date.now() > Math.max(missedAtMs, lastTickMs + 2_000),
    );
    const startedMs = Date.now();
    const queues = [...QUEUES, ...CRASHED_QUEUES, ...SERIAL_QUEUES, ...moreQueues];
    const worker = await fixture.startWorker(version, queues, { hasSchedule: true });
    await worker.run('startRareSchedule', missedAtMs);
    const runs = await fixture.deployment.handled([...unfinished, ...added]);
    expect(runs.filter(({ handledBy }) => handledBy !== version)).toEqual([]);
    const textOf = (id) => runs.find((run) => run.id === id).text;
    expect({ replaced: textOf('tracked-replaced'), kept: textOf('tracked-waiting') }).toEqual({ replaced: 'second' });
    for (const queue of SERIAL_QUEUES) {
      const order = fixture.records('job', { queue }).map(({ id }) => id);
      expect(order.slice(0, NORMAL_JOBS / 2)).toContain(`${queue}-urgent`);
    }

    const ticks = () => fixture.records('tick').filter(({ atMs }) => atMs > lastTickMs);
    await fixture.deployment.waitFor('the schedule to continue', () => ticks().some(({ atMs }) => atMs > startedMs));
    // One late run makes up for all missed times. With a period of a second, a new time can arrive before it.
    expect(ticks().filter(({ atMs }) => atMs <= startedMs).length).toBeLessThanOrEqual(1);
    await fixture.waitForRecord('rare tick', { atMs: missedAtMs });
    for (const queue of queues.filter((name) => name.startsWith('tracked')))
      await expectTrackedOutcomes(fixture, sender, queue, { countsCrashes: hasJobStore });
    await fixture.waitUntilUp([worker, sender]);
    await worker.stop();
    expect(fixture.records('rare tick', { atMs: missedAtMs })).toMatchObject([{ handledBy: version }]);
    expectGuarantees(fixture, [...finished, ...unfinished, ...added], { countsCrashes: hasJobStore });
  }

  async function upgrade(engine) {
    await fixture.startServer(engine);
    const work = await leaveWork('old', MORE_QUEUES);
    await fixture.upgradeServer();
    await finishWork('new', MORE_QUEUES, work);
  }

  /** The current version creates the queues. The broker is rolled back too, after `signal` has ended it. */
  async function rollBackAll(engine, signal) {
    await fixture.startServer(engine);
    await fixture.upgradeServer();
    const work = await leaveWork('new', MORE_QUEUES);
    if (engine === 'broker') await fixture.restartBroker('old', { signal });
    await finishWork('old', MORE_QUEUES, work);
  }

  it('is finished by the current version on the broker', () => upgrade('broker'));
  itUnless(whyNoRedis, 'is finished by the current version on Redis', () => upgrade('Redis'));
  if (!hasJobStore) return;

  it.each(['SIGTERM', 'SIGKILL'])('is finished by the release on its own broker after %s', (signal) =>
    rollBackAll('broker', signal),
  );
  itUnless(whyNoRedis, 'is finished by the release on Redis', () => rollBackAll('Redis'));
}
