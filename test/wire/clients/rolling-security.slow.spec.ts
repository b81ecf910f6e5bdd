// Follows the runbooks in docs/security.md, with real processes and a transactional load.
import net from 'node:net';
import { afterEach, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import { TlsNetwork } from '@trunkline/platform';
import { TestAuthority, freePort, until } from '@trunkline/test-support';
import { nodePorts } from '../../conformance/client/brokers.js';
import { NodeProcesses, votersOf } from '../../e2e/node-processes.js';
import { SCRAM_MODULE, scratchFiles } from '../authentication-fixture.js';

const TOPIC = 'load';
const file = scratchFiles();
const authority = new TestAuthority();
const SECURITY = {
  'ssl.keystore.location': file('node.pem', Object.values(authority.issue('CN=node')).join('')),
  'ssl.truststore.location': file('ca.pem', authority.certificate),
  'ssl.client.auth': 'required',
  'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
  'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-512',
  'sasl.mechanism.controller.protocol': 'SCRAM-SHA-512',
  'listener.name.secure.scram-sha-512.sasl.jaas.config': `${SCRAM_MODULE} username="node" password="node-secret";`,
  'connections.max.reauth.ms': '4000',
};

/** The listeners of a node at one step. The first controller listener is the one in controller.quorum.voters. */
interface Step {
  readonly listeners: readonly string[];
  readonly interBroker: string;
  readonly controllers: readonly string[];
  readonly settings?: Readonly<Record<string, string>>;
}

const cleanUps: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).toReversed()) await cleanUp();
});

class Cluster extends NodeProcesses {
  readonly ports = new Map<string, number>();

  constructor(readonly ids: readonly number[]) {
    super();
    cleanUps.push(() => this.close());
  }

  async format(...flags: string[]): Promise<void> {
    for (const id of this.ids) {
      for (const name of ['PLAINTEXT', 'CONTROLLER', 'SECURE', 'QUORUM']) {
        const taken = [...this.ports.values()];
        this.ports.set(
          `${name}${id}`,
          await until('a new port', () => freePort().then((port) => !taken.includes(port) && port)),
        );
      }
      this.formatBroker(id, 'rolling', undefined, flags);
    }
  }

  async killAll(): Promise<void> {
    await Promise.all(this.ids.map((id) => this.kill(id)));
  }

  address(name: string, id: number): string {
    return `127.0.0.1:${this.ports.get(`${name}${id}`)}`;
  }

  /** Fails if the node has exited by itself, or does not stop gracefully. */
  override async stop(id: number): Promise<void> {
    if (!this.running.has(id) && !this.isAlive(id)) return;
    await super.stop(id);
    expect(await this.process(id).ended).toBe(0);
  }

  async restart(id: number, { listeners, interBroker, controllers, settings: own }: Step): Promise<void> {
    await this.stop(id);
    const settings = {
      'node.id': id,
      'log.dirs': this.dataDir(id),
      'http.listener': 'off',
      listeners: listeners.map((name) => `${name}://${this.address(name, id)}`),
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_SSL,QUORUM:SSL',
      'inter.broker.listener.name': interBroker,
      'controller.listener.names': controllers,
      'controller.quorum.voters': votersOf(this.ids, (voter) => this.address(controllers[0]!, voter)),
      'transaction.state.log.num.partitions': 3,
      'transaction.state.log.replication.factor': this.ids.length,
      ...(listeners.includes('SECURE') && SECURITY),
      ...own,
    };
    const lines = Object.entries(settings).map(([name, value]) => `${name}=${String(value)}\n`);
    await this.startBrokerWith(id, [file(`${id}.properties`, lines.join(''))]);
  }

  client(name: string, password = 'app-secret'): KafkaClient {
    const bootstrap = this.ids.map((id) => this.address(name, id)).join();
    const sasl = { mechanism: 'SCRAM-SHA-512', username: 'app', password } as const;
    const client =
      name === 'SECURE'
        ? new KafkaClient({ bootstrap, sasl }, nodePorts({ network: new TlsNetwork({ ca: authority.certificate }) }))
        : new KafkaClient({ bootstrap }, nodePorts());
    cleanUps.push(() => client.close());
    return client;
  }
}

