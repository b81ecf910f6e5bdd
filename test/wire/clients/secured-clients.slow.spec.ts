// Produces the table of clients in docs/reference/security.md, and fails if the page differs. UPDATE_DOCS=1 rewrites it.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { KafkaClient, type SaslOptions } from '@trunkline/kafka-client';
import { TlsNetwork } from '@trunkline/platform';
import {
  QUICK_JAVA,
  TestAuthority,
  type TestProcess,
  TestTokenIssuer,
  apacheKafkaJars,
  describeUnless,
  startProcess,
  whyLeftOut,
} from '@trunkline/test-support';
import { nodePorts } from '../../conformance/client/brokers.js';
import { PLAIN_MODULE, scratchFiles } from '../authentication-fixture.js';
import { run } from './client-process.js';

const PROGRAM = 'apps/broker/bin/trunkline-broker.js';
const PROGRAMS = fileURLToPath(new URL('./programs/', import.meta.url));
const PAGE = 'docs/reference/security.md';
const MECHANISMS = ['TLS', 'PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'];

type Attempt = [
  broker: string,
  mechanism: string,
  user: string,
  secret: string,
  ca: string,
  identity: string,
  topic: string,
];

const program =
  (command: string, ...args: string[]) =>
  async (attempts: readonly Attempt[]): Promise<string[]> =>
    (await run(command, args, attempts.map((fields) => `${fields.join('\t')}\n`).join(''))).trim().split('\n');

async function withOurClient([bootstrap, mechanism, username, secret, ca, identity, topic]: Attempt): Promise<string> {
  const own = mechanism === 'TLS' ? { key: readFileSync(identity, 'utf8'), cert: readFileSync(identity, 'utf8') } : {};
  const sasl = { mechanism, username, password: secret, token: () => ({ token: secret }) } as SaslOptions;
  const network = new TlsNetwork({ ca: readFileSync(ca, 'utf8'), ...own });
  const client = new KafkaClient(
    { bootstrap, requestTimeoutMs: 3_000, ...(mechanism !== 'TLS' && { sasl }) },
    nodePorts({ network }),
  );
  try {
    await client.connect();
    (await client.admin().topics.create([{ name: topic }])).check();
    await client.producer().send({ topic, value: topic });
    const consumer = client.consumer({ reset: 'earliest' });
    await consumer.subscribe({ groupId: topic, topics: [topic] });
    const [record] = await consumer.poll(20_000);
    return Buffer.from(record?.value ?? []).toString() === topic ? 'ok' : 'failed: nothing was read';
  } catch (error) {
    return `failed: ${String(error)}`;
  } finally {
    await client.close();
  }
}

const JAVA = program(
  'java',
  ...QUICK_JAVA,
  '-Xmx256M',
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=off',
  '-cp',
  `${apacheKafkaJars()}/*`,
  `${PROGRAMS}Secured.java`,
);
const CLIENTS = {
  Java: JAVA,
  librdkafka: program('/usr/bin/python3', `${PROGRAMS}secured.py`),
  kafkajs: program(process.execPath, `${PROGRAMS}secured.mjs`, 'kafkajs'),
  '@platformatic/kafka': program(process.execPath, `${PROGRAMS}secured.mjs`, 'platformatic'),
  Trunkline: (attempts: readonly Attempt[]) => Promise.all(attempts.map(withOurClient)),
};

