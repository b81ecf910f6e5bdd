import { createPrivateKey } from 'node:crypto';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, json, topic } from '@trunkline/bus';
import { type ClientOptions, KafkaClient } from '@trunkline/kafka-client';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { NodeNetwork, crc32c, nodeClock, nodeRandom } from '@trunkline/platform';
import { LOCAL_KEY, RecordingLogger, TestAuthority, TestTokenIssuer, freePort, until } from '@trunkline/test-support';
import { PLAIN_MODULE, scratchFiles } from '../../../wire/authentication-fixture.js';

const file = scratchFiles();
const authority = new TestAuthority();
const ca = authority.certificate;
const [own, expired] = [authority.issue('CN=shop'), authority.issue('CN=shop', -60_000)];
const foreign = new TestAuthority('CN=Other').issue('CN=shop');
const path = file('ca.pem', ca);
const sasl = { mechanism: 'PLAIN', username: 'shop', password: '918273' };
const oneLine = (pem: string) => pem.replaceAll('\n', '\\n');
const locked = createPrivateKey(own.key).export({ type: 'pkcs8', format: 'pem', cipher: 'aes128', passphrase: 'pass' });
const addresses = { OPEN: '', LOGIN: '', TLS: '', MUTUAL: '' };
type Listener = keyof typeof addresses;
let broker: EmbeddedBroker;

beforeAll(async () => {
  for (const name of Object.keys(addresses) as Listener[]) addresses[name] = `127.0.0.1:${await freePort()}`;
  const set = {
    'listener.security.protocol.map': 'OPEN:PLAINTEXT,LOGIN:SASL_PLAINTEXT,TLS:SSL,MUTUAL:SSL',
    'ssl.keystore.location': file('broker.pem', own.key + own.cert),
    'ssl.truststore.location': path,
    'listener.name.mutual.ssl.client.auth': 'required',
    'sasl.enabled.mechanisms': 'OAUTHBEARER,PLAIN',
    ...TestTokenIssuer.settings(pathToFileURL(file('keys.json', new TestTokenIssuer().keySet)).href),
    'listener.name.login.plain.sasl.jaas.config': `${PLAIN_MODULE} user_shop="${sasl.password}";`,
  };
  const listeners = Object.entries(addresses)
    .map((pair) => pair.join('://'))
    .join(',');
  broker = await EmbeddedBroker.start({ memory: true, listeners, set });
});
afterAll(() => broker.close());

/** Resolves with the warnings. */
async function publish(listener: Listener, options: object, logger = new RecordingLogger()) {
  const engine = kafka({ brokers: [addresses[listener]], ...options });
  const bus = new Bus({ service: 'shop', engine, logger, clock: nodeClock, random: nodeRandom });
  try {
    await bus.start();
    await bus.publish(topic('orders', json<number>()), 1);
    return logger.messages('warn');
  } finally {
    await bus.close();
  }
}

it.each<[string, Listener, object]>([
  ['tls: false', 'LOGIN', { tls: false, sasl }],
  ['null for both options', 'OPEN', { tls: null, sasl: null }],
  ['a mechanism in lower case', 'LOGIN', { sasl: { ...sasl, mechanism: 'plain' } }],
  ['a password that YAML has read as a number', 'LOGIN', { sasl: { ...sasl, password: 918_273 } }],
  ['ca as a Buffer', 'TLS', { tls: { ca: Buffer.from(ca) } }],
  ['\\n for line breaks', 'MUTUAL', { tls: { ca: [oneLine(ca)], cert: oneLine(own.cert), key: oneLine(own.key) } }],
])('does what was meant by %s', async (_, listener, options) => {
  expect(await publish(listener, options)).toEqual([]);
});

it.each<[string, Listener, object]>([
  ['a path in ca that is not used', 'TLS', { tls: { ca: path, verify: false } }],
  ['one usable authority among others', 'TLS', { tls: { ca: [path, Buffer.from(ca)] } }],
  ['an expired certificate that the broker does not ask for', 'TLS', { tls: { ca, ...expired } }],
  ['a certificate without its key', 'TLS', { tls: { ca, cert: own.cert } }],
  ['empty variables', 'TLS', { tls: { ca, cert: '', key: '', passphrase: '' } }],
  ["Node's names", 'TLS', { tls: { ca, servername: 'other', rejectUnauthorized: true } }],
  ['an encrypted key', 'MUTUAL', { tls: { ca, cert: Buffer.from(own.cert), key: locked, passphrase: 'pass' } }],
  ['a password as a Buffer', 'LOGIN', { sasl: { ...sasl, password: Buffer.from(sasl.password) } }],
  ['a login with inherited fields', 'LOGIN', { sasl: Object.create(sasl) }],
])('still connects with %s', async (_, listener, options) => {
  expect(await publish(listener, options)).toEqual([]);
});

