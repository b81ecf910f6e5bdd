import { once } from 'node:events';
import { createServer } from 'node:http';
import net, { type AddressInfo } from 'node:net';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { NodeNetwork, SeededRandom } from '@trunkline/platform';
import {
  AlterUserScramCredentials,
  ApiVersions,
  CreateAcls,
  CreateTopics,
  DescribeConfigs,
  IncrementalAlterConfigs,
  ListGroups,
  Metadata,
  SaslAuthenticate,
  SaslHandshake,
  encodeRequest,
  errorName,
} from '@trunkline/kafka-protocol';
import {
  LinkClient,
  RecordingLogger,
  type TestBroker,
  TestTokenIssuer,
  startTestBroker,
  startTestCluster,
} from '@trunkline/test-support';
import {
  PLAIN_MODULE,
  SCRAM_MODULE,
  bearer,
  brokersOfSpec,
  logIn,
  saslStep,
  scramLogIn,
  scratchFiles,
  setPassword,
  userOf,
} from './authentication-fixture.js';

const FAILED = 'SASL_AUTHENTICATION_FAILED';
const file = scratchFiles();
const issuer = new TestTokenIssuer();
const keySetUrl = pathToFileURL(file('keys.json', issuer.keySet)).href;

const { clock, skip, running, start } = brokersOfSpec();

const SASL = {
  listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,OAUTHBEARER',
  'listener.name.sasl_plaintext.plain.sasl.jaas.config': `${PLAIN_MODULE} user_alice="s3cret \\"a\\";" user_bob=s3cret-b;`,
  'listener.name.sasl_plaintext.plain.connections.max.reauth.ms': '60000',
  'connection.failed.authentication.delay.ms': '0',
  'ssl.keystore.password': 's3cret-store',
  ...TestTokenIssuer.settings(keySetUrl),
};
const ALICE = '\0alice\0s3cret "a";';

