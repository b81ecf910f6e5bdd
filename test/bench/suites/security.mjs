// The cost of security: TLS with SCRAM and ACLs against Apache Kafka with the same settings, and a large set of ACLs.
import { KafkaClient } from '@trunkline/kafka-client';
import { silentLogger } from '@trunkline/kernel';
import { NodeNetwork, compression, crc32c, nodeClock, nodeRandom, nodeScramHashes } from '@trunkline/platform';
import { TestAuthority } from '../../../libs/test-support/dist/servers/test-authority.js';
import { createTopic } from '../lib/kafka-wire.mjs';
import { median, runRole } from '../lib/measure.mjs';
import { freePort, hasApacheKafka, startApacheKafka, startBroker } from '../lib/servers.mjs';

const AUTHORIZER = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' };
const USER = { mechanism: 'SCRAM-SHA-512', username: 'bench', password: 'bench-secret' };
const ACL_COUNT = 10_000;

const allow = (principal, resourceType, resourceName, patternType = 'literal') => {
  return { principal, resourceType, resourceName, patternType, host: '*', operation: 'all', permission: 'allow' };
};

async function administer(port, change) {
  const ports = { network: new NodeNetwork(), clock: nodeClock, random: nodeRandom, crc32c, compression };
  const client = new KafkaClient(
    { bootstrap: `127.0.0.1:${port}` },
    { ...ports, hashes: nodeScramHashes, logger: silentLogger },
  );
  try {
    await change(client.admin());
  } finally {
    await client.close();
  }
}

/** Adds a SASL_SSL listener. The plaintext one serves the set-up, as a super user. */
async function secured(start, authority) {
  const { key, cert } = authority.issue('CN=broker');
  const oneLine = (pem) => pem.replaceAll('\n', ' ');
  const port = await freePort();
  const server = await start(`SASL_SSL://127.0.0.1:${port}`, {
    ...AUTHORIZER,
    'super.users': 'User:ANONYMOUS',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.key': oneLine(key),
    'ssl.keystore.certificate.chain': oneLine(cert),
    'sasl.enabled.mechanisms': USER.mechanism,
    'listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config':
      'org.apache.kafka.common.security.scram.ScramLoginModule required;',
  });
  try {
    await administer(server.port, async (admin) => {
      (await admin.scram.alter({ set: [{ user: USER.username, ...USER }] })).check();
      const rights = [allow('User:bench', 'topic', 'bench'), allow('User:bench', 'group', 'bench-', 'prefixed')];
      (await admin.acls.create(rights)).check();
    });
    await createTopic(server.port, 'bench');
    const security = { tls: { ca: authority.certificate }, sasl: USER };
    return await runRole('kafka-client.mjs', { port, topic: 'bench', batches: 3_000, inFlight: 4, security });
  } finally {
    await server.stop();
  }
}

/** Small requests, because each is authorized separately. The producer is not a super user. */
async function produceRate(aclCount) {
  const settings = aclCount === 0 ? {} : { ...AUTHORIZER, 'allow.everyone.if.no.acl.found': true };
  const broker = await startBroker('os', settings);
  const { port } = broker;
  const produce = (ms) =>
    runRole('raw-ingest.mjs', { port, topic: 'bench', partitions: 1, window: 64, ms, size: 1_024 });
  try {
    await createTopic(port, 'bench');
    for (let first = 0; first < aclCount; first += 1_000) {
      const acls = Array.from({ length: 1_000 }, (_, index) => first + index).map((id) => {
        if (id % 100 === 0) return allow(id === 0 ? 'User:ANONYMOUS' : `User:u${id}`, 'topic', 'bench');
        return allow(`User:u${id % 500}`, 'topic', `bench${id}`, id % 2 === 0 ? 'literal' : 'prefixed');
      });
      await administer(port, async (admin) => (await admin.acls.create(acls)).check());
    }
    await produce(1_000);
    return (await produce(2_000)).perSecond;
  } finally {
    await broker.stop();
  }
}

export async function tlsSuite(report, runs) {
  const authority = new TestAuthority();
  const [ours, kafka] = [[], []];
  for (let run = 0; run < runs; run++) {
    ours.push(await secured((listener, settings) => startBroker('os', settings, undefined, listener), authority));
    if (hasApacheKafka())
      kafka.push(await secured((listener, settings) => startApacheKafka(settings, listener), authority));
  }
  for (const action of ['produce', 'consume']) {
    const medianOf = (all) => (all.length === 0 ? undefined : median(all.map((each) => each[`${action}MbPerSecond`])));
    const baseline = { yardstickName: 'Apache Kafka', yardstick: medianOf(kafka), goal: { atLeast: 1, aim: 2 } };
    report.add({ name: `${action} over TLS with SCRAM and ACLs`, unit: 'MB/s', ours: medianOf(ours), ...baseline });
  }
}

export async function aclsSuite(report, runs) {
  const rates = new Map([ACL_COUNT, 0].map((count) => [count, []]));
  for (let run = 0; run < runs; run++) {
    for (const [count, all] of run % 2 === 0 ? rates : [...rates].toReversed()) all.push(await produceRate(count));
  }
  const [ours, yardstick] = [...rates.values()].map(median);
  const baseline = { yardstickName: 'no authorizer', yardstick, goal: { atLeast: 0.9 } };
  report.add({ name: 'produce 1 KB batches with 10,000 ACLs', unit: 'requests/s', ours, ...baseline });
}
