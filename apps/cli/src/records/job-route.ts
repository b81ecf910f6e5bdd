import { needsOnePartition } from '@trunkline/bus/engine';
import { type ContractsOption, findContract } from '../contracts/payloads.js';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { announcedQueue } from '../queues/announced.js';
import { holdsSchedules, storedQueues } from '../queues/stored.js';
import { requireTopic } from './require-topic.js';

/** How the bus would send a job to a queue of the job store. */
export interface JobRoute {
  readonly queue: string;
  /** The user has named `<queue>.high`, which the store replaces with a priority. */
  readonly isHigh: boolean;
  /** Undefined if jobs are divided by key. The jobs of one key are ordered only within a partition. */
  readonly partition: number | undefined;
}

/** Undefined unless the topic is a queue of the job store, or the high-priority channel that it would have without it. */
export async function jobRoute(
  session: Session,
  topic: string,
  options: ContractsOption,
): Promise<JobRoute | undefined> {
  const base = topic.replace(/\.high$/, '');
  const stored = await storedQueues(session, (name) => name === topic || name === base);
  const queue = [topic, base].find((name) => stored.has(name));
  if (queue === undefined) return undefined;
  if (holdsSchedules(queue)) throw new CliError(`${topic} takes no jobs; the console can start a run of a schedule`);
  const isHigh = queue !== topic;
  if (isHigh || (await requireTopic(session, queue)) === 1) return { queue, isHigh, partition: 0 };
  const contract = await findContract(queue, options);
  const settings = contract?.kind === 'queue' ? contract : await announcedQueue(session, queue);
  return { queue, isHigh, partition: settings !== undefined && needsOnePartition(settings) ? 0 : undefined };
}
