import { readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import { silentLogger } from '@trunkline/kernel';
import { NodeDisk } from '@trunkline/platform';
import { startTestCluster, type TestCluster, type TestClusterOptions, until } from '@trunkline/test-support';
import { directories, valuesOf } from '../../../test/requests.js';
import { FIRST_SEGMENT, TestPartition } from '../../../test/test-partition.js';

let cluster: TestCluster;
let partition: TestPartition;
let lines: string[];
let scratch: string | undefined;
afterEach(async () => {
  await cluster.stop();
  if (scratch !== undefined) await rm(scratch, { recursive: true, force: true });
});

/** Eight records on `replicas`. The first of them leads, and has none of the records in memory. */
async function start(replicas: number[], options: Partial<TestClusterOptions> = {}): Promise<void> {
  lines = [];
  const logger = (node: number) => {
    const note = (message: string): void => void lines.push(`${node}: ${message}`);
    return { ...silentLogger, warn: note, error: note };
  };
  const config = { 'replica.fetch.wait.max.ms': '50' };
  cluster = await startTestCluster({ nodes: 3, logger, config, ...options });
  partition = new TestPartition(cluster);
  const [leader, ...followers] = replicas as [number, ...number[]];
  const writer = followers.pop()!;
  await partition.create([writer, leader, ...followers]);
  await partition.produce(8);
  await cluster.restart(writer);
  await partition.inSync(...replicas.toSorted((a, b) => a - b));
  expect(partition.state.leader).toBe(leader);
}

async function readDamaged(node: number): Promise<void> {
  await until('a read finds the damage', () =>
    valuesOf(partition.at(node), 't', 0).then(
      () => false,
      (reason: Error) => reason.message === 'CORRUPT_MESSAGE',
    ),
  );
}

/** Waits until the node has every record again, and checks that it kept its damaged segment. */
async function expectRepaired(node: number, damaged: Uint8Array): Promise<void> {
  const kept = await until('the damaged log is a stray', async () => (await partition.directories(node, '-stray'))[0]);
  expect(await readFile(join(kept, FIRST_SEGMENT))).toEqual(damaged);
  expect(cluster.node(node).broker.components.replicas.partition('t', 0)?.log.endOffset).toBe(
    partition.acknowledged.length,
  );
  await until('it is in sync', () => partition.state.isr.some((id) => id === node));
  await until('it serves every record', async () => {
    expect(await valuesOf(partition.at(node), 't', 0)).toEqual(partition.acknowledged);
    expect(partition.problems(node)).toEqual([]);
    return true;
  });
}

describe('a replica in which a read finds damage', () => {
  it.each([
    { role: 'the leader of three', replicas: [2, 1, 3], node: 2 },
    { role: 'a follower', replicas: [2, 1, 3], node: 1 },
    { role: 'the leader of two, both of which min.insync.replicas requires', replicas: [2, 3], node: 2 },
  ])('is repaired from another one: $role', async ({ replicas, node }) => {
    await start(replicas);
    const damaged = await partition.damage(node, 3);
    await readDamaged(node);
    await expectRepaired(node, damaged);
    await partition.produce(1);
    expect(await valuesOf(partition.at(partition.state.leader), 't', 0)).toEqual(partition.acknowledged);
  });

  it('is repaired on a node with several data directories', async () => {
    const dirs = await directories('a', 'b');
    scratch = dirname(dirs[0]!);
    const configOf = (node: number) => (node === 2 ? { 'log.dirs': dirs.join() } : {});
    await start([2, 1, 3], { configOf });
    const damaged = await partition.damage(2, 3);
    await readDamaged(2);
    await expectRepaired(2, damaged);
    const { at } = cluster.node(2).broker.components.directories.placed({ topic: 't', partition: 0 })!;
    await until('the controller knows its directory', () => partition.state.directories.includes(at.id));
  });

  it('stays as it is if the only other replica is damaged elsewhere', async () => {
    await start([2, 3]);
    const damaged = [await partition.damage(2, 2), await partition.damage(3, 5)];
    await readDamaged(2);
    await until('both have given up', () =>
      [2, 3].every((node) => lines.some((line) => line.startsWith(`${node}: t-0 cannot be repaired`))),
    );
    for (const [index, node] of [2, 3].entries()) {
      const dirs = await partition.directories(node, '');
      expect(dirs).toEqual([expect.stringMatching(/t-0$/)]);
      expect(await readFile(join(dirs[0]!, FIRST_SEGMENT))).toEqual(damaged[index]);
      expect(partition.problems(node)).toEqual([expect.stringMatching(/^degraded: t-0 has damaged records/)]);
    }
    await partition.inSync(2, 3);
    await partition.produce(1);
  });

  it('is repaired along with a second damaged one if the third is healthy', async () => {
    await start([2, 1, 3]);
    const damaged = [await partition.damage(2, 2), await partition.damage(3, 5)];
    await Promise.allSettled([2, 3].map((node) => valuesOf(partition.at(node), 't', 0)));
    await expectRepaired(2, damaged[0]!);
    await expectRepaired(3, damaged[1]!);
  });

  it.each([
    { step: 'before its log is set aside', stopsAt: /-damaged$/, isDone: false },
    { step: 'after its log is set aside', stopsAt: /-damaged$/, isDone: true },
    { step: 'before the damaged log becomes a stray', stopsAt: /-stray$/, isDone: false },
  ])('is repaired despite a crash $step', async ({ stopsAt, isDone }) => {
    let isArmed = true;
    class CrashingDisk extends NodeDisk {
      override async rename(from: string, to: string): Promise<void> {
        if (!isArmed || !stopsAt.test(to)) return super.rename(from, to);
        if (isDone) await super.rename(from, to);
        isArmed = false;
        crashed = cluster.crash(2);
        throw new Error('the process was killed');
      }
    }
    let crashed: Promise<void> | undefined;
    await start([2, 1, 3], { disk: () => new CrashingDisk() });
    const damaged = await partition.damage(2, 3);
    await readDamaged(2);
    await until('it crashes', () => !isArmed);
    await crashed;
    await partition.produce(1);
    await cluster.restart(2);
    await expectRepaired(2, damaged);
  });
});
