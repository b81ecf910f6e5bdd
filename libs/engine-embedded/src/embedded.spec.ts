import { Server, createServer } from 'node:net';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Bus, type BusEngine, type Delivery, text, topic } from '@trunkline/bus';
import { KafkaClient, kafka } from '@trunkline/engine-kafka';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger } from '@trunkline/test-support';
import { EmbeddedBroker } from './embedded-broker.js';
import { embedded } from './embedded.js';

const listeners = 'PLAINTEXT://127.0.0.1:0';
const message = (channel: string, value: string) => ({ channel, value: utf8(value), headers: new Map() });

/** Reads the first message of a channel. */
async function first(engine: BusEngine, channel: string, group: string): Promise<string> {
  let take = (_delivery: Delivery): void => {};
  const taken = new Promise<Delivery>((resolve) => (take = resolve));
  const mode = { kind: 'group', group } as const;
  const subscription = await engine.subscribe(
    { channels: [channel], mode, order: 'key', concurrency: 1, from: 'earliest' },
    async (delivery) => take(delivery),
  );
  const { value } = await taken;
  await subscription.close(1_000);
  return fromUtf8(value ?? new Uint8Array());
}

const opened: { close(): Promise<void> }[] = [];
const dirs: string[] = [];
afterEach(async () => {
  for (const each of opened.splice(0).toReversed()) await each.close();
  for (const dir of dirs.splice(0)) await rm(dir, { recursive: true, force: true });
});
const open = <T extends { close(): Promise<void> }>(each: T): T => {
  opened.push(each);
  return each;
};
const newDir = async (): Promise<string> => {
  const dir = await mkdtemp(join(tmpdir(), 'trunkline-embedded-'));
  dirs.push(dir);
  return dir;
};

describe('the embedded engine', () => {
  it('works in memory, and does not claim to be durable then', async () => {
    const engine = open(embedded({ memory: true }));
    expect(engine.capabilities.durable).toBeUndefined();
    await engine.start();
    await engine.ensure([{ channel: 'jobs', partitions: 2 }]);
    await engine.publish([message('jobs', 'one')]);
    expect(await first(engine, 'jobs', 'g')).toBe('one');
  });

  it('works with less memory than the default disk reserve', async () => {
    const engine = open(embedded({ memory: { maxBytes: 8_388_608 } }));
    await engine.start();
    await engine.ensure([{ channel: 'jobs', partitions: 1 }]);
    await engine.publish([message('jobs', 'one')]);
    expect(await first(engine, 'jobs', 'g')).toBe('one');
  });

  it('keeps its messages on disk across a restart', async () => {
    const dataDir = await newDir();
    const before = embedded({ dataDir });
    expect(before.capabilities.durable).toBe(true);
    await before.start();
    await before.ensure([{ channel: 'jobs' }]);
    await before.publish([message('jobs', 'kept')]);
    await before.close();
    const after = open(embedded({ dataDir }));
    await after.start();
    expect(await first(after, 'jobs', 'g')).toBe('kept');
  });

  it('opens no port without listeners', async () => {
    const listen = jest.spyOn(Server.prototype, 'listen');
    const engine = open(embedded({ memory: true }));
    await engine.start();
    const servers = listen.mock.calls.length;
    listen.mockRestore();
    expect(servers).toBe(0);
    expect(() => engine.bootstrap).toThrow(/\[MISUSE\].*no port.*option listeners/);
  });

  it('keeps the process alive only while it runs', async () => {
    const timers = () => process.getActiveResourcesInfo().filter((type) => type === 'Timeout').length;
    const before = timers();
    const engine = open(embedded({ memory: true }));
    await engine.start();
    const running = timers() - before;
    await engine.close();
    await expect(embedded({ memory: true, set: { unknown: '1' } }).start()).rejects.toThrow('unknown');
    expect({ running, closed: timers() - before }).toEqual({ running: 1, closed: 0 });
  });

  it('opens one directory with and without listeners, and logs no warning', async () => {
    const [dataDir, logger] = [await newDir(), new RecordingLogger()];
    for (const [run, options] of [{ listeners }, {}, { listeners }].entries()) {
      const engine = open(embedded({ dataDir, logger, ...options }));
      await engine.start();
      await engine.ensure([{ channel: 'jobs', partitions: 1 }]);
      await engine.publish([message('jobs', `run ${run}`)]);
      const reader = run === 2 ? open(kafka({ brokers: [engine.bootstrap!] })) : engine;
      await reader.start();
      expect(await first(reader, 'jobs', `group-${run}`)).toBe('run 0');
      await reader.close();
      await engine.close();
    }
    expect([...logger.messages('warn'), ...logger.messages('error')]).toEqual([]);
  });

  it('is reachable by any Kafka client with listeners', async () => {
    const engine = open(embedded({ memory: true, listeners }));
    await engine.start();
    await engine.ensure([{ channel: 'jobs' }]);
    await engine.publish([message('jobs', 'seen')]);
    const other = open(kafka({ brokers: [engine.bootstrap ?? ''] }));
    await other.start();
    expect(await first(other, 'jobs', 'g')).toBe('seen');
  });

  it('exposes its Kafka client', async () => {
    const bus = new Bus({ service: 'shop', engine: embedded({ memory: true }), clock: nodeClock, random: nodeRandom });
    open(bus);
    expect(() => bus.native(KafkaClient)).toThrow('[CLOSED] native: the bus of shop has not started');
    await bus.start();
    await bus.publish(topic('orders.placed', text(), { partitions: 3 }), 'one');
    const { topics } = bus.native(KafkaClient).admin();
    expect(await topics.list()).toContainEqual(expect.objectContaining({ name: 'orders.placed' }));
  });

  it('releases its port and directory when it closes', async () => {
    const dataDir = await newDir();
    const engine = embedded({ dataDir, listeners });
    await engine.start();
    const port = Number(engine.bootstrap?.split(':')[1]);
    await engine.close();
    await engine.close();
    const server = createServer();
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen(port, '127.0.0.1', resolve);
    });
    await new Promise((resolve) => server.close(resolve));
    const again = open(embedded({ dataDir }));
    await again.start();
    expect((await readdir(dataDir)).length).toBeGreaterThan(0);
  });

  it('shares one broker among several engines', async () => {
    const broker = open(await EmbeddedBroker.start({ memory: true, set: { 'num.partitions': '3' } }));
    const engines = [open(broker.engine()), open(broker.engine())] as const;
    for (const engine of engines) await engine.start();
    await engines[0].ensure([{ channel: 'jobs' }]);
    const subscription = await engines[1].subscribe(
      { channels: ['jobs'], mode: { kind: 'broadcast' }, order: 'key', concurrency: 1, from: 'latest' },
      async () => {},
    );
    expect(subscription.status().assigned).toEqual(['jobs/0', 'jobs/1', 'jobs/2']);
  });
});