/** Commits transactions over all partitions until it is stopped. Any failure ends the test. */
async function startLoad(client: KafkaClient, committed: string[]): Promise<() => Promise<void>> {
  const producer = client.producer({ transactionalId: 'load' });
  await producer.initTransactions();
  const state = { isRunning: true };
  const done = (async () => {
    while (state.isRunning) {
      const values = [0, 1, 2].map((partition) => `${committed.length + partition}`);
      await producer.transaction(async () => {
        await Promise.all(values.map((value, partition) => producer.send({ topic: TOPIC, partition, value })));
      });
      committed.push(...values);
    }
  })();
  done.catch((error: unknown) => committed.push(`failed: ${String(error)}`));
  cleanUps.push(() => (state.isRunning = false));
  return async () => {
    state.isRunning = false;
    await done;
    await producer.close();
  };
}

async function roll(cluster: Cluster, step: Step, client: KafkaClient, committed: readonly string[]): Promise<void> {
  const admin = client.admin();
  for (const id of cluster.ids) {
    await cluster.restart(id, step);
    const before = committed.length;
    await until(
      `node ${id} is in sync, and the load continues`,
      async () => {
        expect(committed.at(-1)).not.toContain('failed');
        const { partitions } = (await admin.topics.describe([TOPIC])).value(TOPIC);
        return committed.length > before && partitions.every(({ isr }) => isr.length === 3);
      },
      40_000,
    );
  }
}

it.each([
  ['a controller listener of its own, with certificates', 'CONTROLLER', 'QUORUM'],
  ['one listener for everything, with SCRAM', 'PLAINTEXT', 'SECURE'],
])(
  'secures a running cluster that has %s, and loses nothing',
  async (_, oldController, newController) => {
    const cluster = new Cluster([1, 2, 3]);
    const old = [...new Set(['PLAINTEXT', oldController])];
    const secured = [...new Set(['SECURE', newController])];
    const both = [...old, ...secured];
    await cluster.format();
    await Promise.all(
      cluster.ids.map((id) =>
        cluster.restart(id, { listeners: old, interBroker: 'PLAINTEXT', controllers: [oldController] }),
      ),
    );
    const plain = cluster.client('PLAINTEXT');
    (await plain.admin().topics.create([{ name: TOPIC, partitions: 3, replicationFactor: 3 }])).check();
    const committed: string[] = [];
    let stopLoad = await startLoad(plain, committed);

    await roll(
      cluster,
      { listeners: both, interBroker: 'PLAINTEXT', controllers: [oldController, newController] },
      plain,
      committed,
    );

    const set = ['node', 'app'].map((user) => ({
      user,
      mechanism: 'SCRAM-SHA-512' as const,
      password: `${user}-secret`,
    }));
    (await plain.admin().scram.alter({ set })).check();
    await stopLoad();
    const secure = cluster.client('SECURE');
    stopLoad = await startLoad(secure, committed);

    await roll(
      cluster,
      { listeners: both, interBroker: 'SECURE', controllers: [newController, oldController] },
      secure,
      committed,
    );
    const last = { listeners: secured, interBroker: 'SECURE', controllers: [newController] };
    await roll(cluster, last, secure, committed);
    await stopLoad();

    // A cold start needs the quorum to form before any stored user can be read.
    await cluster.killAll();
    await Promise.all(cluster.ids.map((id) => cluster.restart(id, last)));
    const consumer = secure.consumer({ reset: 'earliest', isolationLevel: 'read_committed' });
    await consumer.assign([0, 1, 2].map((partition) => ({ topic: TOPIC, partition })));
    const read: string[] = [];
    await until(
      'every record is read',
      async () => {
        for (const { value } of await consumer.poll(200)) read.push(Buffer.from(value!).toString());
        return read.length >= committed.length;
      },
      40_000,
    );
    expect(read.toSorted()).toEqual(committed.toSorted());
    const refused = await new Promise((resolve) =>
      net.connect(cluster.ports.get('PLAINTEXT1')!, '127.0.0.1').on('error', resolve),
    );
    expect(refused).toMatchObject({ code: 'ECONNREFUSED' });
    expect(cluster.ids.map((id) => cluster.log(id, Infinity)).join('\n')).not.toContain('-secret');
  },
  400_000,
);

