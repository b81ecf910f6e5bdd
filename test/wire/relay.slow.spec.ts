import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import * as apis from '@trunkline/kafka-protocol';
import { LinkClient, type TestCluster, startTestCluster, until } from '@trunkline/test-support';
import { framed, mutateBytes } from '../fuzz/mutate-bytes.js';
import { RawConnection, requestFrame } from '../fuzz/raw-connection.js';
import { Round } from '../fuzz/round.js';
import { AUTHORIZER, acl, createAcls, errorsIn, logIn, newTopic, plainUsers } from './authorization/fixture.js';
import { type TestTopic, batchOf, produce } from './data-fixture.js';

const RELAYS_MAX = 3;
const LISTENERS = ['NODES', 'CLIENT', 'BRIEF'];
const BANNED_HOST = '192.0.2.9';
const SETTINGS = {
  ...AUTHORIZER,
  'super.users': 'User:ANONYMOUS;User:admin',
  'listener.security.protocol.map': LISTENERS.map((name) => `${name}:SASL_PLAINTEXT`).join(),
  'inter.broker.listener.name': 'NODES',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  ...Object.fromEntries(
    LISTENERS.map((name) => [
      `listener.name.${name.toLowerCase()}.plain.sasl.jaas.config`,
      plainUsers(['alice', 'bob']),
    ]),
  ),
  'listener.name.brief.plain.connections.max.reauth.ms': '1000',
  'max.connections.per.ip.overrides': `${BANNED_HOST}:0`,
  'transaction.state.log.num.partitions': '1',
  'offsets.topic.num.partitions': '1',
  'trunkline.relay.max.connections': `${RELAYS_MAX}`,
};
const ACCEPT = { nodeId: 2, principal: 'User:alice', host: '192.0.2.1', listenerName: 'CLIENT' };

let cluster: TestCluster;
let topic: TestTopic;
let clients: LinkClient[] = [];

async function connect(user: string, node = 1, listener = 'CLIENT'): Promise<LinkClient> {
  const client = new LinkClient(cluster.node(node).broker.link(listener));
  clients.push(client);
  return logIn(client, user);
}

const open = async (client: LinkClient, nodeId = 2) => errorsIn(await client.send(apis.OpenRelay, 0, { nodeId }));
const write = async (client: LinkClient) => errorsIn(await produce(client, topic, batchOf(['a'])));
const relayCount = () => cluster.running.reduce((sum, { broker }) => sum + broker.components.relays.count, 0);

const relayHandshake = (user: string) => [
  requestFrame(apis.SaslHandshake, 1, { mechanism: 'PLAIN' }),
  requestFrame(apis.SaslAuthenticate, 2, { authBytes: Buffer.from(`\0${user}\0${user}`) }),
  requestFrame(apis.OpenRelay, 0, { nodeId: 2 }),
];

async function relayed(user: string, to = 2): Promise<LinkClient> {
  const client = await connect(user, 3 - to);
  expect(await open(client, to)).toEqual([]);
  return client;
}

beforeAll(async () => {
  const listeners = (node: number) => LISTENERS.map((name, at) => `${name}://127.0.0.1:${9_091 + 100 * at + node}`);
  cluster = await startTestCluster({ nodes: 2, config: SETTINGS, configOf: (node) => ({ listeners: listeners(node).join() }) }); // prettier-ignore
  const admin = cluster.connect(2);
  topic = { name: 'orders', id: await newTopic(admin, 'orders', 2) };
  await createAcls(admin, [
    acl('alice', 'Topic:Write', 'orders'),
    acl('alice', 'Topic:Write', 'orders', { deny: true, host: '192.0.2.2' }),
  ]);
  const alice = await connect('alice', 2);
  await until('alice may write', async () => (await write(alice)).length === 0);
}, 60_000);

afterEach(async () => {
  for (const client of clients) client.close();
  clients = [];
  await until('every relay has closed', () => relayCount() === 0);
  await until('no request holds memory', () => cluster.node(1).broker.requestMemoryBytes() < 1_000);
});

afterAll(() => cluster.stop());

