import { LinkClient } from '@trunkline/test-support';
import { committedOffsets } from '../system/raw-requests.js';
import { type BrokerMachine, type TopicShape, indexesOf } from './environment.js';
import { type StoredLog, highWatermarkOf, storedLogs } from './stored-log.js';

/** Polls a group's committed offsets with raw requests, and compares them with the ends of its topic. */
export class GroupProgress {
  #committed: readonly number[] = [];
  #isPolling = false;

  constructor(
    private readonly machines: readonly BrokerMachine[],
    private readonly group: string,
    private readonly topic: TopicShape,
  ) {}

  /** Describes the partitions that were not committed to their end at the last poll, and polls again. */
  lag(): string[] {
    const { machines, group, topic } = this;
    if (!this.#isPolling) void this.#poll();
    return indexesOf(topic).flatMap((partition) => {
      const committed = Math.max(0, this.#committed[partition] ?? 0);
      const end = highWatermarkOf(machines, topic.name, partition);
      return committed === end ? [] : [`${group} has committed ${committed} of ${end} in partition ${partition}`];
    });
  }

  /** Asks every broker, because any of them may be the coordinator. */
  async #poll(): Promise<void> {
    const { group, topic } = this;
    this.#isPolling = true;
    for (const { broker } of this.machines) {
      if (broker === undefined) continue;
      const client = new LinkClient(broker.link(), null);
      const offsets = await committedOffsets(client, group, topic.name, topic.partitions).catch(() => undefined);
      this.#committed = offsets ?? this.#committed;
      client.close();
    }
    this.#isPolling = false;
  }
}

/** The position of every record of a topic, as `partition/offset`. */
export function positionsIn(machines: readonly BrokerMachine[], topic: TopicShape): string[] {
  return indexesOf(topic).flatMap((partition) =>
    storedLogs(machines, topic.name, partition)[0]!.records.map(({ offset }) => `${partition}/${offset}`),
  );
}

/** Checks that a log has one committed record for each input, whose position is the last word of the value. */
export function checkOneOutputEach(inputs: readonly string[], { name, records }: StoredLog): string[] {
  const counts = new Map(inputs.map((input) => [input, 0]));
  for (const { value } of records) {
    const input = value?.split(' ').at(-1) ?? '';
    if (!counts.has(input)) return [`${name} has the output "${value}", which has no input`];
    counts.set(input, counts.get(input)! + 1);
  }
  const wrong = [...counts].find(([, count]) => count !== 1);
  return wrong === undefined ? [] : [`${name} has ${wrong[1]} outputs for input ${wrong[0]}`];
}
