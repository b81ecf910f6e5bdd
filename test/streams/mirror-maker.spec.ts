import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { Bus, json, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import {
  apacheKafkaJars,
  apacheKafkaVersion,
  describeUnless,
  freePorts,
  startApacheKafka,
} from '@trunkline/test-support';
import { afterTest, scratch } from '../e2e/backup/fixture.js';
import { startTrunklineNodes } from '../e2e/cluster/nodes.js';
import { RecoveryApp } from '../e2e/recovery-app.js';
import type { Brokers } from './fixture/brokers.js';
import { buildClasspath, whyEngineMissing } from './fixture/classpath.js';
import { JobFixture } from './fixture/job-fixture.js';
import { ORDERS, Orders } from './fixture/orders.js';
import { type TextRecord, valuesByKey } from './fixture/topics.js';

const GROUP = 'billing';
const PARTITIONS = [0, 1, 2];
const Scans = topic('scans', json<string>(), { partitions: 1 });
/** With its quotes, the largest payload that the bus permits by default. */
const SCAN = 'x'.repeat(1024 * 1024 - 2);

const whyKafkaMissing = apacheKafkaJars(apacheKafkaVersion())
  ? undefined
  : 'Apache Kafka is missing; run: npm run kafka:jars';

describeUnless(whyEngineMissing('connect') ?? whyKafkaMissing, 'MirrorMaker 2', () => {
  it('copies records and group offsets to Apache Kafka, and back into a new cluster', async () => {
    const path = scratch();
    const classpath = await buildClasspath('connect', path('classes'));
    const open = (name: string, brokers: Brokers) => {
      mkdirSync(path(name));
      const fixture = new JobFixture(brokers, path(name), classpath);
      afterTest(() => fixture.close());
      return fixture;
    };
    const original = open('original', await startTrunklineNodes({ port: await freePorts(3) }));
    const standby = open('standby', await startKafka());
    await original.topics.create([ORDERS], { 'retention.ms': '123456789', 'trunkline.flush': 'group-commit' });
    await publishScan(original);
    const app = new RecoveryApp();
    afterTest(() => app.close());
    await app.workBefore(original.brokers.bootstrap);

    await failOver(original, standby);
    await original.brokers.close();

    const replacement = open('replacement', await startTrunklineNodes({ port: await freePorts(3) }));
    await failOver(standby, replacement);
    await replacement.brokers.kill(3);
    await app.checkAfter(replacement.brokers.bootstrap, { hasOldJobs: false });
  });
});

/** Writes and partly consumes orders on `source`, and checks that a consumer can continue on `target`. */
async function failOver(source: JobFixture, target: JobFixture): Promise<void> {
  const orders = await Orders.open(source.client);
  const earlier = (await source.topics.read(ORDERS)).length;
  const mirrorMaker = startMirrorMaker(source, target);
  try {
    await orders.write();
    const consumed = await source.committedOutput(ORDERS, earlier + orders.committed.length);
    const offsets = PARTITIONS.map((partition) => ({ topic: ORDERS, partition, offset: endOf(consumed, partition) }));
    (await source.admin.groups.alterOffsets(GROUP, offsets)).check();
    const copied = await target.committedOutput(ORDERS, consumed.length);
    // Aborted records and markers take offsets only on the source, so these differ from the committed ones.
    const translated = PARTITIONS.map((partition) => endOf(copied, partition));
    await target.until('the offsets are translated', async () => {
      expect(await committedOffsets(target)).toEqual(translated);
      return true;
    });

    await orders.write();
    const all = await source.committedOutput(ORDERS, earlier + orders.committed.length);
    expect(valuesByKey(await target.committedOutput(ORDERS, all.length))).toEqual(valuesByKey(all));
    expect(await committedOffsets(target)).toEqual(translated);
    const configs = await target.admin.configs.describe([{ type: 'topic', name: ORDERS }]);
    expect(configs.values()[0]!.get('retention.ms')?.value).toBe('123456789');
    expect((await target.committedOutput(Scans.name, 1))[0]!.value).toHaveLength(SCAN.length + 2);
    await target.committedOutput('app.events', (await source.topics.read('app.events')).length);
    const { partitions } = (await target.admin.topics.describe([ORDERS])).value(ORDERS);
    expect(partitions[0]!.replicas).toHaveLength(target.brokers.ids.length);
  } catch (reason) {
    process.stderr.write(`${target.logs()}\n`);
    throw reason;
  } finally {
    await mirrorMaker.kill();
  }
}

function startMirrorMaker(source: JobFixture, target: JobFixture) {
  const internalTopics = ['checkpoints.topic', 'heartbeats.topic', 'offset-syncs.topic'];
  const storageTopics = ['config.storage', 'offset.storage', 'status.storage'];
  const settings = [
    readFileSync(new URL('../../apps/broker/deploy/mirror-maker.properties', import.meta.url), 'utf8'),
    `source.bootstrap.servers=${source.brokers.bootstrap}`,
    `target.bootstrap.servers=${target.brokers.bootstrap}`,
    `topics=${ORDERS},${Scans.name},app.events`,
    // Apache Kafka runs as one node.
    ...[...internalTopics, ...storageTopics].map((name) => `${name}.replication.factor=1`),
  ];
  const file = join(target.directory, 'mirror-maker.properties');
  writeFileSync(file, settings.join('\n'));
  return target.start({ mainClass: 'org.apache.kafka.connect.mirror.MirrorMaker', args: [file], heapMb: 512 });
}

async function startKafka(): Promise<Brokers> {
  const port = await freePorts(2);
  const node = await startApacheKafka({ port });
  return {
    bootstrap: `127.0.0.1:${port}`,
    ids: [1],
    kill: () => node.kill(),
    log: () => node.log(),
    close: () => node.close(),
  };
}

async function publishScan(fixture: JobFixture): Promise<void> {
  const engine = kafka({ brokers: fixture.brokers.bootstrap.split(',') });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  await bus.start();
  await bus.publish(Scans, SCAN);
  await bus.drain(5_000);
}

function endOf(records: readonly TextRecord[], partition: number): number {
  return records.findLast((record) => record.partition === partition)!.offset + 1;
}

async function committedOffsets({ admin }: JobFixture): Promise<(number | undefined)[]> {
  const offsets = (await admin.groups.listOffsets([{ groupId: GROUP }])).value(GROUP);
  return PARTITIONS.map((partition) => offsets.value({ topic: ORDERS, partition })?.offset);
}
