import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { KafkaClient, type SaslOptions } from '@trunkline/kafka-client';
import { fromUtf8 } from '@trunkline/kernel';
import { Metadata } from '@trunkline/kafka-protocol';
import { TestTokenIssuer, describeUnless, startApacheKafka, until } from '@trunkline/test-support';
import { PLAIN_MODULE, scratchFiles } from '../../wire/authentication-fixture.js';
import { type RunningBroker, freePortPair, nodePorts, ownKafkaSkipReason, trunkline } from './brokers.js';

const SESSION_MS = 3_000;
/** The token is an unsecured JWS (RFC 7515), which Kafka's development validator accepts. */
const encoded = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url');
const unsecuredToken = (lifetimeMs: number): string => {
  const nowS = Date.now() / 1_000;
  return `${encoded({ alg: 'none' })}.${encoded({ sub: 'dave', iat: nowS, exp: nowS + lifetimeMs / 1_000 })}.`;
};

const file = scratchFiles();
const issuer = new TestTokenIssuer();
const signedToken = (lifetimeMs: number): string => issuer.token('dave', { exp: (Date.now() + lifetimeMs) / 1_000 });

const PASSWORDS = {
  PLAIN: { mechanism: 'PLAIN', username: 'alice', password: 'secret' },
  'SCRAM-SHA-256': { mechanism: 'SCRAM-SHA-256', username: 'bob', password: 'hush' },
  'SCRAM-SHA-512': { mechanism: 'SCRAM-SHA-512', username: 'carol', password: 'quiet' },
} as const;

describeUnless(undefined, 'SASL with Trunkline', () => saslSpecs(startTrunkline, signedToken, 2));
describeUnless(ownKafkaSkipReason, 'SASL with Apache Kafka', () =>
  saslSpecs(async () => startApacheKafka(await saslNode()), unsecuredToken, 3),
);

it('a consumer throws once when its login fails, and continues when it succeeds again', async () => {
  const broker = await startTrunkline();
  const connect = (sasl: SaslOptions) => new KafkaClient({ bootstrap: broker.bootstrap, sasl }, nodePorts());
  let lifetimeMs = 60_000;
  const sender = connect(PASSWORDS.PLAIN);
  const reader = connect({ mechanism: 'OAUTHBEARER', token: () => ({ token: signedToken(lifetimeMs) }) });
  try {
    (await sender.admin().topics.create([{ name: 'mail', partitions: 1 }])).check();
    const producer = sender.producer();
    await producer.send({ topic: 'mail', value: 'before' });
    const consumer = reader.consumer({ reset: 'earliest' });
    await consumer.assign([{ topic: 'mail', partition: 0 }]);
    const values: string[] = [];
    const errors: string[] = [];
    const poll = () =>
      consumer.poll(50).then(
        (records) => values.push(...records.map(({ value }) => fromUtf8(value!))),
        ({ code }) => errors.push(code),
      );
    await until('the first record', async () => (await poll(), values.length === 1));
    lifetimeMs = -3_600_000;
    await until('the session ends', async () => (await poll(), errors.length > 0));
    await producer.send({ topic: 'mail', value: 'after' });
    lifetimeMs = 60_000;
    await until('the next record', async () => (await poll(), values.length === 2));
    expect({ values, errors }).toEqual({ values: ['before', 'after'], errors: ['SASL_AUTHENTICATION_FAILED'] });
  } finally {
    await Promise.all([sender.close(), reader.close()]);
    await broker.close();
  }
});