it("serves a client with its own rights and listener, not the relaying node's", async () => {
  const [alice, bob] = [await relayed('alice'), await relayed('bob')];
  const { brokers } = await alice.send(apis.Metadata, 12, { topics: [] });
  expect({
    unrelayed: await write(await connect('admin')),
    alice: await write(alice),
    bob: await write(bob),
    nodeApi: errorsIn(await bob.send(apis.AcceptRelay, 0, { ...ACCEPT, principal: 'User:admin' })),
    ports: brokers.map(({ port }) => port).toSorted((a, b) => a - b),
  }).toEqual({
    unrelayed: ['NOT_LEADER_OR_FOLLOWER'],
    alice: [],
    bob: ['TOPIC_AUTHORIZATION_FAILED'],
    nodeApi: ['CLUSTER_AUTHORIZATION_FAILED'],
    ports: [9_192, 9_193],
  });
});

it("applies the ACLs and the connection limit of the client's address", async () => {
  const from = async (host: string) => {
    const node = await connect('admin', 2, 'NODES');
    const errors = errorsIn(await node.send(apis.AcceptRelay, 0, { ...ACCEPT, host }));
    return errors.length > 0 ? errors : write(node);
  };
  expect({
    allowed: await from('192.0.2.1'),
    denied: await from('192.0.2.2'),
    banned: await from(BANNED_HOST),
  }).toEqual({ allowed: [], denied: ['TOPIC_AUTHORIZATION_FAILED'], banned: ['POLICY_VIOLATION'] });
});

it('rejects a second hop, an unknown broker, itself, and AcceptRelay on a client listener', async () => {
  expect({
    hop: await open(await relayed('admin'), 1),
    unknown: await open(await connect('alice'), 7),
    itself: await open(await connect('alice'), 1),
    listener: errorsIn(await (await connect('admin', 2)).send(apis.AcceptRelay, 0, ACCEPT)),
  }).toEqual({
    hop: ['INVALID_REQUEST'],
    unknown: ['BROKER_NOT_AVAILABLE'],
    itself: ['INVALID_REQUEST'],
    listener: ['INVALID_REQUEST'],
  });
});

it('closes a connection that sends OpenRelay before its login', async () => {
  await expect(open(new LinkClient(cluster.node(1).broker.link('CLIENT')))).rejects.toThrow('closed');
});

it('limits the number of relays', async () => {
  const results = [];
  for (let count = 0; count <= RELAYS_MAX; count++) results.push(...(await open(await connect('alice'))));
  expect(results).toEqual(['THROTTLING_QUOTA_EXCEEDED']);
});

it("ends a relay when the client's session expires", async () => {
  let alice!: LinkClient;
  await until('a relay is open', async () => {
    const errors = await open((alice = await connect('alice', 1, 'BRIEF'))).catch(() => ['expired']);
    return errors.length === 0;
  });
  await until('it has closed', () => write(alice).then(() => false, () => true)); // prettier-ignore
  expect(alice.open).toBe(false);
});

it('keeps the order of pipelined requests that exceed its buffer', async () => {
  const alice = await relayed('alice');
  const records = batchOf(['a'.repeat(100_000)]);
  const responses = await Promise.all(Array.from({ length: 20 }, () => produce(alice, topic, records)));
  const offsets = responses.map(({ baseOffset }) => Number(baseOffset - responses[0]!.baseOffset));
  expect(offsets).toEqual(responses.map((_, at) => at));
});

it('stops reading from the other broker while the client reads nothing', async () => {
  const admin = await connect('admin', 2);
  const fetchOffset = (await produce(admin, topic, batchOf(['a'.repeat(900_000)]))).baseOffset;
  const topics = [{ topic: 'orders', partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1_000_000 }] }];
  const fetch = framed(requestFrame(apis.Fetch, 12, { maxWaitMs: 0, minBytes: 0, maxBytes: 1_000_000, topics }));
  const connection = new RawConnection(cluster.node(1).broker.link('CLIENT'));
  connection.link.write(relayHandshake('admin').map((frame) => framed(frame)));
  await until('the relay is open', () => connection.responses.length === 3);
  const { metrics } = cluster.node(1).broker.components;
  const sentBefore = metrics.sentBytes;
  connection.link.pause();
  connection.link.write(Array.from({ length: 60 }, () => fetch));
  await until('a response has been relayed', () => metrics.sentBytes - sentBefore > 900_000);
  for (let count = 0; count < 200; count++) await admin.send(apis.ApiVersions, 0, {});
  const heldBytes = metrics.sentBytes - sentBefore;
  connection.link.resume();
  await until('every response has arrived', () => connection.responses.length === 63);
  connection.link.destroy();
  expect(heldBytes).toBeLessThan(20_000_000);
});

