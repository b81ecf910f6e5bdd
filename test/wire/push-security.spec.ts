import { expect, it } from '@jest/globals';
import * as apis from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { AUTHORIZER, acl, createAcls, errorsIn, logIn, plainUsers } from './authorization/fixture.js';
import { batchOf, createTopic, produce } from './data-fixture.js';
import { pushBrokers } from './push-fixture.js';

const start = pushBrokers();
const SESSION_MS = 60_000;
const SECURED = {
  ...AUTHORIZER,
  listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
  'sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.sasl_plaintext.plain.sasl.jaas.config': plainUsers(['alice']),
  'connections.max.reauth.ms': `${SESSION_MS}`,
  'connection.failed.authentication.delay.ms': '0',
  'super.users': 'User:admin',
};

/** Alice has a subscription that has received one record. */
async function subscribedAsAlice() {
  const broker = await start({ config: SECURED });
  const topic = await createTopic(broker.test, 'orders');
  const admin = await logIn(broker.connect(), 'admin');
  await createAcls(admin, [acl('alice', 'Topic:Read', 'orders')]);
  const alice = await (await logIn(broker.connect(), 'alice')).open();
  alice.subscribe(-1, topic);
  await produce(admin, topic, batchOf(['first']));
  await alice.waitForValues(-1, 1);
  return { ...broker, topic, admin, alice };
}

it('closes a connection that sends OpenPush before its login', async () => {
  const client = (await start({ config: SECURED })).connect();
  client.write(1, apis.OpenPush, 1, { windowBytes: 1 });
  await until('the connection is closed', () => client.isClosed);
  expect(client.frames).toEqual([]);
});

it('sends no record after the right to read is revoked, and rejects a new subscription', async () => {
  const { admin, alice, topic } = await subscribedAsAlice();
  await createAcls(admin, [acl('alice', 'Topic:Read', 'orders', { deny: true })]);
  await produce(admin, topic, batchOf(['secret']));
  alice.subscribe(-2, topic);
  for (const id of [-1, -2]) {
    await alice.waitForEnd(id);
    expect(errorsIn(alice.responsesOf(id))).toEqual(['TOPIC_AUTHORIZATION_FAILED']);
  }
  expect([alice.valuesOf(-1), alice.valuesOf(-2)]).toEqual([['first'], []]);
});

it('starts no run after the session has expired, until the client logs in again', async () => {
  const { alice, topic, clock, connect } = await subscribedAsAlice();
  clock.skippedMs += SESSION_MS / 2;
  const admin = await logIn(connect(), 'admin');
  await produce(admin, topic, batchOf(['second']));
  await alice.waitForValues(-1, 2);
  clock.skippedMs += SESSION_MS / 2 + 1;
  // As with a plain fetch, the run that is parked still completes.
  for (const value of ['third', 'fourth']) await produce(admin, topic, batchOf([value]));
  await admin.send(apis.ApiVersions, 0, {});
  expect(alice.valuesOf(-1)).not.toContain('fourth');
  await logIn(alice, 'alice');
  await alice.waitForValues(-1, 4);
  expect(alice.valuesOf(-1)).toEqual(['first', 'second', 'third', 'fourth']);
});