describeUnless(
  whyLeftOut('Apache Kafka') ?? whyLeftOut('python3-confluent-kafka'),
  'clients of a secured broker',
  () => {
    const file = scratchFiles();
    const [authority, issuer] = [new TestAuthority(), new TestTokenIssuer()];
    const rows: string[] = [];
    let broker: TestProcess;
    let addresses: Record<string, string>;
    let ca: string;

    /** Java's own tool writes the stores: an elliptic-curve key, and a truststore without any key. */
    function createStores(): Record<string, string> {
      const trusted = file('clients.pem', authority.certificate);
      const [keystore, truststore] = ['own.p12', 'trust.p12'].map((name) => join(dirname(trusted), name)) as [
        string,
        string,
      ];
      const keytool = (store: string, ...args: string[]): Buffer =>
        execFileSync('keytool', [...args, '-keystore', store, '-storepass', 'store-secret', '-alias', 'a'], {
          stdio: 'pipe',
        });
      keytool(keystore, '-genkeypair', '-keyalg', 'EC', '-dname', 'CN=127.0.0.1', '-ext', 'san=ip:127.0.0.1');
      keytool(truststore, '-importcert', '-noprompt', '-file', trusted);
      ca = file('broker.pem', keytool(keystore, '-exportcert', '-rfc'));
      return {
        'ssl.keystore.location': keystore,
        'ssl.keystore.password': 'store-secret',
        'ssl.truststore.location': truststore,
        'ssl.truststore.password': 'store-secret',
      };
    }

    beforeAll(async () => {
      const stores = createStores();
      const dataDir = join(dirname(ca), 'data');
      const users = ['256', '512'].flatMap((bits) => [
        '--add-scram',
        `SCRAM-SHA-${bits}=[name=alice,password=right-secret]`,
      ]);
      await run(process.execPath, [
        PROGRAM,
        'format',
        '--data-dir',
        dataDir,
        '--cluster-id',
        'a',
        '--node-id',
        '1',
        ...users,
      ]);
      const settings = {
        ...stores,
        ...TestTokenIssuer.settings(pathToFileURL(file('keys.json', issuer.keySet)).href),
        'log.dirs': dataDir,
        'http.listener': 'off',
        listeners: 'SSL://127.0.0.1:0,SASL_SSL://127.0.0.1:0,RENEWED://127.0.0.1:0',
        'listener.security.protocol.map': 'SSL:SSL,SASL_SSL:SASL_SSL,RENEWED:SASL_SSL',
        'listener.name.renewed.connections.max.reauth.ms': '3000',
        'ssl.client.auth': 'required',
        'ssl.principal.mapping.rules': 'RULE:CN=(.*),O=Example/$1/L',
        'sasl.enabled.mechanisms': MECHANISMS.slice(1).join(),
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:alice',
        'auto.create.topics.enable': 'true',
        'group.initial.rebalance.delay.ms': '0',
        'offsets.topic.num.partitions': '1',
      };
      const properties = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`);
      const jaas = `${PLAIN_MODULE} user_alice="right-secret";`;
      broker = await startProcess(PROGRAM, [file('server.properties', properties.join(''))], {
        TRUNKLINE_LISTENER_NAME_SASL_SSL_PLAIN_SASL_JAAS_CONFIG: jaas,
        TRUNKLINE_LISTENER_NAME_RENEWED_PLAIN_SASL_JAAS_CONFIG: jaas,
      });
      const ready = broker.lines.find((line) => line.startsWith('ready '))!.slice('ready '.length);
      addresses = Object.fromEntries(ready.split(',').map((listener) => listener.split('://')));
    });
    afterAll(() => broker?.kill());

    function attemptsOf(client: string, kind: 'right' | 'wrong'): Attempt[] {
      const signer = kind === 'right' ? authority : new TestAuthority();
      const identity = file(`${kind}.pem`, Object.values(signer.issue('CN=Alice,O=Example')).join(''));
      const token = issuer.token('alice', kind === 'right' ? {} : { aud: 'other' });
      file(`${kind}.pem.token`, token);
      return MECHANISMS.map((mechanism) => {
        const secret = mechanism === 'OAUTHBEARER' ? token : `${kind}-secret`;
        const topic = `${client.replace(/\W/g, '')}-${mechanism}`;
        return [addresses[mechanism === 'TLS' ? 'SSL' : 'SASL_SSL']!, mechanism, 'alice', secret, ca, identity, topic];
      });
    }

    it.each(Object.entries(CLIENTS))(
      '%s writes and reads with each mechanism, and gets an error for wrong credentials',
      async (name, attempt) => {
        const results = await attempt([...attemptsOf(name, 'right'), ...attemptsOf(name, 'wrong')]);
        const right = results.slice(0, MECHANISMS.length);
        rows.push(`| ${name} | ${right.map((result) => (result === 'ok' ? 'yes' : 'no')).join(' | ')} |`);
        const rejected = MECHANISMS.map((mechanism) =>
          expect.stringMatching(mechanism === 'TLS' ? /^failed/ : /invalid credentials|SASL authentication failed/),
        );
        expect(results).toEqual([...MECHANISMS.map(() => 'ok'), ...rejected]);
      },
    );

    it('Java renews its session on an open connection', async () => {
      expect(
        await JAVA([[addresses['RENEWED']!, 'SCRAM-SHA-256', 'alice', 'right-secret', ca, '-', 'renewal']]),
      ).toEqual(['ok']);
      expect(broker.lines.join('\n')).not.toMatch(/session had expired|-secret|eyJ/);
    });

    it(`are listed in ${PAGE}`, () => {
      const head = [
        `| Client | Certificate | ${MECHANISMS.slice(1).join(' | ')} |`,
        `|${'---|'.repeat(MECHANISMS.length + 1)}`,
      ];
      const page = readFileSync(PAGE, 'utf8');
      const updated = page.replace(/^\| Client \|.*\n(\|.*\n)*/m, `${[...head, ...rows].join('\n')}\n`);
      if (process.env['UPDATE_DOCS'] === '1') writeFileSync(PAGE, updated);
      expect(readFileSync(PAGE, 'utf8')).toContain([...head, ...rows].join('\n'));
    });
  },
);