describe('a SASL listener', () => {
  let test: TestBroker;
  const logger = new RecordingLogger();
  const connect = (): LinkClient => new LinkClient(test.broker.link('SASL_PLAINTEXT'));
  beforeAll(async () => {
    test = await startTestBroker({ network: new NodeNetwork(), clock, logger, config: SASL });
    await test.send(AlterUserScramCredentials, 0, setPassword('carol,=', 's3cret-c'));
  });
  afterAll(() => test.stop());

  it('answers only ApiVersions before a login', async () => {
    const client = connect();
    expect((await client.send(ApiVersions, 0, {})).errorCode).toBe(0);
    await expect(client.send(Metadata, 1, { topics: [] })).rejects.toThrow('closed');
    await expect(saslStep(connect(), ALICE)).rejects.toThrow('closed');
  });

  it('closes the connection for any other request during a login', async () => {
    const client = connect();
    await logIn(client, 'SCRAM-SHA-256', 'n,,n=carol=2C=3D,r=x');
    await expect(userOf(client)).rejects.toThrow('closed');
  });

  it('does not run a request that was sent right behind a rejected login', async () => {
    const client = connect();
    await client.send(SaslHandshake, 1, { mechanism: 'PLAIN' });
    const [login, behind] = await Promise.allSettled([saslStep(client, '\0alice\0wrong'), userOf(client)]);
    expect([login, behind]).toMatchObject([{ value: { error: FAILED } }, { status: 'rejected' }]);
  });

  it('accepts large requests only after a login', async () => {
    const large = { topics: Array.from({ length: 100 }, (_, at) => ({ name: `${at}!`.repeat(50) })) };
    const stranger = connect();
    stranger.sendBytes(Uint8Array.of(0, 0, 0x20, 1));
    await stranger.closed;
    expect(logger.messages('warn').at(-1)).toContain('8193 bytes; 8192 are allowed');
    const client = connect();
    await logIn(client, 'PLAIN', ALICE);
    expect((await client.send(Metadata, 1, large)).topics).toHaveLength(100);
  });

  it('closes a connection that has not logged in by its deadline, however active it is', async () => {
    const [late, client] = [connect(), connect()];
    await logIn(client, 'PLAIN', ALICE);
    skip(10_001);
    await late.send(ApiVersions, 0, {}).catch(() => {});
    await late.closed;
    expect(await userOf(client)).toBe('alice');
  });

  it('names its mechanisms to a client that asks for another', async () => {
    const client = connect();
    const { errorCode, mechanisms } = await client.send(SaslHandshake, 1, { mechanism: 'GSSAPI' });
    expect([errorName(errorCode), ...mechanisms].join()).toBe(
      `UNSUPPORTED_SASL_MECHANISM,${SASL['sasl.enabled.mechanisms']}`,
    );
    await client.closed;
  });

  it.each(['\0alice\0s3cret-b', '\0s3cret-typo\0x', 'bob\0alice\0s3cret "a";', '\0alice\0', 'alice', ''])(
    'rejects the PLAIN message %j with the same response, and closes',
    async (message) => {
      const client = connect();
      const errorMessage = 'Authentication failed: invalid credentials for SASL mechanism PLAIN';
      expect(await logIn(client, 'PLAIN', message)).toMatchObject({ error: FAILED, errorMessage });
      await client.closed;
    },
  );

  it('exchanges bare frames after SaslHandshake v0', async () => {
    const socket = net.connect(test.broker.addresses[0]!.advertised.port, '127.0.0.1');
    const exchange = async (...chunks: Uint8Array[]): Promise<Buffer> => {
      socket.write(Buffer.concat(chunks));
      return (await once(socket, 'data'))[0];
    };
    const header = { correlationId: 7, clientId: null };
    await exchange(...encodeRequest(SaslHandshake, 0, header, { mechanism: 'PLAIN' }));
    expect([...(await exchange(Buffer.of(0, 0, 0, ALICE.length), Buffer.from(ALICE)))]).toEqual([0, 0, 0, 0]);
    expect((await exchange(...encodeRequest(Metadata, 1, header, { topics: [] }))).readInt32BE(4)).toBe(7);
    socket.destroy();
  });

  it('renews a session, and closes the connection at the first request after one has expired', async () => {
    const client = connect();
    expect((await logIn(client, 'PLAIN', ALICE)).sessionLifetimeMs).toBe(60_000n);
    skip(61_000);
    await logIn(client, 'PLAIN', ALICE);
    expect(await userOf(client)).toBe('alice');
    skip(61_000);
    await expect(userOf(client)).rejects.toThrow('closed');
  });

  it('does not let a connection change its user or mechanism', async () => {
    const [one, other] = [connect(), connect()];
    await Promise.all([logIn(one, 'PLAIN', ALICE), logIn(other, 'PLAIN', ALICE)]);
    expect((await logIn(one, 'PLAIN', '\0bob\0s3cret-b')).error).toBe(FAILED);
    await expect(logIn(other, 'OAUTHBEARER', bearer(issuer.token('alice')))).rejects.toThrow('closed');
  });

  it('authenticates with SCRAM, and proves that it knows the credential', async () => {
    const client = connect();
    const { text, serverProof, sessionLifetimeMs } = await scramLogIn(client, 'carol=2C=3D', 's3cret-c');
    expect([text, sessionLifetimeMs, await userOf(client)]).toEqual([serverProof, 0n, 'carol,=']);
  });

  it.each([
    ['a wrong password', 'wrong', (text: string) => text],
    ['another nonce', 's3cret-c', (text: string) => `${text}x`],
    ['another channel binding', 's3cret-c', (text: string) => text.replace('biws', 'eSws')],
  ])('rejects SCRAM with %s', async (_, password, edit) => {
    expect((await scramLogIn(connect(), 'carol=2C=3D', password, edit)).error).toBe(FAILED);
  });

  it('gives an unknown SCRAM user a stable salt, and rejects only the proof', async () => {
    const [first, again, other] = await Promise.all(['x', 'x', 'y'].map((name) => scramLogIn(connect(), name, 'p')));
    expect([first!.error, again!.salt === first!.salt, other!.salt === first!.salt]).toEqual([FAILED, true, false]);
  });

  it('limits an OAUTHBEARER session to the lifetime of its token', async () => {
    const client = connect();
    const token = issuer.token('dave', { exp: Date.now() / 1000 + 100, padding: 'x'.repeat(20_000) });
    const { sessionLifetimeMs } = await logIn(client, 'OAUTHBEARER', bearer(token));
    expect([await userOf(client), sessionLifetimeMs > 50_000n && sessionLifetimeMs <= 100_001n]).toEqual([
      'dave',
      true,
    ]);
    skip(101_000);
    await expect(userOf(client)).rejects.toThrow('closed');
  });

  it.each([
    ['another issuer', bearer(issuer.token('dave', { iss: 'other' }))],
    ['no issuer', bearer(issuer.token('dave', { iss: undefined }))],
    ['another audience', bearer(issuer.token('dave', { aud: 'other' }))],
    ['no audience', bearer(issuer.token('dave', { aud: undefined }))],
    ['an expiry in the past', bearer(issuer.token('dave', { exp: Date.now() / 1000 - 60 }))],
    ['no expiry', bearer(issuer.token('dave', { exp: undefined }))],
    ['a start in the future', bearer(issuer.token('dave', { nbf: Date.now() / 1000 + 600 }))],
    ['no subject', bearer(issuer.token(''))],
    ['no signature', bearer(issuer.token('dave', {}, { alg: 'none' }).replace(/[^.]+$/, ''))],
    ['a symmetric algorithm', bearer(issuer.token('dave', {}, { alg: 'HS256' }))],
    ['an unknown key', bearer(new TestTokenIssuer().token('dave'))],
    ['the signature of another key', bearer(new TestTokenIssuer().token('dave', {}, { kid: undefined }))],
    ['another identity to act as', bearer(issuer.token('dave'), 'a=alice')],
  ])('rejects a token with %s', async (_, message) => {
    expect((await logIn(connect(), 'OAUTHBEARER', message)).error).toBe(FAILED);
  });

  it('admits nobody and reports no internal error when logins are corrupted', async () => {
    const random = new SeededRandom(Number(process.env['SEED'] ?? 1));
    const messages = { PLAIN: '\0bob\0guess', 'SCRAM-SHA-256': 'n,,n=x,r=y', OAUTHBEARER: bearer('e30.e30.e30') };
    const header = { correlationId: 0, clientId: 'fuzz' };
    const padding = new Uint8Array(600_000).fill(0x7f); // It completes any frame whose size was changed.
    for (let run = 0; run < Number(process.env['RUNS'] ?? 150); run++) {
      const [mechanism, message] = Object.entries(messages)[run % 3]!;
      const bytes = Buffer.concat([
        ...encodeRequest(SaslHandshake, random.below(2), header, { mechanism }),
        ...encodeRequest(SaslAuthenticate, random.below(3), header, { authBytes: Buffer.from(message) }),
      ]);
      for (let left = 1 + random.below(3); left > 0; left--) bytes[random.below(bytes.length)] = random.below(256);
      const link = test.broker.link('SASL_PLAINTEXT');
      const closed = new Promise((resolve) => link.open({ data() {}, drained() {}, closed: resolve }));
      link.write([bytes, ...encodeRequest(ListGroups, 0, header, {}), padding]);
      await closed;
    }
    expect(test.broker.metrics.api('ListGroups').requests).toBe(0);
    expect(logger.messages('error')).toEqual([]);
  });

  it('shows no secret in its log or its configs, and does not confirm a guess', async () => {
    await logIn(connect(), 'PLAIN', '\0s3cret-typo\0s3cret-b');
    const broker = { resourceType: 4, resourceName: '1' };
    const request = { resources: [{ ...broker, configurationKeys: null }], includeSynonyms: true };
    const described = await test.send(DescribeConfigs, 2, request);
    const password = described.results[0]!.configs.find(({ name }) => name === 'ssl.keystore.password');
    expect(password).toMatchObject({ value: null, isSensitive: true });
    expect(JSON.stringify([described, logger.lines, [...test.broker.metrics.connectionsClosed]])).not.toMatch(
      /s3cret|eyJ/,
    );
    const configs = [{ name: 'ssl.keystore.password', configOperation: 0, value: 's3cret-store' }];
    const altered = await test.send(IncrementalAlterConfigs, 1, {
      resources: [{ ...broker, configs }],
      validateOnly: true,
    });
    expect(errorName(altered.responses[0]!.errorCode)).toBe('INVALID_REQUEST');
  });

  it('keeps SCRAM users through a snapshot and a restart, and forgets removed ones', async () => {
    await test.restart({ 'metadata.log.max.record.bytes.between.snapshots': '1' });
    await test.send(AlterUserScramCredentials, 0, setPassword('erin', 'p'));
    await test.send(AlterUserScramCredentials, 0, { deletions: [{ name: 'carol,=', mechanism: 1 }], upsertions: [] });
    await test.restart();
    expect((await scramLogIn(connect(), 'erin', 'p')).error).toBe('NONE');
    expect((await scramLogIn(connect(), 'carol=2C=3D', 's3cret-c')).error).toBe(FAILED);
  });
});

