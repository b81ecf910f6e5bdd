import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { silentLogger } from '@trunkline/kernel';
import { NodeNetwork, compression, crc32c, nodeClock, nodeRandom } from '@trunkline/platform';
import { until as waitUntil } from '@trunkline/test-support';
import { TestCli } from '../in-process.js';

let cluster: EmbeddedCluster;
const cli = new TestCli(() => cluster.bootstrap);
const dir = mkdtempSync(join(tmpdir(), 'trunkline-cli-cluster-'));
const until = (condition: () => Promise<boolean>) => waitUntil(String(condition), condition, 8_000);
const words = (line: string) => line.split(' ');
type Json = ReturnType<typeof JSON.parse>;
const json = async (line: string): Promise<Json> => (await cli.json(...words(line), '--yes'))[0];
const error = async (line: string) => (await cli.run([...words(line), '--yes'])).stderr;
const eventually = (line: string, holds: (result: Json) => boolean) => until(async () => holds(await json(line)));
const replicasOf = async (topic: string) => (await json(`topics describe ${topic}`)).partitions[0].replicas;

beforeAll(async () => {
  const set = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' };
  cluster = await EmbeddedCluster.start({ nodes: 3, memory: true, set: { ...set, 'super.users': 'User:ANONYMOUS' } });
});
afterAll(async () => {
  await cluster.close();
  rmSync(dir, { recursive: true });
});

describe('users, acls and quotas', () => {
  it('a password change covers every mechanism of the user, and so does a deletion', async () => {
    const set = (...more: string[]) =>
      cli.run(['users', 'set', 'ada', '--password-stdin', ...more], { stdin: 'secret\n' });
    expect((await set()).stdout).toBe('saved ada: SCRAM-SHA-512\n');
    await set('--mechanism', 'SCRAM-SHA-256', '--iterations', '5000');
    await eventually('users list', (users) => users.length === 2);
    await until(async () => /256.*512|512.*256/.test((await set()).stdout));
    expect(await json('users list')).toContainEqual({ user: 'ada', mechanism: 'SCRAM-SHA-256', iterations: 5_000 });
    await json('users delete ada');
    await eventually('users list', (users) => users.length === 0);
    expect(await error('users delete nobody')).toContain('nobody has no SCRAM credential');
  });

  it('lists the ACLs that apply to a resource, and removes a denial only with --deny', async () => {
    await json('acls add --principal ada --operation Read --operation DescribeConfigs -t shop. -g shop. --prefixed');
    await json('acls add --principal User:ada --operation read -t shop.secret --deny');
    await eventually('acls list', (acls) => acls.length === 5);
    await eventually('acls list -t shop.secret', (acls) => acls.length === 3);
    expect((await cli.run(words('acls remove --principal ada'))).stderr).toMatch(/shop\.[^]*--yes/);
    expect((await json('acls remove --principal ada')).removed).toHaveLength(4);
    await eventually('acls list', (acls) => acls.length === 1 && acls[0].permission === 'deny');
    expect(await error('acls remove --operation read')).toContain('pass --principal');
    expect(await error('acls add --principal ada --operation fly --cluster')).toContain('Expected one of all, read');
  });

  it('sets and removes quotas', async () => {
    await json('quotas alter --user ada --default-client-id --set producer_byte_rate=1000');
    await eventually('quotas list', (quotas) => quotas[0]?.values.producer_byte_rate === 1_000);
    await until(async () => /ada +\(default\) +- +producer_byte_rate +1000/.test(await cli.output('quotas', 'list')));
    await json('quotas alter --user ada --default-client-id --unset producer_byte_rate');
    await json('quotas alter --ip 192.0.2.1 --set connection_creation_rate=5');
    expect(JSON.stringify(await json('quotas list'))).toContain('"ip":"192.0.2.1"');
    await json('quotas alter --ip 192.0.2.1 --unset connection_creation_rate');
    await eventually('quotas list', (quotas) => quotas.length === 0);
    expect(await error('quotas alter --user ada --set producer_byte_rate=1MB')).toContain('must be a positive number');
    expect(await error('quotas alter --user ada --set speed=1')).toContain('INVALID_REQUEST');
  });
});

