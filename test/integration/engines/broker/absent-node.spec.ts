// Recovery while one of three nodes stays down, and what `trunkline doctor` says about it.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Bus, call, json } from '@trunkline/bus';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';

const WAIT_MS = 30_000;
const FEW_SHARDS = { 'offsets.topic.num.partitions': '2' };
let dataDir: string;
let cluster: EmbeddedCluster;
const cli = new TestCli(() => cluster.bootstrap);
beforeEach(() => void (dataDir = mkdtempSync(join(tmpdir(), 'trunkline-crash-'))));
afterEach(async () => {
  await cluster.close();
  rmSync(dataDir, { recursive: true, force: true });
});

const doctorSays = (text: RegExp) =>
  until(
    `doctor says ${text}`,
    async () => {
      const result = await cli.run(['doctor']);
      return text.test(result.stdout) && result;
    },
    WAIT_MS,
  );

it('a service with a responder starts after a crash of all nodes, and its calls work', async () => {
  cluster = await EmbeddedCluster.start({ nodes: 3, dataDir, set: FEW_SHARDS });
  const Length = call('words.length', { request: json<string>(), reply: json<number>() });
  const measure = async (word: string): Promise<number> => {
    const bus = new Bus({ service: 'words', engine: cluster.kafka(), clock: nodeClock, random: nodeRandom });
    bus.respond(Length, (text) => text.length);
    try {
      await bus.start();
      return await bus.request(Length, word);
    } finally {
      await bus.close();
    }
  };
  await measure('before');
  await cluster.waitUntilHealthy();
  await Promise.all([1, 2, 3].map((id) => cluster.crash(id)));
  await Promise.all([1, 2].map((id) => cluster.restart(id)));
  expect(await measure('after')).toBe(5);
});

/** Leaves the topic without a leader, and returns the stopped node that has its only record. */
async function stopOnlyCompleteReplica(topic: string): Promise<number> {
  cluster = await EmbeddedCluster.start({ nodes: 3, dataDir, set: { ...FEW_SHARDS, 'min.insync.replicas': '1' } });
  await cli.output('topics', 'create', topic, '--partitions', '1', '--replicas', '2');
  await cluster.waitUntilHealthy();
  const leader = cluster.leaderOf(topic)!;
  const follower = cluster.inSync(topic).find((id) => id !== leader)!;
  await cluster.stop(follower);
  await cli.output('produce', topic, 'only on the leader');
  await cluster.stop(leader);
  await cluster.restart(follower);
  await until('it has no leader', () => cluster.leaderOf(topic) === undefined, WAIT_MS);
  return leader;
}

it('doctor fails while dead letters have no leader, and names a remedy that works', async () => {
  await stopOnlyCompleteReplica('billing.dead');
  const { code, stdout } = await doctorSays(/BROKEN {2}partitions without a leader: billing.dead/);
  expect(code).toBe(1);
  expect(stdout).toContain('dead letters were not checked');
  const [, remedy] = /"trunkline (cluster elect[^"]*)"/.exec(stdout)!;
  await cli.output(...remedy!.split(' '), '--yes');
  expect((await doctorSays(/no dead letters/)).stdout).not.toContain('without a leader');
});

it('doctor names the committed records that a follower had to truncate', async () => {
  const leader = await stopOnlyCompleteReplica('orders');
  await cli.output('cluster', 'elect', '--unclean', '--yes');
  await cluster.restart(leader);
  await cluster.waitUntilHealthy();

  const { code, stdout } = await doctorSays(/all replicas in sync/);
  expect(stdout).toContain(`broker ${leader} has truncated committed records of orders/0`);
  expect(code).toBe(0);
  const [, dir] = /then delete (.*-stray)/.exec(stdout)!;
  expect(readFileSync(join(dir!, '00000000000000000000.log'), 'latin1')).toContain('only on the leader');
  rmSync(dir!, { recursive: true });
  expect((await cli.run(['doctor'])).stdout).not.toContain('truncated');
});
