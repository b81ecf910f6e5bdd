import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { KafkaClient } from '@trunkline/kafka-client';
import { until } from '@trunkline/test-support';
import { BUS_LOOPS } from './bus-loops.js';
import { THIRD_PARTY_CLIENTS, type WorkingClient } from './client-processes.js';
import { type Nodes, startApacheKafkaNodes, startTrunklineNodes } from './nodes.js';
import { newClient } from './recorder.js';

/** `CLUSTER=kafka` runs against Apache Kafka, to validate the test itself. */
const IS_KAFKA = process.env['CLUSTER'] === 'kafka';
const PORT = Number(process.env['PORT'] ?? 24_010);
const TIMEOUT_MS = 60_000;
/** The offsets topic has one partition, so its leader coordinates all groups. */
const OFFSETS = '__consumer_offsets';
const ONE_COORDINATOR = { 'offsets.topic.num.partitions': '1' };
/** Each node leads one partition of every client's topic. */
const ASSIGNMENTS = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]; // prettier-ignore
const thirdParty = THIRD_PARTY_CLIENTS.filter(({ skipReason }) => skipReason === undefined);
const topicOf = (index: number): string => `clients-${index}`;

const start = (): Promise<Nodes> =>
  IS_KAFKA
    ? startApacheKafkaNodes(PORT, ONE_COORDINATOR)
    : startTrunklineNodes({ port: PORT, settings: ONE_COORDINATOR });

