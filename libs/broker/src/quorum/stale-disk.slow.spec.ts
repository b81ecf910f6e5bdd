import { cp, rename, rm, stat, truncate } from 'node:fs/promises';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { type Logger, silentLogger } from '@trunkline/kernel';
import { CreateTopics, Metadata } from '@trunkline/kafka-protocol';
import { type TestCluster, startTestCluster, until } from '@trunkline/test-support';
import { PausableClock } from '../../test/pausable-clock.js';
import { METADATA_DIR } from '../directories/metadata-directory.js';

const OLDER = /the data directory of node \d is an older copy .*remove .*older-copy/;

let cluster: TestCluster;
let warnings: string[] = [];
/** How often each node requested a vote from a node that was down. */
const voteAttempts = new Map<number, number>();
const logger = (node: number): Logger => ({
  ...silentLogger,
  debug: (text) => {
    if (text.includes('did not respond to vote')) voteAttempts.set(node, (voteAttempts.get(node) ?? 0) + 1);
  },
  warn: (text) => void warnings.push(text),
});

// Only the leader knows how far a voter had come, and it resigns 1.5 fetch timeouts after it loses its majority. These
// tests take its majority away, so that timeout is switched off. Followers notice a crash by the closed connection.
const config = { 'controller.quorum.fetch.timeout.ms': '2000000000' };
let clock: PausableClock;

beforeEach(async () => {
  warnings = [];
  clock = new PausableClock();
  cluster = await startTestCluster({ nodes: 3, voters: 3, logger, config, clock });
});
afterEach(() => cluster.stop());

const active = (): number | undefined =>
  cluster.running.find(({ broker }) => broker.components.metadata.role.isActive)?.id;

async function create(node: number, name: string): Promise<void> {
  const topic = { name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };
  const { topics } = await cluster.send(node, CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
  expect(topics[0]!.errorCode).toBe(0);
}

async function topicsAt(node: number): Promise<readonly (string | null)[]> {
  const { topics } = await cluster.send(node, Metadata, 12, { topics: null });
  return topics.map(({ name }) => name);
}

/** Stops `id` with an older copy in its directory; only it and the leader have the topic `precious`, and `third` is down. */
async function putOlderCopyBack(leader: number, id: number, third: number): Promise<string> {
  const { dataDir } = cluster.node(id);
  await cluster.stopNode(id);
  await cp(dataDir, `${dataDir}-backup`, { recursive: true });
  await cluster.restart(id);
  await cluster.crash(third);
  await create(leader, 'precious');
  await cluster.crash(id);
  await rename(dataDir, `${dataDir}-replaced`);
  await rename(`${dataDir}-backup`, dataDir);
  return dataDir;
}

/** A starting node waits only briefly for the leader's response, so the clock is paused until it has decided. */
async function expectRejected(id: number): Promise<void> {
  clock.pause();
  await expect(cluster.restart(id)).rejects.toThrow(OLDER);
  clock.resume();
}

const letCatchUp = (dataDir: string): Promise<void> => rm(`${dataDir}/${METADATA_DIR}/older-copy`);

describe('a voter with an older copy of its disk', () => {
  it('is rejected, also without a leader, and once admitted does not vote until it has caught up, so nothing is lost', async () => {
    const leader = await until('a controller is active', active);
    const [id, third] = [1, 2, 3].filter((each) => each !== leader) as [number, number];
    const dataDir = await putOlderCopyBack(leader, id, third);
    await expectRejected(id);
    // The only node that has the topic crashes before the copy has fetched from it.
    await cluster.crash(leader);
    await expectRejected(id);
    await letCatchUp(dataDir);
    const starts = [cluster.restart(id), cluster.restart(third)];
    voteAttempts.clear();
    await until('the third node has lost several elections, or leads', () => (voteAttempts.get(third) ?? 0) > 3 || active() !== undefined);
    expect(active()).toBeUndefined();
    starts.push(cluster.restart(leader));
    await Promise.all(starts);
    for (const node of [1, 2, 3]) expect(await topicsAt(node)).toEqual(['precious']);
  }, 60_000); // prettier-ignore

  it('votes again once it has caught up, although the third node is still down', async () => {
    const leader = await until('a controller is active', active);
    const [id, third] = [1, 2, 3].filter((each) => each !== leader) as [number, number];
    const dataDir = await putOlderCopyBack(leader, id, third);
    await expectRejected(id);
    await letCatchUp(dataDir);
    await cluster.restart(id);
    const { quorum } = cluster.node(id).broker.components;
    await until('it has caught up', () => !quorum!.status.needsRepair);
    await cluster.crash(leader);
    await cluster.restart(third);
    expect(await topicsAt(third)).toEqual(['precious']);
  }, 60_000); // prettier-ignore

  it('is not suspected after a crash and a restart', async () => {
    const leader = await until('a controller is active', active);
    await create(leader, 'precious');
    for (const id of [1, 2, 3]) {
      await cluster.crash(id);
      await cluster.restart(id);
    }
    expect(warnings.filter((text) => text.includes('the leader has seen it'))).toEqual([]);
  });

  it('is not suspected when its last batch is torn, which is repaired automatically', async () => {
    const leader = await until('a controller is active', active);
    const [id, third] = [1, 2, 3].filter((each) => each !== leader) as [number, number];
    await cluster.crash(third);
    const log = `${cluster.node(id).dataDir}/${METADATA_DIR}/${'0'.repeat(20)}.log`;
    const { size } = await stat(log);
    await create(leader, 'precious');
    await cluster.crash(id);
    await truncate(log, size + 1);
    const repairs = () => warnings.filter((text) => text.includes('the leader has seen it'));
    clock.pause();
    const started = cluster.restart(id);
    await until('it has checked with the leader', () => repairs().length > 0);
    clock.resume();
    await started;
    expect(repairs()).toHaveLength(1);
    expect(await topicsAt(id)).toEqual(['precious']);
  });
});

describe('a broker that is not a voter', () => {
  it('is also rejected with an older copy of its disk', async () => {
    await cluster.stop();
    cluster = await startTestCluster({ nodes: 2, voters: 1, logger, clock });
    const { dataDir } = cluster.node(2);
    await cluster.stopNode(2);
    await cp(dataDir, `${dataDir}-backup`, { recursive: true });
    await cluster.restart(2);
    await create(1, 'precious');
    await cluster.stopNode(2);
    await rm(dataDir, { recursive: true });
    await cp(`${dataDir}-backup`, dataDir, { recursive: true });
    await expectRejected(2);
    await letCatchUp(dataDir);
    await cluster.restart(2);
    expect(await topicsAt(2)).toEqual(['precious']);
  });
});