describe('the embedded engine rejects', () => {
  it('both kinds of storage together', () => {
    expect(() => embedded({ memory: true, dataDir: '/x' })).toThrow(
      /set either dataDir or memory, not both \(dataDir is \/x\)/,
    );
  });

  it.each(['dir', null, ['dir']].map((options) => [options]))('%j instead of options', async (options) => {
    const message = `[MISUSE] embedded: options must be an object such as { dataDir: './data' }, got ${JSON.stringify(options)}`;
    expect(() => embedded(options as never)).toThrow(message);
    await expect(EmbeddedBroker.start(options as never)).rejects.toThrow(message);
  });

  it('the default directory in production', async () => {
    const environment = jest.replaceProperty(process, 'env', { ...process.env, NODE_ENV: 'production' });
    try {
      const message = /\[MISUSE\].*dataDir is required with NODE_ENV=production.*persistent volume/;
      expect(() => embedded()).toThrow(message);
      expect(() => embedded({ memory: false, nodes: 3 })).toThrow(message);
      await expect(EmbeddedBroker.start()).rejects.toThrow(message);
      await open(embedded({ memory: true })).start();
      await open(embedded({ dataDir: await newDir() })).start();
    } finally {
      environment.restore();
    }
  });

  it('too little memory', () => {
    expect(() => embedded({ memory: { maxBytes: 5 } })).toThrow(
      /memory.maxBytes must be an integer of at least 1048576, got 5/,
    );
  });

  it('invalid client options', () => {
    expect(() => embedded({ client: { commitMs: 0 } })).toThrow(/commitMs must be an integer .*, got 0/);
  });

  it('unknown and invalid broker settings', async () => {
    await expect(embedded({ memory: true, set: { 'num.partition': '1' } }).start()).rejects.toThrow(
      /\[MISUSE\].*num\.partition; did you mean num\.partitions\?/,
    );
    await expect(embedded({ memory: true, listeners: 'nonsense' }).start()).rejects.toThrow(/\[MISUSE\].*listeners/);
  });

  it('a directory or port that is in use', async () => {
    const dataDir = await newDir();
    const holder = open(embedded({ dataDir, listeners }));
    await holder.start();
    await expect(embedded({ dataDir, lockWaitMs: 0 }).start()).rejects.toMatchObject({ code: 'ENGINE_UNAVAILABLE' });
    const taken = `PLAINTEXT://${holder.bootstrap}`;
    await expect(embedded({ memory: true, listeners: taken }).start()).rejects.toMatchObject({
      code: 'ENGINE_UNAVAILABLE',
    });
  });
});
