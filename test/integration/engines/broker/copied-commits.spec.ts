import { expect, it } from '@jest/globals';
import { Bus, fixed, json, topic } from '@trunkline/bus';
import { KafkaClient } from '@trunkline/kafka-client';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { nodePorts } from '../../../conformance/client/brokers.js';
import { afterTest } from '../../../e2e/backup/fixture.js';

const Orders = topic('orders', json<string>(), { partitions: 1 });
const ORDERS = { topic: 'orders', partition: 0 };

async function startSite() {
  const cluster = await EmbeddedCluster.start({ nodes: 1, memory: true });
  afterTest(() => cluster.close());
  const client = new KafkaClient({ bootstrap: cluster.bootstrap }, nodePorts());
  afterTest(() => client.close({ timeoutMs: 100 }));
  const admin = client.admin();
  (await admin.topics.create([{ name: 'orders', partitions: 1 }])).check();

  /** Publishes the events, runs a subscriber until it has the last one, and returns what it has handled. */
  async function handle(ids: string[]) {
    await client.producer().sendAll(ids.map((id) => ({ ...ORDERS, key: id, value: JSON.stringify(id) })));
    const engine = kafka({ brokers: [cluster.bootstrap] });
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
    afterTest(() => bus.close());
    const handled: string[] = [];
    const failOne = (id: string) => {
      if (id === 'retried') throw new Error('holds the position back');
      handled.push(id);
    };
    bus.subscribe(Orders, failOne, { retry: { attempts: 2, backoff: fixed(600_000) } });
    await bus.start();
    await until('the last event is handled', () => handled.includes(ids.at(-1)!));
    await bus.drain(5_000);
    return handled;
  }

  return { admin, handle };
}

it('ignores the progress in a commit that was copied from another cluster', async () => {
  const [source, standby] = await Promise.all([startSite(), startSite()]);
  await source.handle(['retried', 'not mirrored']);
  const { groupId } = (await source.admin.groups.list())[0]!;
  const { offset, metadata } = (await source.admin.groups.listOffsets([{ groupId }])).value(groupId).value(ORDERS)!;
  // MirrorMaker copies these two fields.
  (await standby.admin.groups.alterOffsets(groupId, [{ ...ORDERS, offset, metadata }])).check();

  expect(await standby.handle(['retried', 'new', 'last'])).toEqual(['new', 'last']);
  expect(await source.handle(['last'])).toEqual(['last']);
});
