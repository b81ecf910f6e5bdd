import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { PartitionImage } from '@trunkline/broker-metadata';
import { CreateTopics, errorName } from '@trunkline/kafka-protocol';
import { batchSizeAt } from '@trunkline/kafka-records';
import { type TestCluster, until } from '@trunkline/test-support';
import { type SendRequest, produce } from './requests.js';

/** Partition `t-0` in a test cluster. Node 1 is the controller, and must keep running. */
export class TestPartition {
  /** The values that were acknowledged, in order. */
  readonly acknowledged: string[] = [];

  constructor(readonly cluster: TestCluster) {}

  get state(): PartitionImage {
    return this.cluster.node(1).broker.components.metadata.image.topics.byName('t')!.partitions[0]!;
  }

  at(node: number): SendRequest {
    return (...request) => this.cluster.send(node, ...request);
  }

  async create(brokerIds: readonly number[], minIsr = 2): Promise<void> {
    const assignments = [{ partitionIndex: 0, brokerIds }];
    const configs = [{ name: 'min.insync.replicas', value: `${minIsr}` }];
    const topic = { name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs };
    const { topics } = await this.cluster.send(1, CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
    if (topics[0]!.errorCode !== 0) throw new Error(errorName(topics[0]!.errorCode));
  }

  /** Produces values of 5,000 bytes with acks=all; followers do not keep batches of that size in memory. */
  async produce(count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      const value = `${this.acknowledged.length}`.padEnd(5000);
      await until(
        'it is acknowledged',
        async () => (await produce(this.at(this.state.leader), 't', 0, value)) === 'NONE',
      );
      this.acknowledged.push(value);
    }
  }

  async inSync(...nodes: readonly number[]): Promise<void> {
    await until(`the ISR is ${nodes.join()}`, () => this.state.isr.toSorted((a, b) => a - b).join() === nodes.join());
  }

  /** Flips a bit in the records of a batch, and returns the new content of the segment. */
  async damage(node: number, batch: number): Promise<Uint8Array> {
    const { directories } = this.cluster.node(node).broker.components;
    const { path } = directories.placed({ topic: 't', partition: 0 })?.at ?? directories.all[0]!;
    const file = join(path, 't-0', FIRST_SEGMENT);
    const bytes = await readFile(file);
    bytes[batch * batchSizeAt(bytes, 0) + 100]! ^= 1;
    await writeFile(file, bytes);
    return bytes;
  }

  /** The paths of the partition's directories on a node that end in `suffix`. */
  async directories(node: number, suffix: string): Promise<readonly string[]> {
    const found: string[] = [];
    for (const { path } of this.cluster.node(node).broker.components.directories.all) {
      const names = (await readdir(path)).filter((name) => name.startsWith('t-0') && name.endsWith(suffix));
      found.push(...names.map((name) => join(path, name)));
    }
    return found;
  }

  problems(node: number): readonly string[] {
    const problems = this.cluster.node(node).broker.problems();
    return problems.map(({ severity, message }) => `${severity}: ${message}`);
  }
}

export const FIRST_SEGMENT = '00000000000000000000.log';