it.concurrent.each<[string, Listener, object, RegExp]>([
  ['an unset password', 'LOGIN', { sasl: { ...sasl, password: undefined } }, /REFUSED.*sasl.password.*is set/],
  ['an empty user name', 'LOGIN', { sasl: { ...sasl, username: '' } }, /MISUSE.*sasl: username.*not be empty/],
  [
    'a line break after the password',
    'LOGIN',
    { sasl: { ...sasl, password: '918273\n' } },
    /sasl.password.*line break/,
  ],
  ['a wrong password', 'LOGIN', { sasl: { ...sasl, password: 'other' } }, /ENGINE_REFUSED.*sasl.password/],
  ['no mechanism', 'LOGIN', { sasl: { ...sasl, mechanism: undefined } }, /MISUSE.*sasl.mechanism must be PLAIN/],
  ['another mechanism', 'LOGIN', { sasl: { ...sasl, mechanism: 'SCRAM-SHA-256' } }, /PLAIN.*; change sasl.mechanism/],
  ['a token as a string', 'LOGIN', { sasl: { mechanism: 'OAUTHBEARER', token: '918273' } }, /sasl.token must be a f/],
  [
    'a token as KafkaJS returns it',
    'LOGIN',
    { sasl: { mechanism: 'oauthbearer', token: () => ({ value: '918273' }) } },
    /sasl.token must return/,
  ],
  ['needless sasl', 'OPEN', { sasl }, /remove sasl/],
  ['no tls', 'TLS', {}, /set tls/],
  ['needless tls', 'OPEN', { tls: true }, /remove tls/],
  ['no ca', 'TLS', { tls: true }, /set tls.ca/],
  ['a path in ca', 'TLS', { tls: { ca: path } }, /tls.ca is not PEM text/],
  ['spaces for line breaks', 'TLS', { tls: { ca: ca.replaceAll('\n', ' ') } }, /tls.ca is not PEM text/],
  ['rejectUnauthorized', 'TLS', { tls: { rejectUnauthorized: false } }, /is ignored, so use tls.verify/],
  ['another name', 'TLS', { tls: { ca, serverName: 'other' } }, /set tls.serverName/],
  ['a path in cert', 'MUTUAL', { tls: { ca, ...own, cert: path } }, /MISUSE.*tls.cert is not PEM text/],
  ['a key in base64', 'MUTUAL', { tls: { ca, ...own, key: btoa(own.key) } }, /MISUSE.*tls.key is not PEM text/],
  ['no passphrase', 'MUTUAL', { tls: { ca, ...own, key: locked } }, /MISUSE.*tls.passphrase/],
  ["another certificate's key", 'MUTUAL', { tls: { ca, cert: ca, key: own.key } }, /MISUSE.*set tls.key/],
  ['a key of another type', 'MUTUAL', { tls: { ca, ...own, key: LOCAL_KEY } }, /tls.key/],
  ['no client certificate', 'MUTUAL', { tls: { ca } }, /set both tls.cert and tls.key/],
  ['an expired client certificate', 'MUTUAL', { tls: { ca, ...expired } }, /tls.cert expired on/],
  ['an untrusted client certificate', 'MUTUAL', { tls: { ca, ...foreign } }, /trusts the authority of tls.cert/],
])(
  'names the remedy for %s',
  async (_, listener, options, remedy) => {
    const outcome = await publish(listener, options).catch(String);
    expect(outcome).toMatch(remedy);
    expect(outcome).not.toMatch(/918273|BEGIN/);
  },
  25_000,
);

it.concurrent(
  'warns of a missing sasl while it retries, and names it in the error',
  async () => {
    const [logger, remedy] = [new RecordingLogger(), 'requires a login, set sasl'];
    await expect(publish('LOGIN', { requestTimeoutMs: 3_000 }, logger)).rejects.toThrow(remedy);
    expect(logger.messages('warn')).toContainEqual(expect.stringContaining(remedy));
  },
  25_000,
);

it.each(['ssl', 'tls'])('the client rejects %s, which would not encrypt', (name) => {
  const ports = {
    network: new NodeNetwork(),
    clock: nodeClock,
    random: nodeRandom,
    crc32c,
    logger: new RecordingLogger(),
  };
  const options: ClientOptions = { bootstrap: addresses.OPEN, [name]: true };
  expect(() => new KafkaClient(options, ports)).toThrow(`no option "${name}"; to encrypt, pass a TlsNetwork`);
});

it('connects in the background once an unset password has arrived', async () => {
  const late = { mechanism: 'PLAIN' as const, username: sasl.username, password: undefined as unknown as string };
  const engine = kafka({ brokers: [addresses.LOGIN], sasl: late });
  const logger = new RecordingLogger();
  const bus = new Bus({
    service: 'shop',
    engine,
    logger,
    clock: nodeClock,
    random: nodeRandom,
    connectInBackground: true,
  });
  try {
    await bus.start();
    await until('health names the option', () => bus.health().reason?.includes('sasl.password') === true);
    late.password = sasl.password;
    await until('the start has ended', () => bus.health().state !== 'starting');
    expect(bus.health().state).toBe('running');
  } finally {
    await bus.close();
  }
});
