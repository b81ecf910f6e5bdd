import { needsOnePartition, type JobFields } from '@trunkline/bus/engine';
import { baseOf } from '@trunkline/kernel';
import type { ContractsOption } from '../contracts/payloads.js';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { queueSettings } from '../queues/announced.js';
import { holdsSchedules, requireStored, storedQueues } from '../queues/stored.js';
import { requireTopic } from './require-topic.js';

/** The options of `produce` that apply to jobs. */
export interface JobOptions extends Pick<JobFields, 'kind' | 'priority' | 'tenant' | 'set'>, ContractsOption {
  /** Milliseconds. */
  readonly delay?: number;
}

/** The first given option that only the job store has. */
export function storeOption(options: JobOptions): string | undefined {
  const name = (['kind', 'priority', 'tenant', 'set'] as const).find((each) => options[each] !== undefined);
  return name && `--${name}`;
}

/** How the bus would send a job to a queue of the job store. */
export interface JobRoute {
  readonly queue: string;
  /** The user has named `<queue>.high`, which the store replaces with a priority. */
  readonly isHigh: boolean;
  /** Undefined if jobs are divided by key. The jobs of one key are ordered only within a partition. */
  readonly partition: number | undefined;
}

/** Undefined unless the topic is a queue of the job store, or the high-priority channel that it would have without it. */
export async function jobRoute(session: Session, topic: string, options: JobOptions): Promise<JobRoute | undefined> {
  const base = baseOf(topic, 'high');
  const stored = await storedQueues(session, (name) => name === topic || name === base);
  const queue = [topic, base].find((name) => stored.has(name));
  const option = storeOption(options);
  if (queue === undefined && option !== undefined) await requireStored(session, topic, option);
  if (queue === undefined) return undefined;
  if (holdsSchedules(queue)) throw new CliError(`${topic} takes no jobs; the console can start a run of a schedule`);
  const isHigh = queue !== topic;
  const needsFirst = isHigh || (options.priority ?? options.tenant ?? options.set) !== undefined;
  if (needsFirst || (await requireTopic(session, queue)) === 1) return { queue, isHigh, partition: 0 };
  const settings = await queueSettings(session, queue, options);
  return { queue, isHigh, partition: settings !== undefined && needsOnePartition(settings) ? 0 : undefined };
}
