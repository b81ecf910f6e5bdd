import { afterEach, expect, it } from '@jest/globals';
import { NodeDisk, compression, crc32c } from '@trunkline/platform';
import { CreateTopics, Produce, errorName } from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import { GatedDisk, type TestCluster, startTestCluster, until } from '@trunkline/test-support';

let cluster: TestCluster | undefined;
/** The disk of the node that falls behind. */
const disk = new GatedDisk(new NodeDisk());
afterEach(async () => {
  disk.release();
  await cluster?.stop();
  cluster = undefined;
});

async function create(name: string): Promise<void> {
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 3] }];
  const topic = { name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
  const { topics } = await cluster!.send(1, CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
  expect(errorName(topics[0]!.errorCode)).toBe('NONE');
}

async function produce(name: string, bytes: number): Promise<string> {
  const records = buildBatch([{ value: new Uint8Array(bytes), timestampMs: 1_000 }], { crc32c, codecs: compression });
  const topicData = [{ name, partitionData: [{ index: 0, records }] }];
  const request = { transactionalId: null, acks: -1, timeoutMs: 10_000, topicData };
  const { responses } = await cluster!.send(1, Produce, 9, request);
  return errorName(responses[0]!.partitionResponses[0]!.errorCode);
}

const isInSync = (name: string) => (): boolean =>
  cluster!
    .node(1)
    .broker.components.metadata.image.topics.byName(name)!
    .partitions[0]!.isr.includes(3 as never);

it('a follower that is far behind on one partition does not delay the producers of another', async () => {
  cluster = await startTestCluster({ nodes: 3, disk: (node) => (node === 3 ? disk : new NodeDisk()) });
  for (const name of ['big', 'small']) await create(name);
  await cluster.stopNode(3);
  for (let batch = 0; batch < 10; batch++) expect(await produce('big', 900_000)).toBe('NONE');
  disk.hold('sync', /big-0.*\.log$/);
  await cluster.restart(3);
  await until('the first response is being synced', () => disk.held > 0);
  disk.step(); // From here on the partition is known to be behind.
  await until('the next response is being synced', () => disk.held > 0);
  await until('3 keeps up with the other', isInSync('small'));
  for (let record = 0; record < 5; record++) expect(await produce('small', 10)).toBe('NONE');
  expect([isInSync('small')(), isInSync('big')(), disk.held]).toEqual([true, false, 1]);
  disk.release();
  await until('it has caught up', isInSync('big'));
  expect(await produce('big', 10)).toBe('NONE');
});
