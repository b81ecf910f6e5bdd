import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { describeUnless, freePort } from '@trunkline/testing';
import { FIRST_RELEASE, whyUnavailable } from '../../release.mjs';
import { Deployment, buildVersions } from '../deployment.mjs';

describeUnless(whyUnavailable(FIRST_RELEASE), 'a queue that the first release leaves on the broker', () => {
  let versions;
  let deployment;

  beforeAll(async () => {
    versions = await buildVersions(FIRST_RELEASE);
    deployment = new Deployment(versions);
  });
  afterAll(async () => {
    await deployment?.close();
    versions?.close();
  });

  it('moves to the job store, and its retrying, waiting and delayed jobs run once', async () => {
    const port = await freePort();
    const connection = { brokers: [`127.0.0.1:${port}`] };
    const broker = await deployment.startBroker('old', 1, port);
    const old = await deployment.startService('old', 'worker', connection);
    await old.run('enqueue', { id: 'retrying', failsOn: 'old' }, { key: 'a' });
    await old.run('enqueue', { id: 'waiting' }, { key: 'a' });
    await deployment.waitFor('a failure', () => deployment.records.some(({ kind }) => kind === 'failure'));
    const dueAtMs = Date.now() + 10_000;
    await old.run('enqueue', { id: 'delayed' }, { delayMs: 10_000 });
    await old.stop();
    await broker.stop();

    await deployment.startBroker('new', 1, port);
    const limits = { moveQueuesAfterMs: 300 };
    const worker = await deployment.startService('new', 'worker', { ...connection, limits });
    await deployment.waitFor('the move', async () => (await worker.run('stage')) === 'stored');
    await worker.run('enqueue', { id: 'new' }, { key: 'a' });
    const [delayed] = await deployment.handled(['delayed', 'new']);
    expect(delayed.handledAtMs).toBeGreaterThanOrEqual(dueAtMs);
    expect((await worker.run('health')).status).toBe('up');
    await worker.stop();
    const runs = deployment.records.filter(({ kind }) => kind === 'job');
    expect(runs.map(({ handledBy }) => handledBy)).toEqual(['new', 'new', 'new', 'new']);
    expect(runs.filter(({ key }) => key === 'a').map(({ id }) => id)).toEqual(['retrying', 'waiting', 'new']);
  });
});
