import { unfinishedJobs } from '@trunkline/bus/internal';
import { type TopicDescription, hasJobStore, jobStoreTopics } from '@trunkline/kafka-client';
import { asError, workersGroup } from '@trunkline/kernel';
import type { Session } from '../core/session.js';
import type { Finding, IdleGroup } from './findings.js';

export interface JobStoreCheck {
  readonly queues: ReadonlySet<string>;
  readonly idle: readonly IdleGroup[];
  /** The queues whose jobs cannot be read. */
  readonly findings: readonly Finding[];
}

/** Reads the stats of each queue of the job store, except those that lack a leader, which another check reports. */
export async function checkJobStore(session: Session, topics: readonly TopicDescription[]): Promise<JobStoreCheck> {
  const check = { queues: new Set<string>(), idle: [] as IdleGroup[], findings: [] as Finding[] };
  if (!(await hasJobStore((await session.client()).cluster))) return check;
  const online = topics.filter(({ partitions }) => partitions.every(({ leader }) => leader !== undefined));
  const names = online.map(({ name }) => name).toSorted();
  const candidates = [...(await jobStoreTopics(await session.admin(), names, { orUnknown: true }))];
  if (candidates.length === 0) return check;
  const { jobs } = (await session.engine()).capabilities;
  const outcomes = await Promise.allSettled(candidates.map(async (name) => await (await jobs?.find(name))?.stats()));
  for (const [at, outcome] of outcomes.entries()) {
    const queue = candidates[at]!;
    if (outcome.status === 'rejected') {
      const text = `the jobs of queue ${queue} cannot be read: ${asError(outcome.reason).message}`;
      check.findings.push({ level: 'broken', text, advice: 'the health report of its leader gives the cause' });
    } else if (outcome.value !== undefined) {
      const lag = unfinishedJobs(outcome.value);
      check.queues.add(queue);
      if (lag > 0 && outcome.value.workers === 0) check.idle.push({ group: workersGroup(queue), lag, queue });
    }
  }
  return check;
}
