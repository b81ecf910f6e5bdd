import { hasRole } from '@trunkline/kernel';
import type { OutgoingMessage } from '../../core/engine.js';
import { HEADER } from '../../core/messages/headers.js';
import type { SendBatcher } from '../../pipeline/send/send-batcher.js';
import { timeOfTick } from '../../queues/schedules/tick-time.js';
import type { DeadLetter, RedriveResult } from './dead-letter.js';
import type { GroupFailures, IdHolder } from './group-failures.js';
import { type JobSource, idTaken } from './job-source.js';
import { KeySequence } from './key-sequence.js';
import type { Destination } from './letter-destination.js';
import type { IndexedLetter } from './letter-index.js';
import { StoredJobSource } from './stored-job-source.js';

export type Outcome = Omit<RedriveResult, 'offset'>;

export const REDRIVEN: Outcome = { outcome: 'redriven' };
const NO_WORKER = blocked('its schedule was migrated to the job store; start a worker of the schedule first');

/** A dead letter that is about to be redriven. */
export interface Candidate {
  readonly letter: DeadLetter;
  readonly indexed: IndexedLetter;
  readonly destination: Destination;
  readonly message: OutgoingMessage;
}

/** Runs the jobs of dead letters. A job that the store still has is retried there, and any other is enqueued again. */
export class JobRedrive {
  /** The later dead letters of these ids stay open too, so that the jobs of an id keep their order. */
  readonly #blockedIds = new Set<string>();

  constructor(
    private readonly failures: GroupFailures,
    private readonly batcher: SendBatcher,
  ) {}

  /** Rejects only if nothing was sent. */
  async send(candidates: readonly Candidate[]): Promise<PromiseSettledResult<Outcome>[]> {
    const { failures } = this;
    if (candidates.length === 0) return [];
    const sendTick = await this.#tickSender(candidates);
    const jobs = sendTick === undefined ? await this.#jobs() : undefined;
    if (jobs === undefined) {
      const send = sendTick ?? ((message: OutgoingMessage) => this.batcher.send(message));
      return await Promise.allSettled(candidates.map(async ({ message }) => await send(message).then(() => REDRIVEN)));
    }
    if (this.#awaitsSchedule(jobs, candidates))
      return candidates.map(() => ({ status: 'fulfilled', value: NO_WORKER }));
    const holders = await Promise.all(candidates.map(({ indexed }) => failures.settledHolder(jobs, indexed)));
    const sequence = new KeySequence();
    const ids = new Set<string>();
    const runs = candidates.map(async (candidate, at) => {
      const { jobId, key } = candidate.indexed;
      const hasId = candidate.message.headers.has(HEADER.jobId);
      const isTaken = hasId && (ids.has(jobId) || this.#blockedIds.has(jobId));
      ids.add(jobId);
      const result = isTaken
        ? blocked(idTaken(jobId))
        : await sequence.run(key, () => run(jobs, candidate, holders[at]));
      if (result.outcome === 'blocked') this.#blockedIds.add(jobId);
      return result;
    });
    return await Promise.allSettled(runs);
  }

  #jobs(): Promise<JobSource | undefined> {
    const consequence = "a redrive cannot check the state of its jobs; apply the service's plan again";
    return this.failures.jobs().catch((reason: unknown) => this.failures.tolerate(reason, consequence));
  }

  /** Between its migration and the start of its next worker, a schedule has no queue that would run a tick. */
  #awaitsSchedule(jobs: JobSource, candidates: readonly Candidate[]): boolean {
    if (!(jobs instanceof StoredJobSource) || !hasRole(this.failures.queue ?? '', 'schedule')) return false;
    // An application's queue may have such a name too.
    return candidates.every(({ message }) => timeOfTick({ value: message.value, headers: new Map() }) > 0);
  }

  /** For a schedule on the job store. Its dead letters from before its move name a channel that has no workers. */
  async #tickSender(candidates: readonly Candidate[]): Promise<((tick: OutgoingMessage) => Promise<void>) | undefined> {
    const { queue = '', deps } = this.failures;
    for (const { destination, message } of candidates) {
      if (destination.kind !== 'tick') continue;
      const store = await deps.stores.find(message.channel);
      if (store !== undefined) return (tick) => store.sendTick(destination.schedule, tick);
    }
    const moved =
      hasRole(queue, 'schedule') && (await this.#jobs()) ? await deps.stores.findSchedule(queue) : undefined;
    return moved && ((tick) => moved.store.sendTick(moved.name, tick));
  }
}

async function run(
  jobs: JobSource,
  { letter, indexed, message }: Candidate,
  holder: IdHolder | undefined,
): Promise<Outcome> {
  if (holder?.isOwn === true) {
    const { job, isFinished } = holder;
    if (job.state !== 'failed')
      return { outcome: isFinished ? 'resolved' : 'blocked', reason: `its job is ${job.state}` };
    const blocker = await job.redriveBlocker?.();
    if (blocker !== undefined) return blocked(blocker);
    if (await job.retry(message)) return REDRIVEN;
    // The other jobs of this redrive may have pushed it out of the queue's retention.
    if ((await jobs.find(indexed.jobId)) !== undefined) return blocked('its job has just changed');
  }
  if (holder?.isFinished === false) return blocked(idTaken(indexed.jobId));
  const rejection = await addFromLetter(jobs, indexed.jobId, letter, message);
  return rejection === undefined ? REDRIVEN : blocked(rejection);
}

/** See {@link JobSource.add}. Each partition of a job store has its own ids and keys, so the job returns to its own. */
export function addFromLetter(
  jobs: JobSource,
  id: string,
  { origin }: DeadLetter,
  message: OutgoingMessage,
): Promise<string | undefined> {
  return jobs.add(id, jobs instanceof StoredJobSource ? { ...message, partition: origin.partition } : message);
}

export function blocked(reason: string): Outcome {
  return { outcome: 'blocked', reason };
}