/** A cluster whose nodes log in with SCRAM on every listener. */
async function startScramCluster(controller: string) {
  const stepOf = (user: string, password = `${user}-secret`): Step => {
    const login = `${SCRAM_MODULE} username="${user}" password="${password}";`;
    const settings = {
      'listener.security.protocol.map': 'SECURE:SASL_SSL,QUORUM:SASL_SSL',
      'listener.name.secure.scram-sha-512.sasl.jaas.config': login,
      'listener.name.quorum.scram-sha-512.sasl.jaas.config': login,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:app;User:node;User:node-2',
    };
    return {
      listeners: [...new Set(['SECURE', controller])],
      interBroker: 'SECURE',
      controllers: [controller],
      settings,
    };
  };
  const cluster = new Cluster([1, 2, 3]);
  await cluster.format(
    ...['node', 'app'].flatMap((user) => ['-S', `SCRAM-SHA-512=[name=${user},password=${user}-secret]`]),
  );
  await Promise.all(cluster.ids.map((id) => cluster.restart(id, stepOf('node'))));
  const client = cluster.client('SECURE');
  (await client.admin().topics.create([{ name: TOPIC, partitions: 3, replicationFactor: 3 }])).check();
  const setPassword = async (user: string, password: string): Promise<void> =>
    void (await client.admin().scram.alter({ set: [{ user, mechanism: 'SCRAM-SHA-512', password }] })).check();
  return { cluster, client, stepOf, setPassword };
}

it.each(['QUORUM', 'SECURE'])(
  'changes the password of the nodes under load, with the controller listener %s',
  async (controller) => {
    const { cluster, client, stepOf, setPassword } = await startScramCluster(controller);
    const committed: string[] = [];
    const stopLoad = await startLoad(client, committed);
    await setPassword('node-2', 'node-2-secret');
    await roll(cluster, stepOf('node-2'), client, committed);
    (await client.admin().scram.alter({ remove: [{ user: 'node', mechanism: 'SCRAM-SHA-512' }] })).check();
    await roll(cluster, stepOf('node-2'), client, committed);
    await stopLoad();
  },
  400_000,
);

it('lets a node rejoin after the password of the nodes was changed in place', async () => {
  const { cluster, client, stepOf, setPassword } = await startScramCluster('QUORUM');
  await setPassword('node', 'changed');
  await cluster.stop(3);
  const stuck = cluster.restart(3, stepOf('node', 'changed')).catch(() => {});
  // Until the new process is spawned, the log is that of the stopped one, whose logins may have failed too.
  const hasFailed = () =>
    cluster.isAlive(3) && cluster.log(3, Infinity).includes('cannot authenticate with the node at');
  await until('its login fails', hasFailed, 40_000);
  await setPassword('node', 'node-secret');
  await cluster.restart(3, stepOf('node'));
  await stuck;
  const committed: string[] = [];
  const stopLoad = await startLoad(client, committed);
  await roll(cluster, stepOf('node'), client, committed);
  await stopLoad();
}, 400_000);

it('starts a secured cluster whose first users come from format --add-scram', async () => {
  const cluster = new Cluster([1, 2]);
  const users = ['name=node,password=node-secret', 'name=app,password="with,comma",iterations=8192'];
  await cluster.format(...users.flatMap((user) => ['--add-scram', `SCRAM-SHA-512=[${user}]`]));
  const step = { listeners: ['SECURE'], interBroker: 'SECURE', controllers: ['SECURE'] };
  await Promise.all(cluster.ids.map((id) => cluster.restart(id, step)));
  const { scram } = cluster.client('SECURE', 'with,comma').admin();
  expect((await scram.describe()).value('app')).toEqual([{ mechanism: 'SCRAM-SHA-512', iterations: 8192 }]);

  (await scram.alter({ set: [{ user: 'app', mechanism: 'SCRAM-SHA-512', password: 'changed' }] })).check();
  await cluster.killAll();
  await Promise.all(cluster.ids.map((id) => cluster.restart(id, step)));
  await cluster.client('SECURE', 'changed').connect();
  await expect(cluster.client('SECURE', 'with,comma').connect()).rejects.toThrow('SASL_AUTHENTICATION_FAILED');
});

it.each([
  ['SCRAM-SHA-1=[name=a,password=s3cret]', 'must have the form'],
  ['SCRAM-SHA-256=[name=a,pasword=s3cret]', 'must have the form'],
  ['SCRAM-SHA-256=[password=s3cret]', 'is invalid: The user name'],
  ['SCRAM-SHA-256=[name=a,password=s3cret,iterations=1]', 'needs iterations from 4096'],
])('format rejects --add-scram %s without printing it', async (value, expected) => {
  const failure = await new Cluster([1]).format('--add-scram', value).catch((error: Error) => error.message);
  const printed = String(failure).split('could not format node 1: ')[1];
  expect(printed).toContain(expected);
  expect(printed).not.toContain('s3cret');
});
