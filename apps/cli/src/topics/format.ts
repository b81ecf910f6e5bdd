import type { ConfigEntry, TopicDescription, TopicListing } from '@trunkline/kafka-client';
import { type TableView, formatTable } from '../core/table.js';

/** A row of `topics list`. `messages` is the sum of end minus start offsets, or undefined if one of them is unknown. */
export interface ListedTopic {
  readonly topic: string;
  readonly partitions: number;
  readonly messages: number | undefined;
}

/** Sums the messages of each topic's partitions. The offsets are keyed by `topic/partition`. */
export function listedTopics(
  topics: readonly TopicListing[],
  startOffsets: ReadonlyMap<string, number>,
  ends: ReadonlyMap<string, number>,
): readonly ListedTopic[] {
  return topics
    .map(({ name, partitions }) => {
      let messages: number | undefined = 0;
      for (let partition = 0; partition < partitions; partition++) {
        const partitionKey = `${name}/${partition}`;
        const partitionMessages: number = (ends.get(partitionKey) ?? NaN) - (startOffsets.get(partitionKey) ?? NaN);
        messages = messages === undefined || Number.isNaN(partitionMessages) ? undefined : messages + partitionMessages;
      }
      return { topic: name, partitions, messages };
    })
    .toSorted((left, right) => (left.topic < right.topic ? -1 : 1));
}

export function topicsTable(topics: readonly ListedTopic[]): TableView {
  return {
    head: ['topic', 'partitions', 'messages'],
    rows: topics.map(({ topic, partitions, messages }) => [topic, partitions, messages]),
    empty: 'no topics; create one with "trunkline topics create NAME"',
  };
}

/** A partition with its start and end offsets, which are undefined if they could not be fetched. */
export type DescribedPartition = TopicDescription['partitions'][number] & {
  readonly begin: number | undefined;
  readonly end: number | undefined;
};

export interface DescribedTopic {
  readonly topic: string;
  readonly topicId: string | undefined;
  readonly partitions: readonly DescribedPartition[];
  /** The settings that override the broker's defaults. */
  readonly settings: Readonly<Record<string, string | undefined>>;
}

export function overriddenSettings(entries: ReadonlyMap<string, ConfigEntry>): DescribedTopic['settings'] {
  const own = [...entries.values()].filter(({ source }) => source === 'dynamic_topic');
  return Object.fromEntries(own.map(({ name, value }) => [name, value]));
}

export function formatTopic({ topic, topicId, partitions, settings }: DescribedTopic, isColored = false): string {
  const table = formatTable(
    {
      head: ['partition', 'leader', 'replicas', 'in sync', 'start', 'end'],
      rows: partitions.map(({ partition, leader, replicas, isr, begin, end }) => [
        partition,
        leader ?? 'none',
        replicas.join(','),
        isr.length === replicas.length ? 'all' : isr.join(',') || 'none',
        begin,
        end,
      ]),
    },
    isColored,
  );
  const own = Object.entries(settings).map(([name, value]) => `  ${name}=${value ?? '(hidden)'}`);
  const summary = own.length === 0 ? 'settings: broker defaults' : ['settings:', ...own].join('\n');
  return `${topic}${topicId === undefined ? '' : ` (id ${topicId})`}\n${summary}\n\n${table}`;
}
