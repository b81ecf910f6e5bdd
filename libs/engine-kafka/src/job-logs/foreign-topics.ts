import { HEADER, type PartitionRange } from '@trunkline/bus/engine';
import type { KafkaClient } from '@trunkline/kafka-client';
import { fromUtf8, shellCommand, workersGroup } from '@trunkline/kernel';
import { oldestRecord } from '../oldest-record.js';
import type { JobTopics } from './job-topics.js';

const EXPIRE_JOBS =
  'set kafka({ expireJobs: true }) to leave the topic alone, whose retention then also deletes waiting jobs';

/** A queue's topic that has records, and that its workers have never joined. */
interface UnreadTopic {
  readonly queue: string;
  readonly topic: string;
  readonly ranges: readonly PartitionRange[];
}

/**
 * Explains why a topic that a queue's workers have never read may belong to another application, so that they must not
 * delete from it. A topic without a retention is not necessarily a queue, because ledgers have the same configs.
 */
export async function foreignTopicProblem(
  client: KafkaClient,
  topics: JobTopics,
  { queue, topic, ranges }: UnreadTopic,
): Promise<string | undefined> {
  const oldest = await oldestRecord(
    client,
    ranges.map(({ partition, start, end }) => ({ topic, partition, position: start, end })),
  );
  const type = oldest?.headers.findLast(({ key }) => key === HEADER.ceType)?.value;
  if (oldest !== undefined && fromUtf8(type ?? new Uint8Array()) !== queue) {
    const reset = shellCommand`trunkline groups reset ${workersGroup(queue)} --topic ${topic} --to earliest`;
    return (
      `the oldest record in the topic ${topic} lacks the header ${HEADER.ceType}=${queue}, so the topic may belong to ` +
      `another application; run "${reset}" to let the workers own its partitions and delete the finished records, or ${EXPIRE_JOBS}`
    );
  }
  const settings = await topics.retentionRemedy(topic);
  if (settings === '') return undefined;
  return (
    `the topic ${topic} has a retention and records that no worker has read, so it may belong to another application; ` +
    `set ${settings} on it to let the workers delete finished jobs, or ${EXPIRE_JOBS}`
  );
}
