import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { Admin, KafkaClient } from '@trunkline/kafka-client';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { until } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import { newClient } from '../../../e2e/cluster/recorder.js';

const WAIT_MS = 60_000;
const RECORDS = 12;
let cluster: EmbeddedCluster;
let client: KafkaClient;
let admin: Admin;
const cli = new TestCli(() => cluster.bootstrap);
const start = (line: string) => cli.start([...line.split(' '), '--yes']);
const run = (line: string) => start(line).result;
const moving = async () => (await admin.cluster.listReassignments()).size;
const doctorSays = (text: RegExp) => until(`${text}`, async () => text.test((await run('doctor')).stdout), WAIT_MS);

async function copiedBytes() {
  const replicas = (await admin.cluster.describeLogDirs([1, 2, 3])).values().flatMap(([dir]) => dir!.replicas);
  return replicas.find(({ topic }) => topic === 'orders')?.sizeBytes ?? 0;
}

beforeAll(async () => {
  const set = { 'metadata.log.max.record.bytes.between.snapshots': '1024' };
  cluster = await EmbeddedCluster.start({ nodes: 4, memory: true, set });
  client = newClient(cluster.bootstrap, 'operator');
  admin = client.admin();
});
afterAll(async () => {
  await client.close();
  await cluster.close();
});

it('doctor names a topic whose two replicas must both acknowledge', async () => {
  await doctorSays(/tolerate the failure of any one node/);
  await cli.output('topics', 'create', 'mirrored', '--replicas', '2');
  await doctorSays(/failure of one node stops writes.*: mirrored\n/);
  await cli.output('topics', 'delete', 'mirrored', '--yes');
});

// The tests are the steps of one node's removal.
describe('a node with the only replica of a topic', () => {
  beforeAll(async () => {
    (await admin.topics.create([{ name: 'orders', assignments: [[4]] }])).check();
    const producer = client.producer();
    for (let at = 0; at < RECORDS; at++) await producer.send({ topic: 'orders', value: new Uint8Array(900_000) });
  });

  it('cannot be unregistered by any client', async () => {
    await expect(admin.cluster.unregisterBroker(4)).rejects.toThrow('the only copy of records of orders');
  });

  it('keeps what an interrupted decommission has copied', async () => {
    const command = start('cluster decommission 4 --throttle 1000');
    const copied = await until('a part is copied', async () => (await copiedBytes()) || undefined, WAIT_MS);
    expect(await command.interrupt()).toMatchObject({ stderr: expect.stringContaining('continue 1 throttled move') });
    expect(await moving()).toBe(1);
    expect(await copiedBytes()).toBeGreaterThanOrEqual(copied);
    await doctorSays(/node 4 is cordoned/);
  });

  it('stays if a second command cancels the decommission, under another controller', async () => {
    const command = start('cluster decommission 4 --throttle 1000');
    await until('it waits', () => command.stderr().includes('moving replicas'), WAIT_MS);
    await cluster.restart(cluster.controller!);
    await cli.output('cluster', 'decommission', '4', '--cancel');
    expect(await command.result).toMatchObject({ code: 1, stderr: expect.stringContaining('node 4 was cancelled') });
    expect({ moves: await moving(), leader: cluster.leaderOf('orders') }).toEqual({ moves: 0, leader: 4 });
    expect(await cli.output('topics', 'describe', 'orders')).not.toContain('throttled');
  });

  it('loses the throttle of an interrupted decommission that is cancelled after its moves have ended', async () => {
    const command = start('cluster decommission 4 --throttle 1000');
    await until('it waits', () => command.stderr().includes('moving replicas'), WAIT_MS);
    await command.interrupt();
    (await admin.cluster.alterReassignments([{ topic: 'orders', partition: 0, replicas: null }])).check();
    await until('the move has ended', async () => (await moving()) === 0, WAIT_MS);
    expect(await cli.output('cluster', 'decommission', '4', '--cancel')).toContain('can get replicas again');
    const isThrottled = async () => (await cli.output('topics', 'describe', 'orders')).includes('throttled');
    await until('the throttle is removed', async () => !(await isThrottled()));
  });

  it('is not reported as kept by the cancellation of a node that is not leaving', async () => {
    expect(await cli.output('cluster', 'decommission', '3', '--cancel')).toContain('nothing was cancelled');
  });

  it('leaves its records to the others, and stays out after every voter has restarted', async () => {
    await cli.output('cluster', 'decommission', '4', '--yes');
    await until('it has exited', () => !cluster.running.includes(4), WAIT_MS);
    expect((await run('cluster decommission 4 --cancel')).stderr).toContain('already decommissioned');
    for (const id of [1, 2, 3]) await cluster.restart(id);
    const restart = async () => {
      const outcome = await cluster.restart(4).then(() => 'started', String);
      return !outcome.includes('is locked') && outcome;
    };
    expect(await until('it has released its directory', restart, WAIT_MS)).toContain('it was decommissioned');
    const end = { topic: 'orders', partition: 0, at: 'latest' } as const;
    expect((await admin.offsets.list([end])).value(end).offset).toBe(RECORDS);
    expect((await admin.cluster.describe({ includeFencedBrokers: true })).brokers).toHaveLength(3);
  });

  it('is replaced by an empty node with its id', async () => {
    await cluster.restart(4, { wiped: true });
    expect((await admin.topics.create([{ name: 'new', assignments: [[4]] }])).failures).toEqual([]);
  });
});
