// SCRAM credentials, ACLs and client quotas, including deleted ones.
import { KafkaClient } from '@trunkline/kafka-client';
import { silentLogger } from '@trunkline/kernel';
import { NodeNetwork, compression, crc32c, nodeClock, nodeRandom, nodeScramHashes } from '@trunkline/platform';

/** The other scenarios do not log in, and may do everything. */
export const BROKER_SETTINGS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'sasl.enabled.mechanisms': 'SCRAM-SHA-256,SCRAM-SHA-512',
};

const MAIL = { user: 'mail', mechanism: 'SCRAM-SHA-512', password: 'mail-password', iterations: 8_192 };
const AUDIT = { user: 'audit', mechanism: 'SCRAM-SHA-256', password: 'audit-password', iterations: 4_096 };
const DELETED_USER = { ...AUDIT, user: 'former' };
const TOPICS = ['mail.sent', 'mail.private', 'payroll'];

const acl = (principal, permission, patternType, resourceName) => {
  return { resourceType: 'topic', resourceName, patternType, principal, host: '*', operation: 'write', permission };
};
const ACLS = [
  acl('User:mail', 'allow', 'prefixed', 'mail.'),
  acl('User:mail', 'deny', 'literal', 'mail.private'),
  acl('User:audit', 'allow', 'literal', 'payroll'),
];
const DELETED_ACL = acl('User:mail', 'allow', 'literal', 'payroll');
const QUOTAS = [
  { entity: { user: 'audit', 'client-id': null }, set: { request_percentage: 87.5 } },
  { entity: { user: 'mail' }, set: { producer_byte_rate: 1_000_000, consumer_byte_rate: 2_000_000 } },
];

export async function write(store) {
  const admin = store.newClient().admin();
  (await admin.topics.create(TOPICS.map((name) => ({ name, partitions: 1 })))).check();
  (await admin.scram.alter({ set: [MAIL, AUDIT, DELETED_USER] })).check();
  (await admin.scram.alter({ remove: [DELETED_USER] })).check();
  (await admin.acls.create([...ACLS, DELETED_ACL])).check();
  (await admin.acls.delete([DELETED_ACL])).check();
  (await admin.clientQuotas.alter([...QUOTAS, { entity: { user: 'former' }, set: QUOTAS[0].set }])).check();
  (await admin.clientQuotas.alter([{ entity: { user: 'former' }, remove: ['request_percentage'] }])).check();
}

export async function read(store) {
  const admin = store.newClient().admin();
  const users = await admin.scram.describe();
  const quotas = await admin.clientQuotas.describe();
  const found = {
    users: Object.fromEntries([...users].map(([user]) => [user, users.value(user)])),
    acls: (await admin.acls.describe()).toSorted((a, b) => a.resourceName.localeCompare(b.resourceName)),
    quotas: quotas
      .map(({ entity, values }) => ({ entity, set: Object.fromEntries(values) }))
      .sort((a, b) => a.entity.user.localeCompare(b.entity.user)),
  };
  if (store.saslPort === undefined) return found;
  const logins = [MAIL, AUDIT, DELETED_USER, { ...MAIL, password: 'wrong' }];
  return { ...found, writes: await Promise.all(logins.map((login) => writeAs(login, store.saslPort))) };
}

export function expected({ name }) {
  const [denied, rejected] = ['TOPIC_AUTHORIZATION_FAILED', 'SASL_AUTHENTICATION_FAILED'];
  return {
    users: Object.fromEntries(
      [MAIL, AUDIT].map(({ user, mechanism, iterations }) => [user, [{ mechanism, iterations }]]),
    ),
    acls: ACLS,
    quotas: QUOTAS,
    ...(name === 'single-node' && {
      writes: [['stored', denied, denied], [denied, denied, 'stored'], rejected, rejected],
    }),
  };
}

/** The outcome of a write to each topic, or the error of the login. */
async function writeAs({ user, mechanism, password }, port) {
  const ports = { network: new NodeNetwork(), clock: nodeClock, random: nodeRandom, crc32c, compression };
  const client = new KafkaClient(
    { bootstrap: `127.0.0.1:${port}`, sasl: { mechanism, username: user, password } },
    { ...ports, hashes: nodeScramHashes, logger: silentLogger },
  );
  const codeOf = ({ code }) => code;
  const send = (topic) =>
    client
      .producer({ idempotent: false })
      .send({ topic, value: user })
      .then(() => 'stored', codeOf);
  return await client.connect().then(() => Promise.all(TOPICS.map(send)), codeOf);
}
