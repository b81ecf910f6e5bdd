import { afterEach, expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { describeUnless, freePort } from '@trunkline/testing';
import { newClient } from '../../e2e/cluster/recorder.js';
import { FIRST_RELEASE, SECOND_RELEASE, whyUnavailable } from '../release.mjs';
import { Deployment, buildVersions } from '../rolling/deployment.mjs';

const NODES = [1, 2, 3];
const MIN_ISR = 'min.insync.replicas';
const TOPIC = 'pairs';

describeUnless(whyUnavailable(), 'a cluster with default replication settings', () => {
  const cleanups = [];
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });

  it.each([FIRST_RELEASE, SECOND_RELEASE])('keeps its minimum of 1 in a rolling upgrade from %s', async (release) => {
    const versions = await buildVersions(release);
    const deployment = new Deployment(versions);
    const ports = await Promise.all(NODES.map(() => freePort()));
    const brokers = ports.map((port) => `127.0.0.1:${port}`);
    const client = newClient(brokers.join(','), 'upgrade');
    cleanups.push(
      versions.close,
      () => deployment.close(),
      () => client.close(),
    );
    const [admin, producer] = [client.admin(), client.producer({ acks: -1, deliveryTimeoutMs: 30_000 })];
    const startNode = (version, id) =>
      deployment.startBroker(version, id, ports[id - 1], {
        'node.id': id,
        'process.roles': 'broker,controller',
        'controller.quorum.voters': NODES.map((voter) => `${voter}@${brokers[voter - 1]}`).join(','),
      });
    const minimumAt = async (id) => {
      const broker = { type: 'broker', name: String(id) };
      return (await admin.configs.describe([broker], { names: [MIN_ISR] })).value(broker).get(MIN_ISR).value;
    };
    const waitForInSync = () =>
      deployment.waitFor('all replicas to be in sync', async () => {
        const described = await admin.topics.describe([TOPIC]).catch(() => undefined);
        return described?.get(TOPIC)?.value?.partitions.every(({ isr }) => isr.length === 2);
      });
    const writeToEachPartition = () =>
      Promise.all([0, 1, 2].map((partition) => producer.send({ topic: TOPIC, partition, value: utf8('record') })));

    for (const id of NODES) deployment.formatNode('old', id);
    const nodes = await Promise.all(NODES.map((id) => startNode('old', id)));
    (await admin.topics.create([{ name: TOPIC, assignments: NODES.map((id) => [id, (id % 3) + 1]) }])).check();

    // The fourth restart happens when the controller and every leader run the new build.
    for (const [round, id] of [...NODES, 1].entries()) {
      await waitForInSync();
      expect(await nodes[id - 1].stop()).toBe(0);
      const written = await writeToEachPartition();
      expect(written.map(({ offset }) => Number(offset))).toEqual([round, round, round]);
      nodes[id - 1] = await startNode('new', id);
      await waitForInSync();
      expect(await Promise.all(NODES.map(minimumAt))).toEqual(['1', '1', '1']);
    }
  });
});
