import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { compression, crc32c } from '@trunkline/platform';
import { ApiVersions, CreateTopics, DescribeProducers, Fetch, OffsetFetch, Produce } from '@trunkline/kafka-protocol';
import { BatchBuilder } from '@trunkline/kafka-records';
import { freePort, RawClient, until } from '@trunkline/test-support';

const BIN = fileURLToPath(new URL('../../apps/broker/bin/trunkline-broker.js', import.meta.url));
const DESCRIPTORS = 128;
const PARTITIONS = 150;
const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, at) => make(at));

function batchOf(bytes: number, options: object = {}): Uint8Array {
  const builder = new BatchBuilder({ crc32c, codecs: compression, ...options });
  return builder.add({ value: new Uint8Array(bytes), timestampMs: Date.now() }).build();
}

describe(`a broker with a heap of 256 MB and ${DESCRIPTORS} file descriptors`, () => {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-limits-'));
  let port: number;
  let broker: ReturnType<typeof launch>;
  let client: RawClient;

  function launch(nodeOptions: readonly string[] = []) {
    const { NODE_OPTIONS: _jest, ...env } = process.env;
    const node = [process.execPath, '--max-old-space-size=256', ...nodeOptions];
    const flags = ['--listeners', `PLAINTEXT://127.0.0.1:${port}`, '--data-dir', dir, '--http', 'off'];
    const script = `ulimit -n ${DESCRIPTORS} && exec "$@"`;
    const child = spawn('sh', ['-c', script, 'sh', ...node, BIN, 'start', ...flags], { env });
    const launched = { child, output: '', exited: once(child, 'close') };
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (launched.output += String(text)));
    return launched;
  }

  async function start(): Promise<void> {
    broker = launch();
    await logged(/^ready/m);
    client = await RawClient.connect(port);
  }

  const logged = (text: RegExp) => until(`the output ${String(text)}`, () => text.test(broker.output), 60_000);
  const socket = (): Socket => connect(port, '127.0.0.1').on('error', () => {});

  /** Resolves with the distinct error codes. */
  async function produce(records: Uint8Array, partitions = 1, sender = client): Promise<number[]> {
    const topicData = [{ name: 't', partitionData: times(partitions, (index) => ({ index, records })) }];
    const { responses } = await sender.send(Produce, 8, { acks: -1, timeoutMs: 60_000, topicData });
    return [...new Set(responses[0]!.partitionResponses.map(({ errorCode }) => errorCode))];
  }

  function fetch(sender: RawClient, partitionCount: number, maxWaitMs = 0) {
    const partitions = times(partitionCount, (partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1000 }));
    return sender.send(Fetch, 4, { maxWaitMs, minBytes: 1, topics: [{ topic: 't', partitions }] });
  }

  beforeAll(async () => {
    port = await freePort();
    await start();
    const configs = [{ name: 'trunkline.flush', value: 'os' }];
    const topics = [{ name: 't', numPartitions: PARTITIONS, replicationFactor: 1, assignments: [], configs }];
    await client.send(CreateTopics, 4, { topics, timeoutMs: 60_000 });
  });
  afterAll(async () => {
    broker.child.kill('SIGKILL');
    await broker.exited;
    rmSync(dir, { recursive: true, force: true });
  });

  it('writes and reads more partitions than it has descriptors, during a flood of connections', async () => {
    const idle = times(2 * DESCRIPTORS, socket);
    await logged(/raise ulimit -n/);
    expect(await produce(batchOf(10), PARTITIONS)).toEqual([0]);
    const { partitions } = (await fetch(client, PARTITIONS)).responses[0]!;
    expect(partitions.filter(({ records }) => records!.length > 0)).toHaveLength(PARTITIONS);
    expect(broker.output).not.toMatch(/EMFILE|out of file descriptors/);
    for (const one of idle) one.destroy();
    await until('a free connection', async () => (await RawClient.connect(port)).send(ApiVersions, 0, {}));
  });

  it('closes the connections of requests that name too many partitions', async () => {
    await expect(fetch(await RawClient.connect(port), 200_000)).rejects.toThrow('connection ended');
    const topics = [{ name: 't', partitionIndexes: times(3_000_000, () => 0) }];
    const wide = await RawClient.connect(port);
    await expect(wide.send(OffsetFetch, 5, { groupId: 'g', topics })).rejects.toThrow('connection ended');
    await logged(/3000000 elements.*trunkline\.request\.max\.heap\.bytes/);
    expect(await produce(batchOf(10))).toEqual([0]);
  });

  it('serves others while one request decompresses', async () => {
    const sender = await RawClient.connect(port);
    let isDone = false;
    const producing = produce(batchOf(60 << 20, { compression: 'gzip' }), 20, sender).finally(() => (isDone = true));
    // The batches are appended one by one, and a broker that is blocked meanwhile shows none or all of them.
    const appended = new Set<number>();
    const counted = async () => (await fetch(client, 20)).responses[0]!.partitions.map((one) => one.highWatermark);
    await until('the response', async () => appended.add((await counted()).filter((end) => end > 1).length) && isDone);
    await producing;
    expect(appended.size).toBeGreaterThan(2);
  });

  it('takes a batch while stalled senders fill the memory for requests', async () => {
    const part = Buffer.alloc(90_000_000);
    part.writeInt32BE(100_000_000);
    const stalled = times(4, socket);
    for (const one of stalled) one.write(part);
    await logged(/queued\.max\.request\.bytes is reached/);
    expect(await produce(batchOf(500_000))).toEqual([0]);
    for (const one of stalled) one.destroy();
  });

  it('bounds the state of producers, also after a crash', async () => {
    const producerCount = async () => {
      const topics = [{ name: 't', partitionIndexes: times(PARTITIONS, (index) => index) }];
      const { partitions } = (await client.send(DescribeProducers, 0, { topics })).topics[0]!;
      return partitions.reduce((sum, { activeProducers }) => sum + activeProducers.length, 0);
    };
    const batches = times(700, (id) => batchOf(1, { producerId: BigInt(id), producerEpoch: 0, baseSequence: 0 }));
    expect(new Set((await Promise.all(batches.map((one) => produce(one, PARTITIONS)))).flat())).toEqual(new Set([0]));
    expect(await producerCount()).toBeLessThan(100_000);
    broker.child.kill('SIGKILL');
    await broker.exited;
    await start();
    const restored = await producerCount();
    expect(restored).toBeGreaterThan(40_000);
    expect(restored).toBeLessThan(100_000);
  });

  it('stops cleanly on a SIGTERM that arrives as it prints "ready"', async () => {
    broker.child.kill('SIGTERM');
    expect(await broker.exited).toEqual([0, null]);
    const signalOnReady = `const { write } = process.stdout;
      process.stdout.write = function (text) {
        if (text.startsWith('ready')) process.kill(process.pid, 'SIGTERM');
        return write.call(this, text);
      };`;
    broker = launch(['--import', `data:text/javascript,${encodeURIComponent(signalOnReady)}`]);
    expect(await broker.exited).toEqual([0, null]);
    expect(existsSync(join(dir, '.kafka_cleanshutdown'))).toBe(true);
  });
});
