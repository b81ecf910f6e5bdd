import { afterEach, expect, it } from '@jest/globals';
import { nodeId } from '@trunkline/kernel';
import { NodeDisk, compression, crc32c } from '@trunkline/platform';
import { CreateTopics, Produce, errorName } from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import { type TestCluster, startTestCluster, until } from '@trunkline/test-support';

let cluster: TestCluster | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
});

/** A disk on an almost full volume. */
class CrowdedDisk extends NodeDisk {
  freeBytes = 4_000_000;

  override async space(): Promise<{ freeBytes: number; totalBytes: number }> {
    return { freeBytes: this.freeBytes, totalBytes: 1e9 };
  }
}

async function produce(): Promise<string> {
  const records = buildBatch([{ value: new Uint8Array(100), timestampMs: 1_000 }], { crc32c, codecs: compression });
  const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }];
  const request = { transactionalId: null, acks: -1, timeoutMs: 10_000, topicData };
  const { responses } = await cluster!.send(1, Produce, 9, request);
  return errorName(responses[0]!.partitionResponses[0]!.errorCode);
}

it('a follower without disk space waits for it, and then catches up by itself', async () => {
  const disk = new CrowdedDisk();
  cluster = await startTestCluster({
    nodes: 3,
    config: { 'replica.lag.time.max.ms': '1000', 'trunkline.disk.reserve.bytes': '10000000' },
    disk: (node) => (node === 3 ? disk : new NodeDisk()),
  });
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 3] }];
  const topic = { name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
  await cluster.send(1, CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
  const replica = (node: number) => cluster!.node(node).broker.components.replicas.partition('t', 0)!;
  expect(await produce()).toBe('NONE'); // Succeeds once the ISR has shrunk.
  expect(replica(1).isr).not.toContain(nodeId(3));
  expect(replica(3).log.endOffset).toBe(0);

  disk.freeBytes = 1e9;
  await until('it is in sync again', () => replica(1).isr.includes(nodeId(3)));
  expect(replica(3).ended).toBeUndefined();
});
