import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { describeUnless } from '@trunkline/test-support';
import { whyUnavailable } from '../release.mjs';
import { expectEveryKindToArrive, expectNothingLost } from './checks.mjs';
import { Deployment, buildVersions } from './deployment.mjs';

const NODES = [1, 2, 3];

describeUnless(whyUnavailable(), 'a rolling upgrade of a three-node cluster', () => {
  let versions;
  let deployment;
  beforeAll(async () => {
    versions = await buildVersions();
    deployment = new Deployment(versions);
  });
  afterAll(async () => {
    await deployment?.close();
    versions?.close();
  });

  it('replaces one node at a time under load, and loses and repeats no message', async () => {
    const cluster = await deployment.startCluster();
    const connection = { brokers: cluster.brokers };
    const startBoth = (role) =>
      Promise.all(['old', 'new'].map((one) => deployment.startService(one, role, connection)));

    const workers = await startBoth('worker');
    const senders = await startBoth('sender');
    // The request itself can fail while a node restarts.
    const waitForInSync = (count) =>
      deployment.waitFor(`${count} in-sync replicas`, async () => {
        return (await senders[1].run('minInSync').catch(() => undefined)) === count;
      });
    await Promise.all(senders.map(({ run }) => run('startLoad')));
    await expectEveryKindToArrive(deployment, senders);
    await waitForInSync(3);

    for (const id of NODES) {
      expect(await cluster.stop(id)).toBe(0);
      await waitForInSync(2);
      await cluster.start('new', id);
      await waitForInSync(3);
      await expectEveryKindToArrive(deployment, senders);
    }

    const sent = await expectNothingLost(deployment, senders, workers);
    const stored = await senders[1].run('storedEvents');
    const loadEvents = (ids) => ids.filter((id) => /^load-\w+-event-/.test(id)).sort((a, b) => a.localeCompare(b));
    expect(loadEvents(stored)).toEqual(loadEvents(sent));
  });
});
