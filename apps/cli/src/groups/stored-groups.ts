import { unfinishedJobs } from '@trunkline/bus/internal';
import { JobClient, JobPartitionClient } from '@trunkline/kafka-client';
import { hasRole, queueOfWorkers, workersGroup } from '@trunkline/kernel';
import { CliError } from '../core/errors.js';
import { type PartitionLag, listOffsets } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { requireOffsets, topicPartitionsOf } from '../records/read.js';
import { type StoredQueues, findStored } from '../queues/stored.js';
import type { DescribedGroup, ListedGroup } from './format.js';

/** The type of a group whose workers get their jobs from the job store. No coordinator knows such a group. */
export const STORE_GROUP_TYPE = 'job-store';

export async function storedGroups(queues: StoredQueues): Promise<readonly ListedGroup[]> {
  const inUse = [...queues].filter(([name]) => !hasRole(name, 'schedule'));
  return await Promise.all(
    inUse.map(async ([name, stored]) => {
      const stats = await stored.stats();
      return {
        group: workersGroup(name),
        type: STORE_GROUP_TYPE,
        state: stateOf(stats.workers),
        lag: unfinishedJobs(stats),
      };
    }),
  );
}

/** Undefined unless the group belongs to the job store. `committed` is the offset of the first unfinished job. */
export async function describeStoredGroup(session: Session, group: string): Promise<DescribedGroup | undefined> {
  const topic = queueOfWorkers(group);
  const stored = topic === undefined ? undefined : await findStored(session, topic);
  if (topic === undefined || stored === undefined) return undefined;
  const [{ cluster }, admin, { workers }] = await Promise.all([session.client(), session.admin(), stored.stats()]);
  const topicPartitions = await topicPartitionsOf(admin, topic);
  const ends = await listOffsets(admin, topicPartitions);
  requireOffsets(topicPartitions, ends);
  const client = new JobClient(cluster, { leaseMs: session.timeoutMs, timeoutMs: session.timeoutMs });
  try {
    const partitions = await Promise.all(
      topicPartitions.map(({ partition }) =>
        partitionLag(new JobPartitionClient(client, topic, partition), ends.get(`${topic}/${partition}`)!),
      ),
    );
    return { group, type: STORE_GROUP_TYPE, state: stateOf(workers), members: [], workers, partitions };
  } finally {
    client.close();
  }
}

async function partitionLag(jobs: JobPartitionClient, end: number): Promise<PartitionLag> {
  const states = ['waiting', 'running', 'retrying'] as const;
  const pages = await Promise.all(states.map((state) => jobs.list({ order: 'oldest', state, limit: 1 })));
  const committed = Math.min(end, ...pages.flatMap((page) => page.jobs.map(({ offset }) => offset)));
  return { topic: jobs.topic, partition: jobs.partition, committed, end, lag: unfinishedJobs(await jobs.stats()) };
}

/** Throws CliError for a group of the job store, which has no offsets to change. */
export async function requireOwnOffsets(session: Session, group: string): Promise<void> {
  const queue = queueOfWorkers(group);
  if (queue === undefined || (await findStored(session, queue)) === undefined) return;
  const advice = `"trunkline queues purge" discards jobs, and "trunkline dead redrive" runs failed ones again`;
  throw new CliError(`group ${group} belongs to the job store and has no offsets; ${advice}`);
}

export function stateOf(workers: number): string {
  return workers > 0 ? 'Stable' : 'Empty';
}
