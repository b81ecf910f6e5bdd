import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { KafkaClient } from '@trunkline/kafka-client';
import { fromUtf8 } from '@trunkline/kernel';
import { type TestProcess, startProcess, until } from '@trunkline/test-support';
import { newClient } from './cluster/recorder.js';

const BIN = 'apps/broker/bin/trunkline-broker.js';
const PORT = Number(process.env['PORT'] ?? 24_310);
const TOPIC = 'orders';

let dir: string;
let client: KafkaClient;
const started: TestProcess[] = [];
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trunkline-operated-'));
  client = newClient(`127.0.0.1:${PORT},127.0.0.1:${PORT + 1},127.0.0.1:${PORT + 2}`, 'operator');
});
afterEach(async () => {
  await client.close();
  await Promise.all(started.splice(0).map((one) => one.stop()));
  rmSync(dir, { recursive: true, force: true });
});

/** Runs `trunkline-broker` with the given arguments and waits for its `ready` line. */
async function trunklineBroker(line: string): Promise<TestProcess> {
  const running = await startProcess(BIN, line.split(' '));
  started.push(running);
  return running;
}

/** Parses the process ID of each node from a command's output. */
function processesOf({ lines }: TestProcess): Map<number, number> {
  const matches = lines.map((line) => /^node (\d+): process (\d+), 127\.0\.0\.1:\d+$/.exec(line));
  return new Map(matches.flatMap((found) => (found === null ? [] : [[Number(found[1]), Number(found[2])]])));
}

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

/** Writes a record to a new topic with the cluster's defaults: three replicas, two of which must acknowledge it. */
async function write(value: string): Promise<void> {
  const created = await client.admin().topics.create([{ name: TOPIC, partitions: 1 }]);
  expect(created.get(TOPIC)).toMatchObject({ ok: true });
  await client.producer({ acks: -1 }).send({ topic: TOPIC, value });
}

async function firstRecord(): Promise<string> {
  const consumer = client.consumer({ reset: 'earliest' });
  await consumer.assign([{ topic: TOPIC, partition: 0 }]);
  const [first] = await until('a record is read', async () => {
    const records = await consumer.poll(100);
    return records.length > 0 && records;
  });
  await consumer.close();
  return fromUtf8(first!.value!);
}

async function partition(): Promise<{ readonly leader: number | undefined; readonly isr: readonly number[] }> {
  return (await client.admin().topics.describe([TOPIC])).value(TOPIC).partitions[0]!;
}

describe('trunkline-broker cluster', () => {
  it('keeps acknowledged records when a node is killed, restarts the node, and adds a fourth', async () => {
    const cluster = await trunklineBroker(`cluster --nodes 3 --base-port ${PORT} --data-dir ${dir}`);
    expect(cluster.lines).toContain(`ready 127.0.0.1:${PORT},127.0.0.1:${PORT + 1},127.0.0.1:${PORT + 2}`);
    const processes = processesOf(cluster);
    expect([...processes.keys()]).toEqual([1, 2, 3]);

    await write('kept');
    const killed = (await partition()).leader!;
    process.kill(processes.get(killed)!, 'SIGKILL');
    const advice = await until('the command prints how to restart the node', () =>
      cluster.lines.find((line) => line.startsWith(`node ${killed} exited (SIGKILL)`)),
    );
    expect(await firstRecord()).toBe('kept');

    expect(advice).toMatch(`trunkline-broker cluster start-node ${killed} --data-dir ${dir}`);
    const restarted = await trunklineBroker(`cluster start-node ${killed} --data-dir ${dir}`);
    await until('the node is in sync again', async () => (await partition()).isr.includes(killed));

    const fourth = await trunklineBroker(`cluster --data-dir ${dir} start-node 4`);
    expect(fourth.lines).toContain(`ready 127.0.0.1:${PORT + 3}`);
    await until('the cluster lists the new node', async () => {
      const { brokers } = await client.admin().cluster.describe();
      return brokers.some(({ nodeId }) => nodeId === 4);
    });

    expect(await Promise.all([fourth, restarted].map((one) => one.stop()))).toEqual([0, 0]);
    await cluster.stop();
    expect([cluster, restarted, fourth].flatMap((one) => [...processesOf(one).values()]).filter(isAlive)).toEqual([]);
  });
});

describe('a multi-host cluster set up as docs/broker.md describes', () => {
  const page = readFileSync(new URL('../../docs/broker.md', import.meta.url), 'utf8');
  const blocks = page.slice(page.indexOf('## Starting')).matchAll(/^```\n(.*?)^```/gms);
  const [commands = '', properties = ''] = [...blocks].map(([, block]) => block!);
  const command = (name: string): string => new RegExp(`^trunkline-broker (${name} .*)$`, 'm').exec(commands)![1]!;

  /** Adapts the page's instructions for node 1 to one of three nodes on this machine. */
  const asNode = (id: number, instructions: string): string =>
    instructions
      .replace(/node([.-])id([ =])1/, `node$1id$2${id}`)
      .replace('//node-1.', `//node-${id}.`)
      .replace(/node-(\d)\.internal:9092/g, (_, other: string) => `127.0.0.1:${PORT + Number(other) - 1}`)
      .replace('0.0.0.0:9092', `0.0.0.0:${PORT + id - 1}`)
      .replace('/var/lib/trunkline', join(dir, `node-${id}`))
      .replace('server.properties', join(dir, `server-${id}.properties`));

  it('formats, starts and serves clients', async () => {
    const ids = [1, 2, 3];
    for (const id of ids) {
      writeFileSync(join(dir, `server-${id}.properties`), asNode(id, properties));
      const format = [BIN, ...asNode(id, command('format')).split(' ')];
      const { stdout } = await promisify(execFile)(process.execPath, format);
      expect(stdout).toContain(`cluster.id=my-cluster, node.id=${id}`);
    }
    const nodes = await Promise.all(ids.map((id) => trunklineBroker(asNode(id, command('start')))));
    expect((await client.admin().cluster.describe()).clusterId).toBe('my-cluster');
    await write('served');
    expect(await firstRecord()).toBe('served');
    expect(new Set((await partition()).isr)).toEqual(new Set(ids));
    expect(await Promise.all(nodes.map((one) => one.stop()))).toEqual([0, 0, 0]);
  });
});
