import { once } from 'node:events';
import { createConnection, createServer } from 'node:net';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import type { BusEngine, Delivery } from '@trunkline/bus/engine';
import { kafka } from '@trunkline/engine-kafka';
import { fromUtf8, silentLogger, utf8 } from '@trunkline/kernel';
import { freePorts } from '@trunkline/test-support';
import { embedded } from '../embedded.js';
import { EmbeddedCluster } from './embedded-cluster.js';

const message = (value: string) => ({ channel: 'jobs', value: utf8(value), headers: new Map() });

/** Reads `count` messages of `jobs` from its start. */
async function read(engine: BusEngine, group: string, count: number): Promise<readonly string[]> {
  const values: string[] = [];
  let done = (): void => {};
  const all = new Promise<void>((resolve) => (done = resolve));
  const mode = { kind: 'group', group } as const;
  const subscription = await engine.subscribe(
    { channels: ['jobs'], mode, order: 'key', concurrency: 1, from: 'earliest' },
    async ({ value }: Delivery) => {
      values.push(fromUtf8(value ?? new Uint8Array()));
      if (values.length >= count) done();
    },
  );
  await all;
  await subscription.close(1_000);
  return values.toSorted();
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
  const dir = await mkdtemp(join(tmpdir(), 'trunkline-embedded-cluster-'));
  dirs.push(dir);
  return dir;
};
const startThree = async (): Promise<EmbeddedCluster> => open(await EmbeddedCluster.start({ nodes: 3, memory: true }));
const startEngine = async (cluster: EmbeddedCluster): Promise<BusEngine> => {
  const engine = open(cluster.engine());
  await engine.start();
  await engine.ensure([{ channel: 'jobs', partitions: 1 }]);
  return engine;
};

describe('an in-process cluster', () => {
  it('does not warn of its internal listeners, which have no socket', async () => {
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (text: string) => void warnings.push(text) };
    open(await EmbeddedCluster.start({ nodes: 3, memory: true, logger }));
    expect(warnings.filter((text) => text.includes('listener'))).toEqual([]);
  });

  it('starts and stops with its engine, and keeps three replicas', async () => {
    const engine = open(embedded({ nodes: 3, memory: true }));
    expect(() => engine.cluster).toThrow(/\[CLOSED\]/);
    await engine.start();
    await engine.ensure([{ channel: 'jobs', partitions: 1 }]);
    await engine.publish([message('one')]);
    const { cluster } = engine;
    expect(cluster.running).toEqual([1, 2, 3]);
    expect(new Set(cluster.inSync('jobs'))).toEqual(new Set([1, 2, 3]));
    expect(cluster.nodes).toContain(cluster.controller);
    expect(await read(engine, 'g', 1)).toEqual(['one']);
    await engine.close();
    expect(cluster.running).toEqual([]);
  });

  it('loses nothing when the leader is killed and rejoins', async () => {
    const cluster = await startThree();
    const engine = await startEngine(cluster);
    await engine.publish([message('before')]);
    const leader = cluster.leaderOf('jobs') ?? 0;
    await cluster.crash(leader);
    expect(cluster.running).not.toContain(leader);
    await engine.publish([message('meanwhile')]);
    expect(cluster.leaderOf('jobs')).not.toBe(leader);
    await cluster.restart(leader);
    await cluster.waitUntilHealthy();
    await engine.publish([message('after')]);
    expect(await read(engine, 'g', 3)).toEqual(['after', 'before', 'meanwhile']);
  });

  it('moves leadership away from a node before it stops', async () => {
    const cluster = await startThree();
    const engine = await startEngine(cluster);
    const leader = cluster.leaderOf('jobs') ?? 0;
    await cluster.stop(leader);
    expect(cluster.leaderOf('jobs')).not.toBe(leader);
    await engine.publish([message('one')]);
  });

  it('keeps working while a follower is partitioned, and is healthy after healing', async () => {
    const cluster = await startThree();
    const engine = await startEngine(cluster);
    const isolated = cluster.nodes.find((node) => node !== cluster.leaderOf('jobs')) ?? 0;
    for (const node of cluster.nodes) if (node !== isolated) cluster.partition(isolated, node);
    await engine.publish([message('one')]);
    expect(cluster.inSync('jobs')).not.toContain(isolated);
    await expect(cluster.waitUntilHealthy(1)).rejects.toMatchObject({ code: 'TIMED_OUT' });
    cluster.heal();
    await cluster.waitUntilHealthy();
    await engine.publish([message('two')]);
    expect(await read(engine, 'g', 2)).toEqual(['one', 'two']);
  });

  it('restores the replicas of a node with a wiped disk', async () => {
    const cluster = await startThree();
    const engine = await startEngine(cluster);
    await engine.publish([message('one')]);
    const leader = cluster.leaderOf('jobs') ?? 0;
    await cluster.crash(leader);
    await cluster.restart(leader, { wiped: true });
    await cluster.waitUntilHealthy();
    expect(cluster.inSync('jobs')).toHaveLength(3);
    expect(await read(engine, 'g', 1)).toEqual(['one']);
  });

  it('is reachable by any Kafka client, at the same addresses after a restart', async () => {
    const cluster = await startThree();
    const { bootstrap } = cluster;
    await startEngine(cluster);
    for (const node of cluster.nodes) {
      await cluster.crash(node);
      await cluster.restart(node);
      await cluster.waitUntilHealthy();
    }
    expect(cluster.bootstrap).toBe(bootstrap);
    const other = open(kafka({ brokers: bootstrap.split(',') }));
    await other.start();
    await other.publish([message('one')]);
    expect(await read(other, 'g', 1)).toEqual(['one']);
  });

  it('refuses connections to a crashed node', async () => {
    const cluster = await startThree();
    const [first = ''] = cluster.bootstrap.split(',');
    await cluster.crash(1);
    const socket = createConnection({ host: '127.0.0.1', port: Number(first.split(':')[1]) });
    const error = await new Promise((resolve) => socket.once('error', resolve));
    expect(error).toMatchObject({ code: 'ECONNREFUSED' });
  });
});