describe('SASL settings', () => {
  it('read the users of a JAAS file', async () => {
    const text = `/* users */ KafkaServer {\n ${SCRAM_MODULE};\n ${PLAIN_MODULE} // ours\n user_erin="p";\n};`;
    const { listeners } = SASL;
    const { test } = await start({
      listeners,
      'sasl.enabled.mechanisms': 'PLAIN',
      'java.security.auth.login.config': file('jaas', text),
    });
    expect((await logIn(new LinkClient(test.broker.link('SASL_PLAINTEXT')), 'PLAIN', '\0erin\0p')).error).toBe('NONE');
  });

  it('admit nobody until the key set can be read, and follow a rotation of its keys', async () => {
    const url = pathToFileURL(file('rotated.json', 's3cret')).href;
    const { test, problems } = await start({ ...SASL, ...TestTokenIssuer.settings(url) });
    const logInWith = (one: TestTokenIssuer) =>
      logIn(new LinkClient(test.broker.link('SASL_PLAINTEXT')), 'OAUTHBEARER', bearer(one.token('dave')));
    await expect(logInWith(issuer)).rejects.toThrow('closed');
    expect(problems()).toEqual([expect.stringContaining('jwks.endpoint.url cannot be read: it is not JSON')]);
    for (const current of [issuer, new TestTokenIssuer()]) {
      file('rotated.json', current.keySet);
      skip(5_000);
      expect((await logInWith(current)).error).toBe('NONE');
    }
    expect([(await logInWith(issuer)).error, problems()]).toEqual([FAILED, []]);
  });

  const JAAS = 'listener.name.sasl_plaintext.plain.sasl.jaas.config';
  it.each([
    [{ 'sasl.enabled.mechanisms': '' }, 'sasl.enabled.mechanisms=GSSAPI must list any of PLAIN,'],
    [{ [JAAS]: '' }, `PLAIN has no users; set ${JAAS}=`],
    [{ [JAAS]: `${PLAIN_MODULE} user_a="s3cret"` }, 'expected an option or ";" at the end'],
    [{ [JAAS]: `${PLAIN_MODULE} user_a="s3cret;` }, 'is not closed'],
    [{ 'sasl.oauthbearer.jwks.endpoint.url': '' }, 'OAUTHBEARER requires sasl.oauthbearer.jwks.endpoint.url'],
    [{ 'sasl.oauthbearer.expected.issuer': '' }, 'OAUTHBEARER requires sasl.oauthbearer.expected.issuer'],
    [{ 'sasl.oauthbearer.expected.audience': '' }, 'OAUTHBEARER requires sasl.oauthbearer.expected.audience'],
  ])('%j fail the start', async (settings, expected) => {
    const message = await start({ ...SASL, ...settings }).catch((error: Error) => error.message);
    expect(message).toContain(expected);
    expect(message).not.toContain('s3cret');
  });

  it.each([
    [{ listeners: 'PLAINTEXT://:0' }, /PLAINTEXT on all interfaces accepts clients without authentication/],
    [{ ...SASL, listeners: 'SASL_PLAINTEXT://0.0.0.0:0' }, /receives PLAIN and OAUTHBEARER credentials unencrypted/],
    [{ 'listener.name.typo.ssl.client.auth': 'required' }, /listener.name.typo.\* settings have no effect/],
    [{}, /^$/],
  ])('%# are warned about if they protect less than it seems', async (config, warning) => {
    const logger = new RecordingLogger();
    running.push(await startTestBroker({ config, logger }));
    expect(logger.messages('warn').join()).toMatch(warning);
  });
});

