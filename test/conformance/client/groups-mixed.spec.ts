import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import {
  type Assignor,
  cooperativeStickyAssignor,
  rangeAssignor,
  roundRobinAssignor,
  stickyAssignor,
} from '@trunkline/kafka-client';
import { apacheKafkaJars, itUnless, until, whyLeftOut } from '@trunkline/test-support';
import { type TestedBroker, kafkaBrokers, trunkline } from './brokers.js';
import { GroupFixture, type RecordingMember } from './groups-fixture.js';

const JAVA_STRATEGIES: readonly (readonly [string, Assignor])[] = [
  ['RangeAssignor', rangeAssignor],
  ['RoundRobinAssignor', roundRobinAssignor],
  ['StickyAssignor', stickyAssignor],
  ['CooperativeStickyAssignor', cooperativeStickyAssignor],
];
const LIBRDKAFKA = `
import json, signal, sys
from confluent_kafka import Consumer
bootstrap, topic, group, strategy = sys.argv[1:]
consumer = Consumer({'bootstrap.servers': bootstrap, 'group.id': group, 'heartbeat.interval.ms': 300,
                     'partition.assignment.strategy': strategy})
def report(name):
    return lambda _, partitions: print(json.dumps({'name': name, 'partitions':
        [{'topic': p.topic, 'partition': p.partition} for p in partitions]}), flush=True)
consumer.subscribe([topic], on_assign=report('partitions_assigned'), on_revoke=report('partitions_revoked'),
                   on_lost=report('partitions_revoked'))
running = True
def stop(*_):
    global running
    running = False
signal.signal(signal.SIGTERM, stop)
while running:
    consumer.poll(0.1)
consumer.close()
`;

/**
 * A group member from another client library. It runs in its own process and prints its assigned and revoked
 * partitions.
 */
class ForeignMember {
  readonly owned = new Set<string>();
  readonly #child: ChildProcess;
  readonly #done: Promise<unknown>;

  constructor(command: string, args: readonly string[]) {
    const { NODE_OPTIONS: _ours, ...env } = process.env;
    this.#child = spawn(command, args, { stdio: ['ignore', 'pipe', 'ignore'], env });
    this.#done = new Promise((resolve) => this.#child.once('close', resolve));
    createInterface({ input: this.#child.stdout! }).on('line', (line) => this.#sinks(line));
  }

  /** `strategy` is the class of a classic assignor, or `consumer` for the consumer protocol. */
  static java(bootstrap: string, topic: string, group: string, strategy: string): ForeignMember {
    const assignment =
      strategy === 'consumer'
        ? ['--group-protocol', strategy]
        : ['--assignment-strategy', `org.apache.kafka.clients.consumer.${strategy}`];
    return new ForeignMember('java', [
      '-Xmx64m',
      '-XX:TieredStopAtLevel=1',
      '-cp',
      join(apacheKafkaJars() ?? '', '*'),
      'org.apache.kafka.tools.VerifiableConsumer',
      '--bootstrap-server',
      bootstrap,
      '--topic',
      topic,
      '--group-id',
      group,
      ...assignment,
    ]);
  }

  static librdkafka(bootstrap: string, topic: string, group: string, strategy: string): ForeignMember {
    return new ForeignMember('/usr/bin/python3', ['-c', LIBRDKAFKA, bootstrap, topic, group, strategy]);
  }

  async close(): Promise<void> {
    this.#child.kill('SIGTERM');
    const killTimer = setTimeout(() => this.#child.kill('SIGKILL'), 20_000);
    await this.#done;
    clearTimeout(killTimer);
    this.owned.clear();
  }

  #sinks(line: string): void {
    if (!line.startsWith('{')) return;
    const { name, partitions = [] } = JSON.parse(line) as {
      readonly name: string;
      readonly partitions?: readonly { readonly topic: string; readonly partition: number }[];
    };
    for (const { topic, partition } of partitions) {
      if (name === 'partitions_assigned') this.owned.add(`${topic}/${partition}`);
      if (name === 'partitions_revoked') this.owned.delete(`${topic}/${partition}`);
    }
  }
}

type Owner = RecordingMember | ForeignMember;

/** Waits until each member owns a partition and every partition has exactly one owner. */
async function waitUntilSharedBy(owners: readonly Owner[], topic: string, count: number): Promise<void> {
  const expected = Array.from({ length: count }, (_, partition) => `${topic}/${partition}`)
    .toSorted()
    .join();
  await until(
    'every partition has exactly one owner',
    () => {
      const all = owners.flatMap(({ owned }) => [...owned]).toSorted();
      if (all.join() === expected && owners.every(({ owned }) => owned.size > 0)) return true;
      throw new Error(owners.map(({ owned }) => [...owned].join(' ')).join(' | '));
    },
    60_000,
  );
}

for (const tested of kafkaBrokers()) describeMixed(tested);

function describeMixed(tested: TestedBroker): void {
  describe(`groups with members from other clients on ${tested.name}`, () => {
    let fixture: GroupFixture;
    beforeAll(async () => {
      fixture = await GroupFixture.start(tested);
    });
    afterAll(() => fixture?.close());

    /** Our member leads first. Then the other client leads and reads our subscriptions. Then our member leads again. */
    async function rotateLeaders(
      assignor: Assignor,
      join: (topic: string, group: string) => ForeignMember,
    ): Promise<void> {
      const topic = await fixture.topic(6);
      const groupId = fixture.name(`mixed-${assignor.name}`);
      const options = { groupId, topics: [topic], heartbeatMs: 300, assignors: [assignor] };
      const first = fixture.member(options);
      await first.member.ready;
      const foreign = join(topic, groupId);
      try {
        await waitUntilSharedBy([first, foreign], topic, 6);
        const second = fixture.member(options);
        await waitUntilSharedBy([first, foreign, second], topic, 6);
        await first.member.close();
        await waitUntilSharedBy([foreign, second], topic, 6);
        const third = fixture.member(options);
        await waitUntilSharedBy([foreign, second, third], topic, 6);
        await foreign.close();
        await waitUntilSharedBy([second, third], topic, 6);
        expect(second.member.lastError).toBeUndefined();
        await Promise.all([second.member.close(), third.member.close()]);
      } finally {
        await foreign.close();
      }
    }

    for (const [strategy, assignor] of JAVA_STRATEGIES)
      itUnless(
        whyLeftOut('Apache Kafka', '4'),
        `shares partitions with a Java consumer using ${strategy}, whichever member leads`,
        () => rotateLeaders(assignor, (topic, group) => ForeignMember.java(fixture.bootstrap, topic, group, strategy)),
      );

    // The group is upgraded when the Java consumer joins, and downgraded when it leaves.
    if (tested === trunkline)
      itUnless(
        whyLeftOut('Apache Kafka', '4'),
        'shares partitions with a Java consumer using the consumer protocol',
        () =>
          rotateLeaders(cooperativeStickyAssignor, (topic, group) =>
            ForeignMember.java(fixture.bootstrap, topic, group, 'consumer'),
          ),
      );

    for (const assignor of [rangeAssignor, roundRobinAssignor, cooperativeStickyAssignor])
      itUnless(
        whyLeftOut('python3-confluent-kafka'),
        `shares partitions with librdkafka using ${assignor.name}, whichever member leads`,
        () =>
          rotateLeaders(assignor, (topic, group) =>
            ForeignMember.librdkafka(fixture.bootstrap, topic, group, assignor.name),
          ),
      );
  });
}
