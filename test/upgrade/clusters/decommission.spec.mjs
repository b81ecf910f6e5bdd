import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { describeUnless, freePort, until } from '@trunkline/testing';
import { TestCli } from '../../../apps/cli/src/in-process.js';
import { newClient } from '../../e2e/cluster/recorder.js';
import { THIRD_RELEASE, whyUnavailable } from '../release.mjs';
import { Deployment, buildVersions } from '../rolling/deployment.mjs';

const WAIT_MS = 60_000;

// Node 1 is the only voter, so its version is the controller's. The tests are the steps of one upgrade.
describeUnless(whyUnavailable(THIRD_RELEASE), 'a decommission beside released nodes', () => {
  const nodes = new Map();
  let versions, deployment, ports, client, admin;
  const address = () => `127.0.0.1:${ports[0]}`;
  const cli = new TestCli(address);
  const registered = async () =>
    (await admin.cluster.describe({ includeFencedBrokers: true, viaNodeId: 1 })).brokers.map(({ nodeId }) => nodeId);

  async function start(version, id) {
    await nodes.get(id)?.stop();
    const settings = {
      'node.id': id,
      'process.roles': id === 1 ? 'broker,controller' : 'broker',
      'controller.quorum.voters': `1@${address()}`,
      'default.replication.factor': 1,
      'metadata.log.max.record.bytes.between.snapshots': 1024,
    };
    nodes.set(id, await deployment.startBroker(version, id, ports[id - 1], settings));
  }

  beforeAll(async () => {
    versions = await buildVersions(THIRD_RELEASE);
    deployment = new Deployment(versions);
    ports = [await freePort(), await freePort(), await freePort()];
    deployment.formatNode('old', 1);
    await Promise.all([start('old', 1), start('old', 2), start('new', 3)]);
    client = newClient(address(), 'upgrade');
    admin = client.admin();
    (await admin.topics.create([{ name: 'orders', assignments: [[3]] }])).check();
    const producer = client.producer();
    for (let at = 0; at < 12; at++) await producer.send({ topic: 'orders', value: new Uint8Array(900_000) });
  });
  afterAll(async () => {
    await client?.close();
    await deployment?.close();
    versions?.close();
  });

  it('is cancelled under a released controller', async () => {
    const command = cli.start(['cluster', 'decommission', '3', '--throttle', '1000', '--yes']);
    await until('replicas move', () => command.stderr().includes('moving replicas'), WAIT_MS);
    await cli.output('cluster', 'decommission', '3', '--cancel');
    expect(await command.result).toMatchObject({ code: 1, stderr: expect.stringContaining('was cancelled') });
    expect((await admin.topics.describe(['orders'])).value('orders').partitions[0].replicas).toEqual([3]);
  });

  it('completes under a released controller, with a warning', async () => {
    expect(await cli.run(['cluster', 'decommission', '3', '--yes'])).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('cannot keep node 3 out'),
    });
    expect(await registered()).not.toContain(3);
  });

  it('keeps a released node out', async () => {
    await start('new', 1);
    await cli.output('cluster', 'decommission', '2', '--yes');
    await expect(start('old', 2)).rejects.toThrow('rejected broker 2: POLICY_VIOLATION');
  });

  it('gives that node no replicas during a rollback, and removes it again afterwards', async () => {
    await start('old', 1);
    await start('old', 2);
    const { failures } = await admin.topics.create([{ name: 'late', assignments: [[2]] }]);
    expect(String(failures)).toContain('cordoned');
    await start('new', 1);
    await until('it is unregistered', async () => !(await registered()).includes(2), WAIT_MS);
    await expect(start('new', 2)).rejects.toThrow('it was decommissioned');
  });
});
