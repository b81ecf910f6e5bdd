import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { describeUnless, freePort, itUnless, startRedis } from '@trunkline/test-support';
import { whyUnavailable } from '../release.mjs';
import { whyNoRedis } from '../requirements.mjs';
import { expectEveryKindToArrive, expectNothingLost } from './checks.mjs';
import { Deployment, buildVersions } from './deployment.mjs';

describeUnless(whyUnavailable(), 'workers replaced by the current version and back, while both versions send', () => {
  let versions;
  let deployment;
  beforeAll(async () => {
    versions = await buildVersions();
  });
  afterAll(() => versions?.close());
  beforeEach(() => {
    deployment = new Deployment(versions);
  });
  afterEach(() => deployment.close());

  const ticksOf = ({ version }) => deployment.records.filter((one) => one.kind === 'tick' && one.handledBy === version);

  /** Checks that `next` runs a tick that `previous` wrote. */
  async function handOverSchedule(previous, next) {
    await next.run('stopSchedule');
    const lastOwnTickMs = Date.now() + 1_000;
    await deployment.waitFor('a later tick', () => ticksOf(previous).some(({ atMs }) => atMs > lastOwnTickMs));
    await previous.run('stopSchedule');
    const lastTickMs = ticksOf(previous).at(-1).atMs;
    const overdueAtMs = Date.now() + 1_000;

    // A starting schedule adds only future ticks, so an overdue one must have come from `previous`.
    await deployment.waitFor('the pending tick to be overdue', () => Date.now() > overdueAtMs);
    await next.run('startSchedule');
    await deployment.waitFor('the inherited tick', () => {
      return ticksOf(next).some(({ atMs }) => atMs > lastTickMs && atMs <= overdueAtMs);
    });
  }

  /** Starts a worker of the other version beside `previous`, then stops `previous`. Returns the new worker. */
  async function replaceWorker(previous, version, senders, connection) {
    // This job fails on the previous version, so it is in mid-retry when that version stops.
    const id = `handover-to-${version}`;
    const failures = () => deployment.records.filter((record) => record.id === id && record.kind === 'failure');
    await senders[0].run('enqueue', { id, failsOn: previous.version });
    await deployment.waitFor('the job to fail', () => failures().length > 0);

    const next = await deployment.startService(version, 'worker', connection);
    await next.run('startSchedule');
    const earlier = deployment.records.length;
    await deployment.waitFor('the versions to share the queue', () => {
      const jobs = deployment.records.slice(earlier).filter(({ kind }) => kind === 'job');
      return new Set(jobs.map(({ handledBy }) => handledBy)).size === 2;
    });
    await expectEveryKindToArrive(deployment, senders);
    await handOverSchedule(previous, next);

    await previous.stop();
    await expectEveryKindToArrive(deployment, senders, version);
    const [handedOver] = await deployment.handled([id]);
    expect(handedOver).toMatchObject({ handledBy: version, attempt: failures().at(-1).attempt + 1 });
    return next;
  }

  async function replaceInBothDirections(connection) {
    const first = await deployment.startService('old', 'worker', connection);
    const senders = await Promise.all(['old', 'new'].map((one) => deployment.startService(one, 'sender', connection)));
    await Promise.all([first.run('startSchedule'), ...senders.map(({ run }) => run('startLoad'))]);
    await expectEveryKindToArrive(deployment, senders, 'old');
    const upgraded = await replaceWorker(first, 'new', senders, connection);
    const downgraded = await replaceWorker(upgraded, 'old', senders, connection);
    await expectNothingLost(deployment, senders, [downgraded]);
  }

  it('loses no job, event, call or schedule tick on the Trunkline broker', async () => {
    const port = await freePort();
    await deployment.startBroker('new', 1, port);
    await replaceInBothDirections({ brokers: [`127.0.0.1:${port}`] });
  });

  itUnless(whyNoRedis, 'loses no job, event, call or schedule tick on Redis', async () => {
    const server = await startRedis();
    try {
      await replaceInBothDirections({ redisUrl: server.url });
    } finally {
      await server.close();
    }
  });
});
