import { afterEach, beforeEach, expect, it } from '@jest/globals';
import type { SubscriptionOptions } from '@trunkline/bus/engine';
import { GroupMember, KafkaError } from '@trunkline/kafka-client';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { GroupHeartbeat, OffsetCommit } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { HoldingNetwork } from './holding-network.js';

const OPTIONS: SubscriptionOptions = {
  channels: ['mail'],
  mode: { kind: 'group', group: 'readers' },
  order: 'none',
  concurrency: 8,
  from: 'earliest',
};
const MESSAGE = { channel: 'mail', value: new Uint8Array(1), headers: new Map() };
const PARTITIONS = [0, 1].map((partition) => ({ topic: 'mail', partition }));

let broker: EmbeddedBroker;
const engines: KafkaEngine[] = [];
beforeEach(async () => {
  broker = await EmbeddedBroker.start({ memory: true, set: { 'group.min.session.timeout.ms': '500' } });
});
afterEach(async () => {
  await Promise.all(engines.splice(0).map((engine) => engine.close()));
  await broker.close();
});

async function startEngine(network = new HoldingNetwork()): Promise<KafkaEngine> {
  const options = {
    brokers: [broker.bootstrap],
    graceMs: 1_000,
    defaultLeaseMs: 1_000,
    heartbeatMs: 100,
    commitMs: 10,
  };
  const engine = new KafkaEngine(options, { network });
  engines.push(engine);
  await engine.start();
  await engine.ensure([{ channel: 'mail', partitions: PARTITIONS.length }]);
  return engine;
}

/** Rejects every offset commit of the engine until the returned function is called. */
function rejectCommits(engine: KafkaEngine): () => void {
  const { cluster } = engine.native();
  const send = cluster.request.bind(cluster);
  const error = new KafkaError('GROUP_AUTHORIZATION_FAILED', 'not authorized');
  cluster.request = (target, api, ...rest) =>
    api.key === OffsetCommit.key ? Promise.reject(error) : send(target, api, ...rest);
  return () => {
    cluster.request = send;
  };
}

it('a rejected commit is reported while it keeps messages from starting', async () => {
  const engine = await startEngine();
  const crashedMember = new GroupMember(
    engine.native().cluster,
    { groupId: 'readers', topics: ['mail'] },
    { onAssigned: () => {}, onRevoked: () => {}, onLost: () => {} },
  );
  await crashedMember.ready;
  await crashedMember.commit(
    PARTITIONS.map((partition) => ({ ...partition, offset: 0, metadata: 'trunkline holder=dead' })),
  );
  await crashedMember.close();
  let handled = 0;
  const member = await engine.subscribe({ ...OPTIONS, countsCrashes: true }, async () => void (handled += 1));
  const allow = rejectCommits(engine);
  await engine.publish([MESSAGE]);
  await until('the subscription reports the error', () => member.status().reason?.includes('not authorized') === true);
  expect(handled).toBe(0);
  allow();
  await until('the subscription has recovered', () => member.status().state === 'running' && handled === 1);
});

it('a rejected commit is no longer reported once another member has taken over the partition', async () => {
  const network = new HoldingNetwork();
  const [first, second] = [await startEngine(network), await startEngine()];
  const member = await first.subscribe(OPTIONS, () => Promise.resolve());
  rejectCommits(first);
  await first.publish([MESSAGE, MESSAGE]);
  await until('the subscription reports the error', () => member.status().reason?.includes('not authorized') === true);
  network.hold(GroupHeartbeat);
  await second.subscribe(OPTIONS, () => Promise.resolve());
  await until(
    'the other member has committed everything',
    async () => (await second.capabilities.lag('mail', 'readers')) === 0,
  );
  network.release(GroupHeartbeat);
  await until(
    'the subscription has recovered',
    () => member.status().state === 'running' && member.status().assigned.length === 1,
  );
});