describe('clients of a three-node cluster', () => {
  let nodes: Nodes;
  let client: KafkaClient;
  const clients: WorkingClient[] = [];

  beforeAll(async () => {
    nodes = await start();
    client = newClient(nodes.bootstrap, 'watcher');
    await until('the topics are created', () => createTopics(), TIMEOUT_MS);
    clients.push(...thirdParty.map((one, index) => one.start(nodes.bootstrap, topicOf(index), `group-${index}`)));
    for (const loop of BUS_LOOPS) clients.push(await loop(nodes.bootstrap));
    await waitForProgress(0);
    await waitUntilInSync();
  }, 180_000);
  afterAll(async () => {
    await Promise.all(clients.map((one) => one.close()));
    await client?.close();
    await nodes?.close();
  }, 60_000);

  async function createTopics(): Promise<boolean> {
    const configs = { 'min.insync.replicas': '2' };
    const topicSpecs = thirdParty.map((_, index) => ({ name: topicOf(index), assignments: ASSIGNMENTS, configs }));
    const created = await client.admin().topics.create(topicSpecs);
    return topicSpecs.every(({ name }) => {
      const outcome = created.get(name);
      return outcome?.ok === true || outcome?.error?.code === 'TOPIC_ALREADY_EXISTS';
    });
  }

  /** Waits until each client has produced to and consumed from all its partitions since `sinceMs`. */
  async function waitForProgress(sinceMs: number): Promise<void> {
    await until(
      'all clients make progress',
      () => clients.every(({ journal }) => journal.hasProgressed(sinceMs, 5)),
      TIMEOUT_MS,
    ).catch((reason: unknown) => {
      const slow = clients.filter(({ journal }) => !journal.hasProgressed(sinceMs, 5));
      const details = slow.map(({ journal, ended = '' }) => `${journal.progress(sinceMs)} ${ended}`);
      const logs = nodes.ids.map((id) => `--- node ${id}\n${nodes.log(id)}`);
      throw new Error([String(reason), ...details, ...logs].join('\n'));
    });
  }

  /** Waits until every replica of every partition is in sync. */
  async function waitUntilInSync(): Promise<void> {
    await until('every replica is in sync', async () => {
      const admin = client.admin();
      const names = (await admin.topics.list({ includeInternal: true })).map(({ name }) => name);
      const described = await admin.topics.describe(names);
      return names.every((name) =>
        described.value(name).partitions.every(({ isr, replicas }) => isr.length === replicas.length),
      );
    }, TIMEOUT_MS); // prettier-ignore
  }

  const controller = async (): Promise<number> => (await client.admin().cluster.describeQuorum()).leaderId ?? -1;

  async function leader(topic: string, partition: number): Promise<number> {
    return (await client.admin().topics.describe([topic])).value(topic).partitions[partition]!.leader ?? -1;
  }

  /** Prefers a leader that is neither controller nor group coordinator, so that only partition failover is tested. */
  async function onlyLeader(): Promise<number> {
    const others = new Set([await controller(), await leader(OFFSETS, 0)]);
    const leaders = await Promise.all(ASSIGNMENTS.map((_, partition) => leader(topicOf(0), partition)));
    return leaders.find((id) => !others.has(id)) ?? leaders[0]!;
  }

  /** Injects a fault, waits for progress, repairs it and waits for recovery. Logs how long each client stalled. */
  async function survive(description: string, fault: () => Promise<void>, repair: () => Promise<void>): Promise<void> {
    const sinceMs = performance.now();
    await fault();
    await waitForProgress(performance.now());
    await repair();
    await waitUntilInSync();
    const recoveredMs = performance.now();
    await waitForProgress(recoveredMs);
    const summary = clients.map(({ journal }) => {
      const { writeMs, readMs } = journal.stalls(sinceMs);
      return `  ${journal.name}: stalled for ${writeMs} ms writing, ${readMs} ms reading`;
    });
    console.log(
      [`${nodes.name}, ${description}: recovered after ${Math.round(recoveredMs - sinceMs)} ms`, ...summary].join('\n'),
    );
    expect(clients.flatMap(({ ended }) => ended ?? [])).toEqual([]);
  }

  const testKillOf = (description: string, find: () => Promise<number>): void =>
    it(`survive the kill of ${description}`, async () => {
      const victim = await until(`${description} is known`, async () => {
        const id = await find();
        return id > 0 ? { id } : false;
      }); // prettier-ignore
      await survive(
        `node ${victim.id}, ${description}, is killed`,
        () => nodes.kill(victim.id),
        () => nodes.start(victim.id),
      );
    }, 240_000); // prettier-ignore

  testKillOf('a leader', onlyLeader);
  testKillOf('the group coordinator', () => leader(OFFSETS, 0));
  testKillOf('the active controller', controller);

  it('survive a rolling restart of all nodes', async () => {
    const roll = async (): Promise<void> => {
      for (const id of nodes.ids) {
        await nodes.stop(id);
        await nodes.start(id);
        await waitUntilInSync();
      }
    };
    await survive('rolling restart', roll, () => Promise.resolve());
  }, 300_000); // prettier-ignore

  it('have read every acknowledged record at its acknowledged offset', async () => {
    await Promise.all(clients.map((one) => one.stopWriting()));
    const unread = (): string[] => clients.flatMap(({ journal }) => (journal.lost.length > 0 ? [journal.name] : []));
    await until('every record is read', () => unread().length === 0, TIMEOUT_MS).catch(() => undefined);
    const summary = clients.map(({ journal: { name, acknowledged, failed, lost, redelivered, duplicated, errors } }) => {
      const counts = `${acknowledged} acknowledged, ${failed.size} rejected, ${lost.length} lost`;
      const last = errors.length === 0 ? '' : `; errors: ${[...new Set(errors)].slice(-5).join(' | ')}`;
      return `  ${name}: ${counts}, ${duplicated.length} duplicated, ${redelivered} redelivered${last}`;
    });
    console.log([`${nodes.name}, totals`, ...summary].join('\n'));
    expect(clients.map(({ journal }) => [journal.name, journal.lost])).toEqual(
      clients.map(({ journal }) => [journal.name, []]),
    );
    expect(clients.flatMap(({ journal }) => journal.misplaced)).toEqual([]);
    const idempotentClients = clients.filter((_, index) => thirdParty[index]?.idempotent ?? true);
    expect(idempotentClients.flatMap(({ journal }) => journal.duplicated)).toEqual([]);
  }, 180_000); // prettier-ignore
});
