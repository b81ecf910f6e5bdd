// The effect of the options of kafka() on a broker and on its sockets.
import { readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import tls from 'node:tls';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Bus, queue, text, topic } from '@trunkline/bus';
import { KafkaEngine, type KafkaOptions, kafka } from '@trunkline/engine-kafka';
import type { Link } from '@trunkline/kernel';
import { NodeNetwork, nodeClock, nodeRandom } from '@trunkline/platform';
import { LOCAL_CERTIFICATE, LOCAL_KEY, itUnless, until, whyFileMissing } from '@trunkline/test-support';
import { EmbeddedFixture } from './embedded-fixture.js';

const Events = topic('events', text(), { partitions: 2 });
const Copies = topic('copies', text(), { partitions: 1 });
const SOCKETS = '/proc/net/tcp';

/** Records the size of every request, and counts the connections that the client has closed. */
class MeasuringNetwork extends NodeNetwork {
  readonly requestBytes: number[] = [];
  closed = 0;

  override async connect(...args: Parameters<NodeNetwork['connect']>): Promise<Link> {
    const link = await super.connect(...args);
    const [write, destroy] = [link.write.bind(link), link.destroy.bind(link)];
    let unread = Buffer.alloc(0);
    link.write = (chunks) => {
      unread = Buffer.concat([unread, ...chunks]);
      while (unread.length >= 4 && unread.length >= 4 + unread.readInt32BE(0)) {
        this.requestBytes.push(unread.readInt32BE(0));
        unread = unread.subarray(4 + unread.readInt32BE(0));
      }
      write(chunks);
    };
    link.destroy = (...reason) => {
      this.closed += 1;
      destroy(...reason);
    };
    return link;
  }
}

let fixture: EmbeddedFixture;
let measured: Bus | undefined;
beforeEach(async () => {
  fixture = await EmbeddedFixture.start({ 'group.initial.rebalance.delay.ms': '0' });
});
afterEach(async () => {
  await measured?.close();
  await fixture.close();
});

function measuredBus(options: Partial<KafkaOptions>): [Bus, MeasuringNetwork] {
  const network = new MeasuringNetwork();
  const engine = new KafkaEngine({ brokers: [fixture.broker.bootstrap], ...options }, { network });
  measured = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  return [measured, network];
}

/** The seconds until the next keep-alive probe of each connection to a port that has that timer running. */
function keepAliveSeconds(port: number): number[] {
  const rows = readFileSync(SOCKETS, 'utf8')
    .split('\n')
    .map((line) => line.trim().split(/\s+/));
  return rows
    .filter(([, , remote, , , timer]) => parseInt(remote?.split(':')[1] ?? '', 16) === port && timer?.startsWith('02:'))
    .map((row) => parseInt(row[5]!.slice(3), 16) / 100);
}

it('topicConfigs apply to new topics and to the plan, without putting jobs at risk', async () => {
  const topicConfigs = { 'min.insync.replicas': 2, 'retention.ms': 7_200_000, 'retention.bytes': '1000000' };
  const bus = fixture.bus('shop', { topicConfigs });
  bus.declare([topic('short', text(), { retentionMs: 60_000 }), queue('jobs', text())]);
  bus.subscribe(Events, () => {});
  await bus.start();
  const owner = fixture.bus('mail');
  owner.work(queue('jobs', text()), () => {}, { order: 'partition' }); // This takes the queue out of the job store.
  await owner.start();
  const plain = fixture.bus('shop', { topicConfigs, jobStore: false });
  plain.declare([queue('plain', text())]);
  await plain.start();
  const names = ['events', 'events.shop.dead', 'short', 'jobs', 'plain'];
  const described = await fixture.admin.configs.describe(names.map((name) => ({ type: 'topic', name }) as const));
  const valuesOf = (name: string) =>
    Object.keys(topicConfigs).map((config) => described.value({ type: 'topic', name }).get(config)?.value);
  expect(names.map(valuesOf)).toEqual([
    ['2', '7200000', '1000000'],
    ['2', '7200000', '-1'],
    ['2', '60000', '1000000'],
    ['2', '604800000', '-1'],
    ['2', '604800000', '-1'],
  ]);
  expect(bus.plan().topics.find(({ name }) => name === 'events')?.configs).toMatchObject({
    'min.insync.replicas': '2',
  });
});

