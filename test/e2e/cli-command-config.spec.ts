import { createPrivateKey } from 'node:crypto';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { TestAuthority, freePort, pkcs12Store } from '@trunkline/test-support';
import { startCommand } from '../../apps/cli/src/in-process.js';
import { PLAIN_MODULE, SCRAM_MODULE, scratchFiles } from '../wire/authentication-fixture.js';

const file = scratchFiles();
const authority = new TestAuthority();
const [own, client] = [authority.issue('CN=broker'), authority.issue('CN=ops')];
const ca = file('ca.pem', authority.certificate);
const TRUST = `ssl.truststore.type=PEM\nssl.truststore.location=${ca}`;
const PLAIN = `security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config=${PLAIN_MODULE} username="ops" password="hunter2";`;
const inline = (pem: string) => pem.trim().replaceAll('\n', ' \\\n  ');
let broker: EmbeddedBroker;

const run = (port: number, settings: string, ...args: string[]) => {
  const path = file('client.properties', `bootstrap.servers=127.0.0.1:${port}\n${settings}\n`.replaceAll('\n', '\r\n'));
  return startCommand([...args, '--command-config', path], { stdin: 'hunter3\n' }).result;
};
let [saslPort, sslPort, misnamedPort] = [0, 0, 0];

// The broker's certificate does not name 127.0.0.2.
beforeAll(async () => {
  [saslPort, sslPort, misnamedPort] = [await freePort(), await freePort(), await freePort()];
  const listeners = `SASL_SSL://127.0.0.1:${saslPort},SSL://127.0.0.1:${sslPort},OTHER://127.0.0.2:${misnamedPort}`;
  const set = {
    'listener.security.protocol.map': 'SASL_SSL:SASL_SSL,SSL:SSL,OTHER:SSL',
    'ssl.keystore.location': file('broker.pem', own.key + own.cert),
    'ssl.truststore.location': ca,
    'listener.name.ssl.ssl.client.auth': 'required',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512',
    'listener.name.sasl_ssl.plain.sasl.jaas.config': `${PLAIN_MODULE} user_ops="hunter2";`,
  };
  broker = await EmbeddedBroker.start({ memory: true, listeners, set });
});
afterAll(() => broker.close());

it('logs in with PLAIN and SCRAM, also for commands that start a bus', async () => {
  expect(await run(saslPort, `${PLAIN}\n${TRUST}`, 'users', 'set', 'app', '--password-stdin')).toMatchObject({
    code: 0,
  });
  const scram = `security.protocol=sasl_ssl
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=${SCRAM_MODULE} \\
    username="app" \\
    password="hunter3";
ssl.truststore.location=${file('trust.jks', pkcs12Store(null, [authority.certificate], 'changeit'))}
ssl.truststore.password=changeit`;
  expect(await run(saslPort, scram, 'topics', 'create', 'orders')).toMatchObject({ code: 0 });
  expect(await run(saslPort, scram, 'topics', 'list')).toMatchObject({
    stdout: expect.stringContaining('orders'),
    stderr: '',
  });
  expect(await run(saslPort, scram, 'queues', 'list')).toMatchObject({ code: 0 });
});

it("logs in with librdkafka's settings", async () => {
  const settings = `security.protocol=SASL_SSL\nsasl.mechanisms=PLAIN\nsasl.username=ops\nsasl.password=hunter2\nssl.ca.location=${ca}`;
  expect(await run(saslPort, settings, 'topics', 'list')).toMatchObject({ code: 0, stderr: '' });
});

const encrypted = createPrivateKey(client.key)
  .export({ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'hunter2' })
  .toString();
const keystore = file('client.p12', pkcs12Store(client.key, [client.cert], 'hunter2'));

