import { expect, it } from '@jest/globals';
import * as apis from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { AUTHORIZER, acl, createAcls, errorsIn, logIn, plainUsers } from './authorization/fixture.js';
import { type TestTopic, batchOf, createTopic, produce } from './data-fixture.js';
import { type PushClient, pushBrokers } from './push-fixture.js';

const start = pushBrokers();
const WAIT = { maxWaitMs: 100 };
const SESSION_MS = 60_000;
const SECURED = {
  ...AUTHORIZER,
  listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
  'sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.sasl_plaintext.plain.sasl.jaas.config': plainUsers(['alice']),
  'connections.max.reauth.ms': `${SESSION_MS}`,
  'super.users': 'User:admin',
};

const idleFramesOf = (client: PushClient) => client.framesOf(apis.IDLE_FRAME_ID).map(apis.decodeIdleFrame);

async function subscribeUntilIdle(client: PushClient, topic: TestTopic, ids = [-1]): Promise<void> {
  await client.send(apis.OpenPush, 1, { windowBytes: 1_048_576 });
  for (const id of ids) client.subscribe(id, topic, WAIT);
  await until('one frame lists them all', () => idleFramesOf(client).some((idle) => idle!.length === ids.length));
}

async function idleAsAlice() {
  const broker = await start({ config: SECURED });
  const topic = await createTopic(broker.test, 'orders');
  const admin = await logIn(broker.connect(), 'admin');
  await createAcls(admin, [acl('alice', 'Topic:Read', 'orders')]);
  const alice = await logIn(broker.connect(), 'alice');
  await subscribeUntilIdle(alice, topic);
  return { ...broker, topic, admin, alice };
}

it('lists idle subscriptions in one frame instead of responding, and still pushes their records', async () => {
  const { test, connect } = await start();
  const [topic, client] = [await createTopic(test, 'orders'), connect()];
  await subscribeUntilIdle(client, topic, [-1, -2]);
  const counts = () => [-1, -2].map((id) => client.responsesOf(id).length);
  const [before, framesBefore] = [counts(), idleFramesOf(client).length];
  await until('three more idle frames', () => idleFramesOf(client).length >= framesBefore + 3);
  expect(counts()).toEqual(before);
  await produce(test, topic, batchOf(['a']));
  for (const id of [-1, -2]) await client.waitForValues(id, 1);
});

it('reports a change that brings no records to an idle subscription', async () => {
  const { test, connect } = await start();
  const [topic, client] = [await createTopic(test, 'orders'), connect()];
  await produce(test, topic, batchOf(['a']));
  await subscribeUntilIdle(client, topic);
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 1n }] }];
  await test.send(apis.DeleteRecords, 2, { topics, timeoutMs: 5_000 });
  const latest = () =>
    client
      .responsesOf(-1)
      .flatMap(({ responses }) => responses)
      .at(-1)!.partitions[0]!;
  await until('the new log start arrives', () => Number(latest().logStartOffset) === 1);
  expect(client.hasEnded(-1)).toBe(false);
});

it('reports a revoked right to an idle subscription', async () => {
  const { admin, alice } = await idleAsAlice();
  await createAcls(admin, [acl('alice', 'Topic:Read', 'orders', { deny: true })]);
  await alice.waitForEnd(-1);
  expect(errorsIn(alice.responsesOf(-1))).toEqual(['TOPIC_AUTHORIZATION_FAILED']);
});

it('ends an idle run when the session expires, so that it cannot deliver later records', async () => {
  const { alice, topic, clock, connect } = await idleAsAlice();
  const before = alice.responsesOf(-1).length;
  clock.skippedMs += SESSION_MS + 1;
  await until('the run has responded', () => alice.responsesOf(-1).length > before);
  const admin = await logIn(connect(), 'admin');
  await produce(admin, topic, batchOf(['secret']));
  await logIn(alice, 'alice');
  await alice.waitForValues(-1, 1);
  const lastLogin = alice.frames.findLastIndex((frame) => apis.correlationIdOf(frame) >= 0);
  expect(alice.frames.findIndex((frame) => Buffer.from(frame).includes('secret'))).toBeGreaterThan(lastLogin);
});

it('closes the connection of an idle subscriber that returns no credit', async () => {
  const { test, connect } = await start({ config: { 'connections.max.idle.ms': '2000' } });
  const [topic, client] = [await createTopic(test, 'orders'), connect()];
  await subscribeUntilIdle(client, topic);
  client.control(-1, 1_048_576); // With full credit, the connection counts as waiting for the broker.
  await until('the connection is closed', () => client.isClosed);
});