it('does not let a late EndTxn from an abandoned relay end the next transaction', async () => {
  const admin = cluster.connect(1);
  const succeeds = (send: () => Promise<{ errorCode: number }>) => until('it succeeds', async () => (await send()).errorCode === 0); // prettier-ignore
  let nodeId = -1;
  await until('there is a coordinator', async () => {
    ({ nodeId } = await admin.send(apis.FindCoordinator, 3, { key: 'tx', keyType: 1 }));
    return nodeId > 0;
  });
  const [abandoned, current] = [await relayed('admin', nodeId), await connect('admin', nodeId)];
  let identity = { transactionalId: 'tx', producerId: -1n, producerEpoch: -1 };
  await succeeds(async () => {
    const init = await abandoned.send(apis.InitProducerId, 2, { transactionalId: 'tx', transactionTimeoutMs: 60_000 });
    identity = { ...identity, producerId: init.producerId, producerEpoch: init.producerEpoch };
    return init;
  });
  await admin.send(apis.FindCoordinator, 3, { key: 'g', keyType: 0 });
  await succeeds(() => abandoned.send(apis.AddOffsetsToTxn, 3, { ...identity, groupId: 'g' }));
  await succeeds(() => current.send(apis.EndTxn, 3, { ...identity, committed: true }));
  await succeeds(() => current.send(apis.AddOffsetsToTxn, 3, { ...identity, groupId: 'g' }));
  expect({
    late: errorsIn(await abandoned.send(apis.EndTxn, 3, { ...identity, committed: true })),
    abort: errorsIn(await current.send(apis.EndTxn, 3, { ...identity, committed: false })),
  }).toEqual({ late: ['CONCURRENT_TRANSACTIONS'], abort: [] });
});

it('survives mutated and truncated frames on a relay, and grants nothing through them', async () => {
  const round = new Round(1);
  const topicData = [{ name: 'orders', partitionData: [{ index: 0, records: batchOf(['forbidden']) }] }];
  const login = relayHandshake('bob');
  const frames = [
    ...login,
    requestFrame(apis.AcceptRelay, 0, { ...ACCEPT, principal: 'User:admin' }),
    requestFrame(apis.OpenPush, 1, { windowBytes: 1_000 }),
    requestFrame(apis.Produce, 9, { acks: 1, timeoutMs: 1_000, topicData }),
  ];
  const alice = await connect('alice', 2);
  const before = (await produce(alice, topic, batchOf(['a']))).baseOffset;
  for (let count = 0; count < 60; count++) {
    const connection = new RawConnection(cluster.node(1).broker.link('CLIENT'));
    const inputs = Array.from({ length: 6 }, () => round.pick(frames));
    const mutated = inputs.map((frame) => framed(round.chance(30) ? mutateBytes(frame, round) : frame));
    connection.link.write([...login.map((frame) => framed(frame)), ...mutated, framed(frames.at(-1)!).subarray(0, 9)]);
    const awaited = 2 + (count % 3); // Some close while the relay is opening.
    while (connection.isOpen && connection.responses.length < Math.min(awaited, 3)) await new Promise(setImmediate);
    if (awaited > 3) await alice.send(apis.ApiVersions, 0, {});
    connection.link.destroy();
    while (relayCount() > 0) await new Promise(setImmediate);
  }
  expect((await produce(alice, topic, batchOf(['a']))).baseOffset).toBe(before + 1n);
});

it("charges the client's quota", async () => {
  const entity = [{ entityType: 'user', entityName: 'alice' }];
  const entries = [{ entity, ops: [{ key: 'producer_byte_rate', value: 10_000, remove: false }] }];
  expect(errorsIn(await cluster.send(2, apis.AlterClientQuotas, 1, { entries, validateOnly: false }))).toEqual([]);
  const alice = await relayed('alice');
  const topicData = [{ name: 'orders', partitionData: [{ index: 0, records: batchOf(['a'.repeat(200_000)]) }] }];
  const { throttleTimeMs } = await alice.send(apis.Produce, 9, { acks: 1, timeoutMs: 1_000, topicData });
  expect(throttleTimeMs).toBeGreaterThan(0);
});