it.each([
  ['PKCS#12', `ssl.keystore.location=${keystore}\nssl.keystore.password=hunter2`],
  [
    'a PEM file',
    `ssl.keystore.type=PEM\nssl.keystore.location=${file('client.pem', encrypted + client.cert)}\nssl.key.password=hunter2`,
  ],
  ['PEM text', `ssl.keystore.key=${inline(client.key)}\nssl.keystore.certificate.chain=${inline(client.cert)}`],
  [
    'two PEM files',
    `ssl.key.location=${file('key.pem', client.key)}\nssl.certificate.location=${file('cert.pem', client.cert)}`,
  ],
])('presents a client certificate from %s', async (_, identity) => {
  const settings = `security.protocol=SSL\nssl.truststore.certificates=${inline(authority.certificate)}\n${identity}`;
  expect(await run(sslPort, settings, 'topics', 'list')).toMatchObject({ code: 0, stderr: '' });
});

it('skips the host name check, but not the authority, with an empty identification algorithm', async () => {
  const list = (settings: string) =>
    run(misnamedPort, `security.protocol=SSL\n${settings}`, 'topics', 'list', '--brokers', `127.0.0.2:${misnamedPort}`);
  const skip = 'ssl.endpoint.identification.algorithm=';
  expect(await list(TRUST)).toMatchObject({ code: 1, stderr: expect.stringContaining('127.0.0.2 is not in the cert') });
  expect(await list(`${TRUST}\n${skip}`)).toMatchObject({ code: 0 });
  expect(await list(skip)).toMatchObject({ code: 1, stderr: expect.stringContaining('self-signed certificate') });
});

it.each([
  ['a wrong password', `${PLAIN.replace('hunter2', 'hunter22')}\n${TRUST}`, /uthentication|password/],
  [
    'a wrong store password',
    `${PLAIN}\nssl.keystore.location=${keystore}\nssl.keystore.password=hunter22`,
    /ssl.keystore.password is wrong/,
  ],
  [
    'a JKS file',
    `${PLAIN}\nssl.truststore.location=${file('old.jks', Buffer.from('feedfeed00000002', 'hex'))}`,
    /keytool -importkeystore/,
  ],
])('reports %s without showing a secret', async (_, settings, message) => {
  const { code, stdout, stderr } = await run(saslPort, settings, 'topics', 'list');
  expect({ failed: code !== 0, stderr }).toEqual({ failed: true, stderr: expect.stringMatching(message) });
  expect(stdout + stderr).not.toContain('hunter');
});

it('says that a login is missing if the file is empty', async () => {
  const set = {
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': `${PLAIN_MODULE} user_ops="hunter2";`,
  };
  const address = `127.0.0.1:${await freePort()}`;
  const secured = await EmbeddedBroker.start({ memory: true, listeners: `SASL_PLAINTEXT://${address}`, set });
  const args = ['topics', 'list', '--brokers', address, '--command-config', file('empty.properties', '')];
  expect(await startCommand(args).result.finally(() => secured.close())).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/contains no settings\n.*probably requires a login/),
  });
});

it('names the remedy for a mistake, and the settings that hold it', async () => {
  const expired = authority.issue('CN=ops', -60_000);
  const keystore = `ssl.keystore.location=${file('expired.pem', expired.key + expired.cert)}`;
  for (const [port, settings, remedy] of [
    [saslPort, 'security.protocol=PLAINTEXT', /set tls.*security\.protocol/],
    [saslPort, PLAIN, /the authority that issued.*ssl\.truststore/],
    [sslPort, `security.protocol=SSL\n${TRUST}`, /requires a client certificate.*ssl\.keystore/],
    [sslPort, `security.protocol=SSL\n${TRUST}\n${keystore}`, /expired on.*ssl\.keystore/],
  ] as const) {
    expect((await run(port, settings, 'topics', 'list')).stderr).toMatch(remedy);
  }
  const bare = await startCommand(['topics', 'list', '--brokers', `127.0.0.1:${saslPort}`]).result;
  expect(bare.stderr).toMatch(/set tls.*--tls, --ca/);
});

it('says that the open connections of a deleted user keep working on Apache Kafka', async () => {
  await run(saslPort, `${PLAIN}\n${TRUST}`, 'users', 'set', 'partner', '--password-stdin');
  expect(await run(saslPort, `${PLAIN}\n${TRUST}`, 'users', 'delete', 'partner', '--yes')).toMatchObject({
    stdout: 'deleted: partner\n',
    stderr: expect.stringContaining('open connections of partner keep working'),
  });
});