describe('reassign, cluster and quorum', () => {
  it('moves replicas under a throttle, elects the new preferred leader and evacuates a broker', async () => {
    await json('topics create moved --partitions 1 --replicas 1');
    await eventually('cluster describe', ({ brokers }) => brokers.some(({ leaders }: Json) => leaders === 1));
    const [first] = await replicasOf('moved');
    const [second, third] = [1, 2, 3].filter((id) => id !== first);
    const isThrottled = async () => (await cli.output('topics', 'describe', 'moved')).includes(`0:${second}`);
    await json(`reassign start -t moved -p 0 --replicas ${second},${first} --throttle 1000000`);
    await until(isThrottled);
    await eventually('reassign list', (moves) => moves.length === 0);
    await json('reassign finish');
    await until(async () => !(await isThrottled()));
    expect((await json('cluster elect')).elected).toEqual([{ topic: 'moved', partition: 0 }]);
    expect((await json('cluster elect -t moved')).elected).toEqual([]);
    expect(await error(`cluster unregister ${first}`)).toContain('has 1 replicas');
    expect((await json(`reassign start --evacuate ${first} --dry-run`)).isStarted).toBe(false);
    await json(`reassign start --evacuate ${first}`);
    await until(async () => (await replicasOf('moved')).join() === `${second},${third}`);
  });

  it('starts nothing from a plan with a mistake', async () => {
    const before = await replicasOf('moved');
    const good = { topic: 'moved', partition: 0, replicas: [1, 2, 3] };
    for (const [bad, message] of [
      [{ ...good, partition: 9 }, 'moved/9 does not exist'],
      [good, 'listed twice'],
      [{ ...good, replicas: '1' }, 'partitions[1] must look like'],
      [{ ...good, log_dirs: ['/disk'] }, '"log_dirs" is supported only'],
    ] as const) {
      writeFileSync(join(dir, 'plan.json'), JSON.stringify({ version: 1, partitions: [good, bad] }));
      expect(await error(`reassign start --file ${join(dir, 'plan.json')}`)).toContain(message);
    }
    expect(await error('reassign start -t moved -p 0 --replicas 7')).toContain('not a live broker');
    expect(await replicasOf('moved')).toEqual(before);
  });

  it('cancels a move that cannot finish', async () => {
    await json('topics create slow --partitions 1 --replicas 1');
    await until(async () => (await cli.run(['produce', 'slow', ...Array(4).fill('x'.repeat(900_000))])).code === 0);
    const [first] = await replicasOf('slow');
    await json(`reassign start -t slow -p 0 --replicas ${(first % 3) + 1} --throttle 1`);
    expect(await error('reassign finish')).toContain('moves are in progress (1)');
    expect((await json('reassign cancel')).cancelled).toMatchObject([{ topic: 'slow', removing: [first] }]);
    await until(async () => (await replicasOf('slow')).join() === `${first}`);
  });

  it('lifts the cordon of a cancelled decommission', async () => {
    const ports = { network: new NodeNetwork(), clock: nodeClock, random: nodeRandom, crc32c, compression };
    const client = new KafkaClient({ bootstrap: cluster.bootstrap }, { ...ports, logger: silentLogger });
    const admin = client.admin();
    const isCordoned = async () => (await admin.cluster.describeLogDirs([3])).value(3)[0]!.isCordoned;
    try {
      (await admin.configs.alter([{ type: 'broker', name: '3', set: { 'cordoned.log.dirs': '*' } }])).check();
      await until(async () => (await isCordoned()) === true);
      expect(await error('cluster decommission 3 --cancel --dry-run')).toContain('cannot be used with');
      await json('cluster decommission 3 --cancel');
      await until(async () => (await isCordoned()) === false);
    } finally {
      await client.close();
    }
  });

  it('removes a voter and adds it again', async () => {
    const { nodes } = await json('quorum describe');
    const { nodeId } = nodes.find(({ role }: Json) => role === 'voter');
    const { address } = (await json('cluster describe')).brokers[nodeId - 1];
    const hasRole = (role: string) =>
      eventually(
        'quorum describe',
        (quorum) => quorum.nodes.find((node: Json) => node.nodeId === nodeId)?.role === role,
      );
    await json(`quorum remove ${nodeId}`);
    await hasRole('observer');
    expect(await error(`quorum add ${nodeId} --listener ${address}`)).toContain('must look like');
    await until(async () => (await error(`quorum add ${nodeId} --listener PLAINTEXT://${address}`)) === '');
    await hasRole('voter');
  });

  it('shows and changes feature levels', async () => {
    await json('cluster features --set share.version=0');
    await eventually('cluster features', (all) => all.find((row: Json) => row.feature === 'share.version').level === 0);
  });
});
