import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, beforeAll, describe } from '@jest/globals';
import { Admin, cooperativeStickyAssignor, rangeAssignor, roundRobinAssignor } from '@trunkline/kafka-client';
import { QUICK_JAVA, apacheKafkaJars, itUnless, until, whyLeftOut } from '@trunkline/test-support';
import { CLIENTS, ConsumerProcess } from '../../wire/clients/client-process.js';
import { kafkaBrokers } from './brokers.js';
import { GroupFixture } from './groups-fixture.js';

const PARTITIONS = 6;
const others = CLIENTS.filter(({ name }) => name !== 'kafkajs');
const TIMEOUT_MS = 40_000;

/** The Java console consumer as a group member. It offers the range and cooperative-sticky assignors. */
class JavaMember {
  readonly #child: ChildProcess;

  constructor(bootstrap: string, topic: string, group: string) {
    const args = ['--bootstrap-server', bootstrap, '--topic', topic, '--group', group];
    const flags = [
      ...QUICK_JAVA,
      '-Xmx256M',
      '-Dorg.slf4j.simpleLogger.defaultLogLevel=error',
      '-cp',
      `${apacheKafkaJars()}/*`,
    ];
    const tool = 'org.apache.kafka.tools.consumer.ConsoleConsumer';
    this.#child = spawn('java', [...flags, tool, ...args], { stdio: 'ignore' });
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null) return;
    const ended = once(this.#child, 'close');
    this.#child.kill('SIGTERM');
    await ended;
  }
}

for (const tested of kafkaBrokers()) {
  describe(`a group with members from other clients on ${tested.name}`, () => {
    let fixture: GroupFixture;
    let admin: Admin;

    beforeAll(async () => {
      fixture = await GroupFixture.start(tested);
      admin = new Admin(fixture.client.cluster);
    });
    afterAll(async () => {
      await admin.close();
      await fixture.close();
    });

    /**
     * Waits until the group has `members` members, each owns a partition, and every partition has exactly one owner.
     */
    async function waitUntilShared(groupId: string, members: number): Promise<void> {
      await until(
        `${members} members share ${groupId}`,
        async () => {
          const described = (await admin.groups.describeClassic([groupId])).get(groupId)?.value;
          if (described?.state !== 'Stable' || described.members.length !== members) return false;
          const owned = described.members.map(({ assignment }) => assignment!.map(({ partition }) => partition));
          const all = owned.flat();
          return (
            owned.every(({ length }) => length > 0) && all.length === PARTITIONS && new Set(all).size === PARTITIONS
          );
        },
        TIMEOUT_MS,
      );
    }

    for (const other of others) {
      itUnless(
        other.skipReason,
        `shares with ${other.name}, which joins later, and regains every partition when it leaves`,
        async () => {
          const [topic, groupId] = [await fixture.topic(PARTITIONS), fixture.name('mixed')];
          const assignors = [rangeAssignor, roundRobinAssignor];
          const ours = fixture.member({
            groupId,
            topics: [topic],
            assignors,
            rebalanceTimeoutMs: 10_000,
            heartbeatMs: 300,
          });
          await waitUntilShared(groupId, 1);
          const theirs = new ConsumerProcess(other, fixture.bootstrap, topic, groupId);
          await waitUntilShared(groupId, 2);
          await theirs.stop();
          await until('our member owns every partition', () => ours.names.length === PARTITIONS, TIMEOUT_MS);
          await ours.member.close();
        },
      );

      itUnless(
        other.skipReason,
        `shares with ${other.name}, which joined first, and hands every partition back on leaving`,
        async () => {
          const [topic, groupId] = [await fixture.topic(PARTITIONS), fixture.name('mixed')];
          const theirs = new ConsumerProcess(other, fixture.bootstrap, topic, groupId);
          await waitUntilShared(groupId, 1);
          const assignors = [rangeAssignor, roundRobinAssignor];
          const ours = fixture.member({ groupId, topics: [topic], assignors, heartbeatMs: 300 });
          await waitUntilShared(groupId, 2);
          await until('our member has half of the partitions', () => ours.names.length === PARTITIONS / 2);
          await ours.member.close();
          await waitUntilShared(groupId, 1);
          await theirs.stop();
        },
      );
    }

    itUnless(
      whyLeftOut('Apache Kafka', '4'),
      "shares with Apache Kafka's Java client using range and cooperative-sticky",
      async () => {
        for (const assignor of [rangeAssignor, cooperativeStickyAssignor]) {
          const [topic, groupId] = [await fixture.topic(PARTITIONS), fixture.name('mixed')];
          const ours = fixture.member({ groupId, topics: [topic], assignors: [assignor], heartbeatMs: 300 });
          await waitUntilShared(groupId, 1);
          const theirs = new JavaMember(fixture.bootstrap, topic, groupId);
          await waitUntilShared(groupId, 2);
          await until('our member has half of the partitions', () => ours.names.length === PARTITIONS / 2);
          await theirs.stop();
          await until('our member owns every partition', () => ours.names.length === PARTITIONS, TIMEOUT_MS);
          await ours.member.close();
        }
      },
    );
  });
}
