import {
  type GroupListener,
  GroupMember,
  type GroupOptions,
  type TopicPartition,
  type KafkaClient,
} from '@trunkline/kafka-client';
import { until } from '@trunkline/test-support';
import { ClientFixture, type BorrowedBroker } from './client-fixture.js';

/** A client for a running broker, with its own topics and group members. */
export class GroupFixture extends ClientFixture {
  readonly #members: RecordingMember[] = [];

  constructor(running: BorrowedBroker) {
    super(running, 'groups', { metadataMaxAgeMs: 500 });
  }

  member(options: GroupOptions, listener: Partial<GroupListener> = {}, client = this.client): RecordingMember {
    const probe = new RecordingMember(client, options, listener);
    this.#members.push(probe);
    return probe;
  }

  override async close(): Promise<void> {
    await Promise.all(this.#members.map(({ member }) => member.close(5_000)));
    await super.close();
  }
}

/** A group member that records its rebalance callbacks. */
export class RecordingMember {
  readonly member: GroupMember;
  readonly owned = new Set<string>();
  /** `+ t/0` assigned, `- t/0` revoked, `! t/0` lost. */
  readonly events: string[] = [];
  failure: string | undefined;
  /** The number of onRevoked calls in progress. */
  revoking = 0;

  constructor(client: KafkaClient, options: GroupOptions, listener: Partial<GroupListener>) {
    this.member = new GroupMember(client.cluster, options, {
      onAssigned: (partitions) => {
        for (const name of names(partitions)) {
          this.events.push(`+ ${name}`);
          this.owned.add(name);
        }
        return listener.onAssigned?.(partitions);
      },
      onRevoked: async (partitions, release) => {
        for (const name of names(partitions)) this.events.push(`- ${name}`);
        this.revoking += 1;
        await listener.onRevoked?.(partitions, release);
        this.revoking -= 1;
        for (const name of names(partitions)) this.owned.delete(name);
      },
      onLost: (partitions) => {
        for (const name of names(partitions)) {
          this.events.push(`! ${name}`);
          this.owned.delete(name);
        }
        listener.onLost?.(partitions);
      },
      onFailed: (error) => {
        this.failure = error.code;
      },
    });
  }

  get names(): string[] {
    return [...this.owned].toSorted();
  }
}

/**
 * Waits until every member is stable and the members own each partition of the topics exactly once, and nothing else.
 */
export async function waitUntilAssigned(
  probes: readonly RecordingMember[],
  topics: Readonly<Record<string, number>>,
): Promise<void> {
  const expected = Object.entries(topics).flatMap(([topic, count]) =>
    Array.from({ length: count }, (_, partition) => `${topic}/${partition}`),
  );
  await until(
    'every partition has exactly one owner',
    () => {
      const owned = probes.flatMap(({ names: held }) => held).toSorted();
      const isStable = probes.every(({ member, revoking }) => member.state === 'stable' && revoking === 0);
      if (isStable && owned.join() === expected.toSorted().join()) return true;
      throw new Error(probes.map(({ member, names: held }) => `${member.state} ${held.length}`).join(', '));
    },
    60_000,
  );
}

export function names(partitions: readonly TopicPartition[]): string[] {
  return partitions.map(({ topic, partition }) => `${topic}/${partition}`);
}
