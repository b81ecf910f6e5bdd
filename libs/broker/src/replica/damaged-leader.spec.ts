import { readFile, writeFile } from 'node:fs/promises';
import { afterEach, describe, expect, it } from '@jest/globals';
import { silentLogger } from '@trunkline/kernel';
import { AlterPartitionReassignments, CreateTopics } from '@trunkline/kafka-protocol';
import { batchSizeAt } from '@trunkline/kafka-records';
import { startTestCluster, type TestCluster, until } from '@trunkline/test-support';
import { type SendRequest, produce, valuesOf } from '../../test/requests.js';

let cluster: TestCluster;
afterEach(() => cluster.stop());

describe('a leader with a flipped bit in an old batch', () => {
  it('gives a new replica the batches before it and nothing after it, and reports the damage', async () => {
    const lines: string[] = [];
    const note = (message: string, fields?: object): void => void lines.push(`${message} ${JSON.stringify(fields)}`);
    cluster = await startTestCluster({ nodes: 2, logger: () => ({ ...silentLogger, warn: note, error: note }) });
    const send: SendRequest = (...request) => cluster.send(2, ...request);
    const assignments = [{ partitionIndex: 0, brokerIds: [2] }];
    const topic = { name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
    await send(CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
    for (let count = 0; count < 8; count++) expect(await produce(send, 't', 0, 'x'.repeat(5000))).toBe('NONE');
    const path = `${cluster.node(2).dataDir}/t-0/00000000000000000000.log`;
    await cluster.stopNode(2);
    const bytes = await readFile(path);
    const position = 3 * batchSizeAt(bytes, 0);
    bytes[position + 7]! ^= 4; // The base offset: 7 instead of 3.
    await writeFile(path, bytes);
    await cluster.restart(2);

    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [2, 1] }] }];
    await cluster.send(1, AlterPartitionReassignments, 0, { timeoutMs: 10_000, topics });
    await until('the follower logs the reason', () => lines.some((line) => line.includes('t-0 cannot be replicated')));

    expect(cluster.node(1).broker.components.replicas.partition('t', 0)?.log.endOffset).toBe(3);
    await expect(valuesOf(send, 't', 0)).rejects.toThrow('CORRUPT_MESSAGE');
    const reports = lines.filter((line) => line.replaceAll('\\\\', '\\').includes(path)); // JSON escapes a Windows path.
    expect(reports).toEqual([expect.stringContaining(`"position":${position}`)]);
    expect([1, 2].map((id) => cluster.node(id).broker.stats().damagedReplicas)).toEqual([0, 1]);
  });
});
