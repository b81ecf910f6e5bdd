import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/client';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { type Link, silentLogger } from '@trunkline/kernel';
import { NodeNetwork, compression, crc32c, nodeClock, nodeRandom } from '@trunkline/platform';
import { ApiVersions, JobExchange } from '@trunkline/protocol';
import { until } from '@trunkline/testing';
import { JobNetwork, openQueue } from '../job-store-fixture.js';

let cluster: EmbeddedCluster;
const clients: { close(): Promise<void> }[] = [];

beforeEach(async () => void (cluster = await EmbeddedCluster.start({ nodes: 3, memory: true })));
afterEach(async () => {
  await Promise.all(clients.splice(0).map((client) => client.close()));
  await cluster.close();
});

async function start(network: NodeNetwork = new NodeNetwork()): Promise<KafkaEngine> {
  const engine = new KafkaEngine({ brokers: cluster.bootstrap.split(',') }, { network });
  clients.push(engine);
  await engine.start();
  return engine;
}

/** A client that identifies itself as the releases before the job store do, on one connection to one broker. */
async function earlierRelease(bootstrap: string): Promise<KafkaClient> {
  const ports = { network: new NodeNetwork(), clock: nodeClock, random: nodeRandom, logger: silentLogger };
  const client = new KafkaClient({ bootstrap }, { ...ports, crc32c, compression, softwareVersion: () => '0.1.0' });
  clients.push(client);
  await client.connect();
  return client;
}

/** While `hides` is set, the first response of each connection does not list JobExchange. */
class RollingUpgradeNetwork extends NodeNetwork {
  hides = true;
  isDown = false;
  readonly links: Link[] = [];

  override async connect(...args: Parameters<NodeNetwork['connect']>): Promise<Link> {
    if (this.isDown) throw new Error('no route');
    const link = await super.connect(...args);
    const open = link.open.bind(link);
    let hides = this.hides;
    const data = (bytes: Uint8Array): Uint8Array => {
      if (!hides) return bytes;
      hides = false;
      const copy = Buffer.from(bytes);
      copy.writeInt16BE(29_999, copy.indexOf(Buffer.from([JobExchange.key >> 8, JobExchange.key & 255, 0, 0])));
      return copy;
    };
    link.open = (events) => open({ ...events, data: (bytes) => events.data(data(bytes)) });
    this.links.push(link);
    return link;
  }
}

it.each([0, 1, 2])('creates no queue while an earlier release is connected to broker %i', async (index) => {
  const engine = await start();
  const { moves } = engine.capabilities.jobs!;
  await openQueue(engine, 'existing');
  const earlier = await earlierRelease(cluster.bootstrap.split(',')[index]!);
  expect(await moves!.earlierClients()).toEqual([
    expect.stringMatching(/^broker \d has 1 connection from an earlier Trunkline release$/),
  ]);
  const [existing, missing] = await Promise.all([openQueue(engine, 'existing'), openQueue(engine, 'missing')]);
  expect({ isOpen: existing !== undefined, missing, leader: cluster.leaderOf('missing') }).toEqual({
    isOpen: true,
    missing: undefined,
    leader: undefined,
  });
  await earlier.close();
  await until('the broker has noticed', async () => (await moves!.earlierClients()).length === 0);
  expect(await openQueue(engine, 'missing')).toBeDefined();
});

it('does not count current clients, or those of other software', async () => {
  const [engine, other] = [await start(), await start()];
  await other.native().admin().cluster.describe();
  const software = { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '0.1.0' };
  await other.native().cluster.request({ kind: 'anyone' }, ApiVersions, software);
  expect(await engine.capabilities.jobs!.moves!.earlierClients()).toEqual([]);
});

it('counts a process that started without the job store, also after it has reconnected', async () => {
  const { moves } = (await start()).capabilities.jobs!;
  const network = new RollingUpgradeNetwork();
  const engine = await start(network);
  const isCounted = async () => (await moves!.earlierClients()).some((text) => text.includes('started before'));
  expect(engine.capabilities.jobs).toBeUndefined();
  await until('it is counted', isCounted);
  network.hides = false;
  network.isDown = true;
  for (const link of network.links) link.destroy();
  await until('its connections have closed', async () => !(await isCounted()));
  network.isDown = false;
  await engine.ensure([{ channel: 'plain' }]);
  expect(await isCounted()).toBe(true);
});

it('asks each broker once for dozens of new queues, and not at all for existing ones', async () => {
  const openAll = async () => {
    const network = new JobNetwork();
    const engine = await start(network);
    await Promise.all(Array.from({ length: 30 }, (_, index) => openQueue(engine, `queue-${index}`)));
    return network;
  };
  const [first, second] = [await openAll(), await openAll()];
  expect([first, second].map((network) => network.count('EarlierClients'))).toEqual([3, 0]);

  const network = new JobNetwork();
  const { moves } = (await start(network)).capabilities.jobs!;
  const stages = () => Promise.all(Array.from({ length: 30 }, (_, index) => moves!.stageOf(`queue-${index}`)));
  await stages();
  network.requests.length = 0;
  await stages();
  expect(network.requests).toEqual(['JobExchange', 'JobExchange', 'JobExchange']);
});

it('rejects while a listed broker is unreachable, but not once a dead one is fenced', async () => {
  const port = Number(cluster.bootstrap.split(':').at(-1));
  const network = new NodeNetwork();
  const connect = network.connect.bind(network);
  network.connect = (address, ...rest) =>
    Reflect.get(address, 'port') === port ? Promise.reject(new Error('no route')) : connect(address, ...rest);
  const { moves } = (await start(network)).capabilities.jobs!;
  await expect(moves!.earlierClients()).rejects.toMatchObject({ code: 'ENGINE_UNAVAILABLE' });

  const engine = await start();
  await cluster.crash(3);
  await until(
    'the others are asked',
    () =>
      engine.capabilities.jobs!.moves!.earlierClients().then(
        () => true,
        () => false,
      ),
    30_000,
  );
}, 60_000);