function saslSpecs(
  start: () => Promise<RunningBroker>,
  oauthToken: (lifetimeMs: number) => string,
  sessions: number,
): void {
  const CREDENTIALS: Readonly<Record<string, SaslOptions>> = {
    ...PASSWORDS,
    OAUTHBEARER: { mechanism: 'OAUTHBEARER', token: () => ({ token: oauthToken(60_000) }) },
  };
  let kafka: RunningBroker;
  const clients: KafkaClient[] = [];

  beforeAll(async () => {
    kafka = await start();
  });

  afterAll(async () => {
    for (const client of clients) await client.close();
    await kafka.close();
  });

  function clientOf(sasl: SaslOptions | undefined, overrides: object = {}): KafkaClient {
    const client = new KafkaClient(
      { bootstrap: kafka.bootstrap, requestTimeoutMs: 5_000, ...(sasl !== undefined && { sasl }), ...overrides },
      nodePorts(),
    );
    clients.push(client);
    return client;
  }

  for (const [mechanism, sasl] of Object.entries(CREDENTIALS)) {
    it(`authenticates with ${mechanism}`, async () => {
      const client = clientOf(sasl);
      await client.connect();
      expect(client.cluster.image.brokers.size).toBe(1);
    });

    it(`re-authenticates with ${mechanism} across several sessions on one connection`, async () => {
      const disconnects: string[] = [];
      const connected: string[] = [];
      let onRenewal: () => void = () => {};
      const observer = {
        requestSent: (api: string) => {
          if (api === 'SaslHandshake') onRenewal();
        },
        connected: (_: number, connectionName: string) => void connected.push(connectionName),
        disconnected: (_: number, __: string, reason: Error) => void disconnects.push(reason.message),
      };
      const client = clientOf(sasl, { observer });
      await client.connect();
      // Send each request while the session is being renewed. A request sent just before could find the session expired
      // after a short stall.
      for (let session = 0; session < sessions; session++) {
        await new Promise<void>((resolve, reject) => {
          // Timers fire in due order, so a stall cannot make this timer fire before the client's.
          const expiry = client.cluster.after(SESSION_MS, () =>
            reject(new Error('the session was not renewed in time')),
          );
          onRenewal = () => {
            expiry.cancel();
            resolve();
          };
        });
        const { body } = await client.cluster.request({ kind: 'anyone' }, Metadata, { topics: [] });
        expect(body.brokers).toHaveLength(1);
      }
      expect(disconnects).toEqual([]);
      expect(connected).toEqual(['control']);
    });
  }

  for (const [mechanism, sasl] of Object.entries(CREDENTIALS))
    it(`reports why ${mechanism} authentication failed and does not retry`, async () => {
      const wrong: SaslOptions =
        sasl.mechanism === 'OAUTHBEARER'
          ? { ...sasl, token: () => ({ token: oauthToken(-60_000) }) }
          : { ...sasl, password: 'guess' };
      const startedMs = Date.now();
      await expect(clientOf(wrong).connect()).rejects.toMatchObject({ code: 'SASL_AUTHENTICATION_FAILED' });
      expect(Date.now() - startedMs).toBeLessThan(15_000);
    });

  it('names the mechanisms that the broker supports', async () => {
    const unknown = { ...CREDENTIALS['PLAIN'], mechanism: 'GSSAPI' } as unknown as SaslOptions;
    await expect(clientOf(unknown).connect()).rejects.toThrow(/UNSUPPORTED_SASL_MECHANISM.*PLAIN/);
  });

  it('fails to connect without SASL credentials', async () => {
    await expect(clientOf(undefined, { requestTimeoutMs: 1_000 }).connect()).rejects.toMatchObject({ retriable: true });
  });
}

async function startTrunkline(): Promise<RunningBroker> {
  const running = await trunkline.start({
    listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER',
    'connections.max.reauth.ms': String(SESSION_MS / 2),
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': `${PLAIN_MODULE} user_alice="secret";`,
    ...TestTokenIssuer.settings(pathToFileURL(file('keys.json', issuer.keySet)).href),
  });
  const client = new KafkaClient({ bootstrap: running.bootstrap, sasl: PASSWORDS.PLAIN }, nodePorts());
  const set = [PASSWORDS['SCRAM-SHA-256'], PASSWORDS['SCRAM-SHA-512']].map(({ username, ...rest }) => ({
    user: username,
    ...rest,
  }));
  (await client.admin().scram.alter({ set })).check();
  await client.close();
  return running;
}

async function saslNode() {
  const port = await freePortPair();
  const jaas = 'org.apache.kafka.common.security';
  const listener = (name: string): string => `listener.name.sasl_plaintext.${name}.sasl.jaas.config`;
  return {
    port,
    formatArguments: [
      '--add-scram',
      'SCRAM-SHA-256=[name=bob,password=hush]',
      '--add-scram',
      'SCRAM-SHA-512=[name=carol,password=quiet]',
    ],
    properties: {
      listeners: `SASL_PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${port + 1}`,
      'advertised.listeners': `SASL_PLAINTEXT://127.0.0.1:${port}`,
      'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT',
      'inter.broker.listener.name': 'SASL_PLAINTEXT',
      'sasl.mechanism.inter.broker.protocol': 'PLAIN',
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER',
      'connections.max.reauth.ms': String(SESSION_MS),
      [listener('plain')]:
        `${jaas}.plain.PlainLoginModule required username="admin" password="admin" user_admin="admin" user_alice="secret";`,
      [listener('scram-sha-256')]: `${jaas}.scram.ScramLoginModule required;`,
      [listener('scram-sha-512')]: `${jaas}.scram.ScramLoginModule required;`,
      [listener('oauthbearer')]:
        `${jaas}.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="admin";`,
      'listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class': `${jaas}.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler`,
    },
  };
}