describe('a cluster on disk', () => {
  it('keeps its messages across a restart, and releases its ports and directories', async () => {
    const dataDir = await newDir();
    const before = await EmbeddedCluster.start({ nodes: 3, dataDir });
    const engine = await startEngine(before);
    await engine.publish([message('kept')]);
    await engine.close();
    await before.close();
    for (const address of before.bootstrap.split(',')) {
      const server = createServer();
      await new Promise<void>((resolve, reject) => {
        server.once('error', reject);
        server.listen(Number(address.split(':')[1]), '127.0.0.1', resolve);
      });
      await new Promise((resolve) => server.close(resolve));
    }
    const after = open(await EmbeddedCluster.start({ nodes: 3, dataDir }));
    expect(await read(await startEngine(after), 'g', 1)).toEqual(['kept']);
  });
});

describe('a cluster rejects', () => {
  it('invalid options', () => {
    expect(() => embedded({ nodes: 0 })).toThrow(/\[MISUSE\].*from 1 to 9/);
    expect(() => embedded({ nodes: 3, set: { 'node.id': '7' } })).toThrow(/\[MISUSE\].*node\.id.*of its own|its own/);
  });

  it('an unknown node, and operations after close', async () => {
    const cluster = await startThree();
    await expect(cluster.crash(4)).rejects.toMatchObject({ code: 'MISUSE' });
    await cluster.close();
    await expect(cluster.restart(1)).rejects.toMatchObject({ code: 'CLOSED' });
  });

  it('ports that are in use, without waiting for a majority', async () => {
    const port = await freePorts(3);
    const servers = [port, port + 1].map((taken) => createServer().listen(taken, '127.0.0.1'));
    await Promise.all(servers.map((server) => once(server, 'listening')));
    const start = EmbeddedCluster.start({ nodes: 3, memory: true, listeners: `PLAINTEXT://127.0.0.1:${port}` });
    await expect(start).rejects.toMatchObject({ code: 'ENGINE_UNAVAILABLE' });
    for (const server of servers) await new Promise((resolve) => server.close(resolve));
  });

  it('a port that is in use, and leaves nothing running', async () => {
    const taken = (await freePorts(3)) + 1;
    const server = createServer().listen(taken, '127.0.0.1');
    await once(server, 'listening');
    const options = { nodes: 3, memory: true, listeners: `PLAINTEXT://127.0.0.1:${taken - 1}` };
    await expect(EmbeddedCluster.start(options)).rejects.toMatchObject({ code: 'ENGINE_UNAVAILABLE' });
    await new Promise((resolve) => server.close(resolve));
    const cluster = open(await EmbeddedCluster.start(options));
    expect(cluster.bootstrap).toBe([-1, 0, 1].map((step) => `127.0.0.1:${taken + step}`).join(','));
  });
});