it.each(['no.such.config', 'segment.ms'])('start-up fails if the broker rejects %s in topicConfigs', async (name) => {
  const bus = fixture.bus('shop', { topicConfigs: { [name]: 'soon' } });
  bus.declare([topic('prices', text(), { compact: true })]);
  await expect(bus.start()).rejects.toThrow(new RegExp(`topic prices cannot be created: INVALID_CONFIG.*${name}`));
});

it.each(['gzip', 'snappy', 'lz4', 'zstd'] as const)(
  '%s compresses plain and transactional sends',
  async (compression) => {
    const [bus, network] = measuredBus({ compression });
    const received: string[] = [];
    bus.subscribe(Events, (value, cause) => bus.publish(Copies, value, { cause }), { transactional: true });
    bus.subscribe(Copies, (value) => void received.push(value));
    await bus.start();
    const value = 'a'.repeat(100_000);
    await bus.publish(Events, value);
    await until('the copy', () => received.length === 1);
    expect(received[0] === value).toBe(true);
    expect(Math.max(...network.requestBytes)).toBeLessThan(10_000);
  },
);

it('maxRequestBytes bounds every request, and lowers the limit of a message', async () => {
  const [bus, network] = measuredBus({ maxRequestBytes: 300_000 });
  await bus.start();
  await Promise.all(Array.from({ length: 60 }, () => bus.publish(Events, 'a'.repeat(20_000))));
  expect(Math.max(...network.requestBytes)).toBeGreaterThan(200_000);
  expect(Math.max(...network.requestBytes)).toBeLessThan(300_000);
  await expect(bus.publish(Events, 'a'.repeat(200_000))).rejects.toMatchObject({ code: 'MESSAGE_TOO_LARGE' });
});

it('connectionsMaxIdleMs closes idle connections, and sends reopen them', async () => {
  const [bus, network] = measuredBus({ connectionsMaxIdleMs: 100 });
  await bus.start();
  await bus.publish(Events, 'first');
  const before = network.closed;
  await until('a connection is closed', () => network.closed > before);
  await bus.publish(Events, 'second');
  expect(bus.health().status).toBe('up');
});

itUnless(whyFileMissing(SOCKETS), 'keepAliveMs starts the keep-alive timer of plaintext connections', async () => {
  const port = Number(fixture.broker.bootstrap.split(':').at(-1));
  expect(keepAliveSeconds(port)).toEqual([]);
  await fixture.bus('shop', { keepAliveMs: 120_000 }).start();
  await until('a timer', () => keepAliveSeconds(port).some((seconds) => seconds > 60 && seconds <= 120));
});

itUnless(whyFileMissing(SOCKETS), 'keepAliveMs starts the keep-alive timer of TLS connections', async () => {
  const server = tls.createServer({ key: LOCAL_KEY, cert: LOCAL_CERTIFICATE }, (socket) =>
    socket.on('error', () => {}).resume(),
  );
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  const engine = kafka({ brokers: [`127.0.0.1:${port}`], tls: { ca: LOCAL_CERTIFICATE }, keepAliveMs: 120_000 });
  engine.start().catch(() => {}); // The server never responds.
  try {
    await until('a timer', () => keepAliveSeconds(port).some((seconds) => seconds > 60 && seconds <= 120));
  } finally {
    await engine.close();
    server.close();
  }
});

it('explains brokers that is a string', () => {
  expect(() => kafka({ brokers: 'a:9092,b:9092' as never })).toThrow('brokers must be an array');
});
