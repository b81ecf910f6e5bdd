// All nodes stop at once, while some of them still run release 0.5.0.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { describeUnless, freePort } from '@trunkline/testing';
import { afterTest, connect } from '../../e2e/backup/fixture.ts';
import { NodeProcesses, votersOf } from '../../e2e/node-processes.ts';
import { SIXTH_RELEASE, SourceTree, whyUnavailable } from '../release.mjs';
import { waitFor } from '../wait.mjs';

const BROKERS = [1, 2, 3];
const CONTROLLER = 4;
const TOPICS = { synced: {}, unsynced: { 'trunkline.flush': 'os' } };

function bundleBroker(tree) {
  afterTest(() => tree.close());
  return tree.bundleBroker();
}

describeUnless(whyUnavailable(SIXTH_RELEASE), 'a cluster with nodes of 0.5.0', () => {
  it.each([
    ['a current controller', [2, 3]],
    ['a released controller', [3, CONTROLLER]],
  ])('and %s keeps its records when all nodes stop', async (_, releasedIds) => {
    const current = await bundleBroker(SourceTree.current());
    const released = await bundleBroker(SourceTree.released(SIXTH_RELEASE));
    const nodes = new NodeProcesses();
    afterTest(() => nodes.close());
    const all = [...BROKERS, CONTROLLER];
    const ports = new Map();
    for (const id of all) ports.set(id, await freePort());
    const addressOf = (id) => `127.0.0.1:${ports.get(id)}`;
    const programOf = (id) => (releasedIds.includes(id) ? released : current);
    const settingsOf = (id) => ({
      'node.id': id,
      'process.roles': id === CONTROLLER ? 'controller' : 'broker',
      'controller.quorum.voters': votersOf([CONTROLLER], addressOf),
      'min.insync.replicas': 2,
    });
    const start = (ids) =>
      Promise.all(ids.map((id) => nodes.startBroker(id, ports.get(id), settingsOf(id), programOf(id))));
    const crashAll = () => Promise.all(all.toReversed().map((id) => nodes.kill(id)));
    const client = connect(addressOf(1), BROKERS);
    const sent = [];
    const expectEveryRecord = async (inSync) => {
      sent.push(`record ${sent.length}`);
      for (const topic of Object.keys(TOPICS)) {
        await client.send(topic, sent.at(-1));
        await waitFor(`${inSync} replicas of ${topic} to be in sync`, async () => {
          const described = await client.admin.topics.describe([topic]);
          return described.value(topic).partitions[0].isr.length === inSync;
        });
        expect(await client.values(topic)).toEqual(sent);
      }
    };

    for (const id of all) nodes.formatBroker(id, 'mixed', programOf(id));
    await start(all);
    for (const [topic, configs] of Object.entries(TOPICS)) await client.create(topic, configs, BROKERS);
    await expectEveryRecord(3);

    await crashAll();
    await start(all);
    await expectEveryRecord(3);

    // A released controller trusts a replica that stopped last, so there the damaged one stops first.
    const isCurrent = !releasedIds.includes(CONTROLLER);
    for (const id of [...(isCurrent ? BROKERS.toReversed() : BROKERS), CONTROLLER]) await nodes.stop(id);
    rmSync(join(nodes.dataDir(1), 'synced-0'), { recursive: true });
    await start([1, CONTROLLER]);
    await start([2, 3]);
    await expectEveryRecord(3);

    if (!isCurrent) return;
    await crashAll();
    await start([1, 2, CONTROLLER]);
    await expectEveryRecord(2);
  });
});
