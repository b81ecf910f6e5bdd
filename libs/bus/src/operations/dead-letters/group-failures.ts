import { FINISHED_STATES } from '@trunkline/job-store';
import { channelFor, isFirstTime, queueOfWorkers } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import { isTracked } from '../../core/contracts/contract.js';
import { engineOf } from '../../core/engine-roles.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { StoreSelector } from '../../queues/store-selector.js';
import { type JobSource, type KnownJob, isPermanent, lettersOf } from './job-source.js';
import type { IndexedLetter, LetterIndex } from './letter-index.js';
import { type LedgerDependencies, LetterLedger, type Resolutions } from './letter-ledger.js';
import { LOCK_MS } from './letter-locks.js';
import { LoggedJobSource } from './logged-job-source.js';
import { pollWhile } from './polling.js';
import { StoredJobSource } from './stored-job-source.js';

export const BUSY = `another redrive, retry or discard is in progress; if its process crashed, wait ${LOCK_MS / 1_000} s`;

export interface FailureDependencies extends LedgerDependencies, Pick<BusContext, 'random' | 'logger' | 'claims'> {
  readonly stores: StoreSelector;
  /** Aborted when the bus closes. */
  readonly signal: AbortSignal;
}

/** The job that now has a dead letter's id. */
export interface IdHolder {
  readonly job: KnownJob;
  /** False if the id was used again. */
  readonly isOwn: boolean;
  readonly isFinished: boolean;
}

/** Both records of one group's failures: its dead letters and, for a queue's workers, the jobs. */
export class GroupFailures {
  readonly ledger: LetterLedger;
  /** Undefined if the group's name is not that of a queue's workers. */
  readonly queue: string | undefined;
  #logged: LoggedJobSource | undefined;

  constructor(
    readonly deps: FailureDependencies,
    readonly group: string,
  ) {
    this.ledger = new LetterLedger(deps, group);
    this.queue = queueOfWorkers(group);
  }

  /** Undefined if nothing keeps the state of its messages. It creates no channel. */
  async jobs(): Promise<JobSource | undefined> {
    const { deps, queue } = this;
    if (queue === undefined) return undefined;
    const contract = deps.channels.contractOf(queue);
    if (contract !== undefined && contract.kind !== 'queue') return undefined;
    const store = await deps.stores.find(queue);
    if (store !== undefined) return new StoredJobSource(store, queue, contract);
    if (this.#logged !== undefined) return this.#logged;
    const isDeclaredTracked = contract !== undefined && isTracked(contract);
    const stateLog = channelFor(queue, 'jobs');
    const hasStateLog = await deps.engine.capabilities.hasChannel(stateLog).catch((reason: unknown) => {
      // No user has rights on the state log of an untracked queue.
      if (isDeclaredTracked || !isPermanent(reason)) throw reason;
      return false;
    });
    if (!hasStateLog) return undefined;
    const logged = (this.#logged ??= new LoggedJobSource(deps, queue));
    await logged.load().catch((reason: unknown) => {
      this.#logged = undefined;
      throw reason;
    });
    return logged;
  }

  /** Reads the dead letters and their markers. Rejects without the right to, instead of reporting none. */
  async readLetters(): Promise<[LetterIndex, Resolutions]> {
    await this.ledger.createChannels();
    for (const { channel } of Object.values(this.ledger.specs)) {
      // A subscription to a channel without the right to read it would keep retrying.
      if ((await engineOf(this.deps.engine, channel).capabilities.isReadDenied?.(channel)) === true)
        throw new TrunklineError(
          'ENGINE_REFUSED',
          `${this.group}: cannot read its dead letters; allow Read on ${channel}`,
        );
    }
    return await Promise.all([this.ledger.letters.read(), this.ledger.resolutions.read()]);
  }

  /** A worker writes the dead letter before it settles the job, so this waits briefly for a job that is running. */
  settledHolder(jobs: JobSource, letter: IndexedLetter): Promise<IdHolder | undefined> {
    return pollWhile(
      this.deps.clock,
      (holder) => holder?.isOwn === true && !holder.isFinished,
      () => holderOf(jobs, letter),
    );
  }

  /** For rights that an existing installation may lack. It logs what to grant, and throws any other error. */
  tolerate(reason: unknown, consequence: string): undefined {
    if (!isPermanent(reason)) throw reason;
    if (isFirstTime(this, consequence))
      this.deps.logger.warn(`${this.group}: ${consequence}`, { error: reason.message });
  }

  busy(subject: string): TrunklineError {
    return new TrunklineError('OVERLOADED', `${this.group}: ${subject} was not changed, because ${BUSY}`);
  }
}

export async function holderOf(jobs: JobSource, letter: IndexedLetter): Promise<IdHolder | undefined> {
  const job = await jobs.find(letter.jobId);
  if (job === undefined) return undefined;
  return { job, isOwn: (await lettersOf(job, [letter])).length > 0, isFinished: FINISHED_STATES.includes(job.state) };
}
