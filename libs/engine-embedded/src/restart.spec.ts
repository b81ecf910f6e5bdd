import { cp, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it } from '@jest/globals';
import type { BusEngine } from '@trunkline/bus/engine';
import { type KafkaEngine, kafka } from '@trunkline/engine-kafka';
import { until } from '@trunkline/test-support';
import { EmbeddedCluster } from './cluster/embedded-cluster.js';
import { EmbeddedBroker } from './embedded-broker.js';

/** No session expires during a test. */
const client = { graceMs: 1_800_000 };

const cleanups: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

function opened<T extends { close(): Promise<void> }>(resource: T): T {
  cleanups.push(() => resource.close());
  return resource;
}

async function joinGroup(engine: BusEngine, group: string): Promise<void> {
  await engine.start();
  await engine.ensure([{ channel: 'jobs' }]);
  const mode = { kind: 'group', group } as const;
  await engine.subscribe({ channels: ['jobs'], mode, order: 'key', concurrency: 1, from: 'earliest' }, async () => {});
}

async function memberIds(engine: Pick<KafkaEngine, 'native'>, group: string) {
  const described = await engine.native().admin().groups.describe([group]);
  return described.values()[0]!.members.map(({ memberId }) => memberId);
}

it('removes stored in-process members on start, and keeps members that connected over TCP', async () => {
  const root = await mkdtemp(join(tmpdir(), 'trunkline-embedded-'));
  cleanups.push(() => rm(root, { recursive: true, force: true }));
  const before = opened(await EmbeddedBroker.start({ dataDir: join(root, 'live'), client }));
  const external = opened(kafka({ ...client, brokers: [before.bootstrap] }));
  await joinGroup(opened(before.engine()), 'internal');
  await joinGroup(external, 'external');
  const externalIds = await memberIds(external, 'external');
  expect(externalIds).toHaveLength(1);
  // A copy of a running broker's directory is what a crash would leave.
  await cp(join(root, 'live'), join(root, 'crashed'), { recursive: true });

  const after = opened(await EmbeddedBroker.start({ dataDir: join(root, 'crashed') }));
  const observer = opened(after.engine());
  await observer.start();
  await until('the in-process member is removed', async () => (await memberIds(observer, 'internal')).length === 0);
  expect(await memberIds(observer, 'external')).toEqual(externalIds);
});

it('keeps in-process members when their coordinator moves to another node', async () => {
  const cluster = opened(await EmbeddedCluster.start({ nodes: 3, memory: true, client }));
  const engine = opened(cluster.engine());
  await joinGroup(engine, 'group');
  const ids = await memberIds(engine, 'group');
  await cluster.waitUntilHealthy();
  const coordinator = (await cluster.coordinatorOf('group'))!;
  await cluster.crash(coordinator);
  await cluster.restart(coordinator);
  await cluster.waitUntilHealthy();
  expect(ids).toHaveLength(1);
  expect(await memberIds(engine, 'group')).toEqual(ids);
});