describe('the nodes of a cluster', () => {
  const credentials = 'username="node" password="s3cret"';
  const settingsOf = (mechanism: string) => ({
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': `PLAIN,${mechanism}`,
    'sasl.mechanism.inter.broker.protocol': mechanism,
    'sasl.jaas.config': `${PLAIN_MODULE} ${credentials} user_node="s3cret" user_alice=a user_bob=b; ${SCRAM_MODULE} ${credentials};`,
    'connection.failed.authentication.delay.ms': '0',
  });
  const tokens = createServer((request, response) => {
    const isNode = request.headers.authorization === `Basic ${btoa('node:s3cret')}`;
    response.writeHead(isNode ? 200 : 401).end(JSON.stringify({ access_token: issuer.token('node'), expires_in: 60 }));
  });
  beforeAll(() => once(tokens.listen(0, '127.0.0.1'), 'listening'));
  afterAll(() => tokens.close().closeAllConnections());

  it.each(['PLAIN', 'SCRAM-SHA-512', 'OAUTHBEARER'])(
    'log in to each other with %s, renew their sessions, and forward the user of a request',
    async (mechanism) => {
      const config = {
        ...settingsOf(mechanism),
        ...TestTokenIssuer.settings(keySetUrl),
        'sasl.oauthbearer.token.endpoint.url': `http://127.0.0.1:${(tokens.address() as AddressInfo).port}/`,
        'sasl.oauthbearer.client.credentials.client.id': 'node',
        'sasl.oauthbearer.client.credentials.client.secret': 's3cret',
        'connections.max.reauth.ms': '60000',
        'broker.session.timeout.ms': '600000',
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:node;User:alice',
      };
      const logger = new RecordingLogger();
      const cluster = await startTestCluster({
        nodes: 2,
        config,
        clock,
        logger: (id) => (id === 1 ? logger : new RecordingLogger()),
      });
      running.push(cluster);
      const as = async (message: string): Promise<LinkClient> => {
        const client = new LinkClient(cluster.node(2).broker.link('PLAINTEXT'));
        await logIn(client, 'PLAIN', message);
        return client;
      };
      const acl = {
        resourceType: 2,
        resourceName: 'own',
        resourcePatternType: 3,
        host: '*',
        operation: 5,
        permissionType: 3,
      };
      // The sessions expire in two steps, so that no request in flight is overtaken by the expiry.
      for (const principal of ['User:other', 'User:bob']) {
        await (await as('\0alice\0a')).send(CreateAcls, 3, { creations: [{ ...acl, principal }] });
        skip(31_000);
      }
      const topics = [{ name: 'own', numPartitions: 1, replicationFactor: 2, assignments: [], configs: [] }];
      const created = await (
        await as('\0bob\0b')
      ).send(CreateTopics, 7, { topics, timeoutMs: 10_000, validateOnly: false });
      expect(errorName(created.topics[0]!.errorCode)).toBe('NONE');
      expect(logger.messages('warn').join()).not.toContain('session had expired');
    },
  );

  it('reject a node with a wrong password, which logs why', async () => {
    const logger = new RecordingLogger();
    const wrong = { 'sasl.jaas.config': `${PLAIN_MODULE} username=node password=wrong user_node=wrong;` };
    const configOf = (id: number) => (id === 2 ? { ...wrong, 'initial.broker.registration.timeout.ms': '300' } : {});
    const cluster = await startTestCluster({ nodes: 1, config: settingsOf('PLAIN'), configOf, logger: () => logger });
    running.push(cluster);
    await expect(cluster.restart(2)).rejects.toThrow();
    expect(logger.messages('error').join()).toContain('cannot authenticate with the node at 127.0.0.1:9092');
    expect([...cluster.node(1).broker.components.metadata.image.brokers.keys()]).toEqual([1]);
  });
});
