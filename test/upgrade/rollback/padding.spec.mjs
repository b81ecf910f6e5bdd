// A killed broker leaves zeros at the end of its active segments. A release that never writes them must open those.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { describeUnless, freePort } from '@trunkline/testing';
import { afterTest, connect } from '../../e2e/backup/fixture.ts';
import { NodeProcesses, THREE_REPLICAS, votersOf } from '../../e2e/node-processes.ts';
import { FIFTH_RELEASE, SourceTree, whyUnavailable } from '../release.mjs';

/** A segment then holds a few dozen of the test's records. */
const SMALL_SEGMENTS = { 'segment.index.bytes': '60' };

function bundleBroker(tree) {
  afterTest(() => tree.close());
  return tree.bundleBroker();
}

/** For each segment of the test's partition, whether it ends in zeros. */
function paddedSegments(dataDir) {
  const dir = join(dataDir, 'orders-0');
  const names = readdirSync(dir).filter((name) => name.endsWith('.log'));
  return names.toSorted().map((name) => readFileSync(join(dir, name)).subarray(-100).equals(Buffer.alloc(100)));
}

describeUnless(whyUnavailable(FIFTH_RELEASE), 'padded segments after a crash', () => {
  it.each([
    ['one node', [1]],
    ['three nodes', [1, 2, 3]],
  ])('open with every record in this version and in 0.4.0, on %s', async (_, ids) => {
    const current = await bundleBroker(SourceTree.current());
    const released = await bundleBroker(SourceTree.released(FIFTH_RELEASE));
    const nodes = new NodeProcesses();
    afterTest(() => nodes.close());
    const ports = new Map();
    for (const id of ids) ports.set(id, await freePort());
    const addressOf = (id) => `127.0.0.1:${ports.get(id)}`;
    const quorum = ids.length > 1 && { ...THREE_REPLICAS, 'controller.quorum.voters': votersOf(ids, addressOf) };
    const restart = async (program) => {
      await Promise.all(ids.map((id) => nodes.kill(id)));
      await Promise.all(ids.map((id) => nodes.startBroker(id, ports.get(id), { 'node.id': id, ...quorum }, program)));
    };
    const client = connect(addressOf(1), ids);
    const sent = [];
    const send = () => {
      sent.push(String(sent.length).padEnd(500, '.'));
      return client.send('orders', sent.at(-1));
    };
    const sendUntilPadded = async () => {
      const isPadded = (id) => paddedSegments(nodes.dataDir(id)).at(-1);
      for (let count = 0; count < 60 || (count < 200 && !ids.every(isPadded)); count++) await send();
      for (const id of ids) expect(paddedSegments(nodes.dataDir(id)).join()).toMatch(/^(false,)+true$/);
    };
    const tornTails = () => ids.filter((id) => /torn tail.*orders-0/.test(nodes.log(id, Infinity)));

    for (const id of ids) nodes.formatBroker(id, 'padding', current);
    await restart(current);
    await client.create('orders', SMALL_SEGMENTS, ids);
    await sendUntilPadded();
    await restart(current);
    await sendUntilPadded();
    expect(tornTails()).toEqual([]);

    await restart(released);
    await send();
    expect(await client.values('orders')).toEqual(sent);
    expect(tornTails()).toEqual(ids);
  });
});
