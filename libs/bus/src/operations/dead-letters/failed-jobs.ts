import type { JobScope } from '@trunkline/job-store';
import { TrunklineError } from '../../core/errors/error.js';
import type { FailedJobActions } from '../../queues/tracked/failure-records.js';
import type { GroupFailures } from './group-failures.js';
import { type JobSource, type KnownJob, type ListedJobs, isPermanent, lettersOf } from './job-source.js';
import { KeySequence } from './key-sequence.js';
import type { LetterIndex } from './letter-index.js';
import type { KnownLetter, LetterScope, LockedMessage, RelatedLetters, Resolutions } from './letter-ledger.js';
import { PayloadRemoval } from './payload-removal.js';
import { pollWhile } from './polling.js';
import { restoreJob } from './restore-job.js';

/** A crash can leave the dead letters of one batch open although their jobs have run. */
export const BATCH_SIZE = 100;

interface Action extends LetterScope {
  readonly change: 'retry' | 'remove' | 'clean';
  /** Changes a failed job in its store. If it resolves with true, the job's dead letters are closed. */
  readonly apply: (job: KnownJob) => Promise<boolean>;
}

/** `busy` means that nothing was done, and that the job must be looked up again. */
type Result = boolean | 'busy';

interface Target {
  readonly id: string;
  readonly job: KnownJob;
  /** That of its latest failure. A job that expired or was imported has none. */
  readonly letter?: KnownLetter | undefined;
}

interface FoundLetters {
  readonly found: readonly Target[];
  readonly related: RelatedLetters<KnownLetter>;
  readonly resolutions: Resolutions;
}

const NO_RELATED: RelatedLetters<KnownLetter> = { ofSameMessage: (letter) => [letter] };
const RETRY: Action = { change: 'retry', apply: (job) => job.retry() };

/** See {@link FailedJobActions}. */
export class FailedJobs implements FailedJobActions {
  constructor(private readonly failures: GroupFailures) {}

  async change(id: string, change: 'retry' | 'remove', apply: () => Promise<boolean>): Promise<boolean> {
    const jobs = await this.failures.jobs();
    if (jobs === undefined) return await apply();
    const applyWithLetters = async (): Promise<boolean> =>
      (await this.#run(jobs, [id], { change, apply, includesDiscarded: change === 'retry' })).get(id) === true;
    if (change === 'retry') return await applyWithLetters();
    const job = await jobs.find(id);
    const payloads = new PayloadRemoval(this.failures);
    if (job !== undefined) await payloads.noteJobs(() => Promise.resolve(new Map([[id, job]])));
    const isRemoved = await (job?.state === 'completed' || job?.state === 'cancelled' ? apply() : applyWithLetters());
    if (isRemoved) await payloads.finish();
    return isRemoved;
  }

  async retry(...[id, apply, correctionFor]: Parameters<FailedJobActions['retry']>): Promise<boolean> {
    if (await this.change(id, 'retry', apply)) return true;
    const jobs = await this.failures.jobs();
    return jobs !== undefined && (await restoreJob(this.failures, jobs, id, correctionFor));
  }

  async retryEach(ids: readonly string[]): Promise<boolean[]> {
    const jobs = await this.failures.jobs();
    const results = jobs && (await this.#run(jobs, [...new Set(ids)], RETRY));
    return ids.map((id) => results?.get(id) === true);
  }

  async retryAll(filter: JobScope): Promise<number> {
    const jobs = await this.failures.jobs();
    if (jobs === undefined) return 0;
    const listed = await jobs.list(filter, ['failed']);
    const results = await this.#run(jobs, [...listed.keys()], RETRY, listed);
    return [...results.values()].filter(Boolean).length;
  }

  async clean(...[cleaning, remove]: Parameters<FailedJobActions['clean']>): Promise<number> {
    const { clock } = this.failures.deps;
    const { olderThanMs = 0 } = cleaning;
    // This matches no job. A missing right must show before any dead letter is discarded.
    await remove(Number.MAX_SAFE_INTEGER);
    const jobs = await this.failures.jobs();
    if (jobs === undefined) return await remove(olderThanMs);
    const ids = [...(await jobs.list(cleaning, ['failed'])).keys()];
    const untilMs = olderThanMs > 0 ? ((await jobs.time?.()) ?? clock.nowMs()) - olderThanMs : Infinity;
    const listedMs = clock.monotonicMs();
    const apply: Action['apply'] = ({ finishedAtMs }) => Promise.resolve(finishedAtMs <= untilMs);
    await this.#run(jobs, ids, { change: 'clean', apply });
    // A job that has failed or reached the age since the listing stays, because its dead letter is open.
    const elapsedMs = Math.floor(clock.monotonicMs() - listedMs);
    return await remove(Math.min(olderThanMs + elapsedMs, Number.MAX_SAFE_INTEGER));
  }

  /** A job in `listed` needs no lookup for its first attempt. */
  async #run(
    jobs: JobSource,
    ids: readonly string[],
    action: Action,
    listed?: ListedJobs,
  ): Promise<ReadonlyMap<string, Result>> {
    const results = new Map<string, Result>();
    let lookedUp = listed && findEach(jobs, ids.slice(0, BATCH_SIZE), listed);
    for (let at = 0; at < ids.length; at += BATCH_SIZE) {
      let pending = ids.slice(at, at + BATCH_SIZE);
      const attempt = async (): Promise<void> => {
        const found = await (lookedUp ?? findEach(jobs, pending));
        // The next batch is looked up while this one is changed.
        const next = findEach(jobs, ids.slice(at + BATCH_SIZE, at + 2 * BATCH_SIZE), listed);
        next.catch(() => {});
        for (const id of pending) results.set(id, false);
        const failed = found.filter((each): each is Target => each.job?.state === 'failed');
        if (failed.length > 0) await this.#attempt(failed, action, results, listed);
        pending = pending.filter((id) => results.get(id) === 'busy');
        lookedUp = pending.length === 0 ? next : undefined;
      };
      await pollWhile(this.failures.deps.clock, () => pending.length > 0, attempt);
      if (pending.length > 0) throw this.failures.busy(`job "${pending[0]}"`);
    }
    return results;
  }

  async #attempt(
    failed: readonly Target[],
    action: Action,
    results: Map<string, Result>,
    listed?: ListedJobs,
  ): Promise<void> {
    const { ledger } = this.failures;
    let targets = failed;
    let hasStarted = false;
    try {
      await ledger.createChannels();
      const { found, related, resolutions } = await this.#findLetters(failed, action);
      const skipsDiscarded = action.change === 'retry' && action.includesDiscarded !== true;
      targets = found.filter(({ id, job, letter }) => {
        const outcome = letter && resolutions.outcomeOf(letter);
        // No lock protects a job without an open dead letter. If another process has retried it since the listing, it may
        // be about to fail again, with a new one.
        const isOutdated = listed?.get(id) === job && (letter === undefined || outcome === 'redriven');
        if (isOutdated) results.set(id, 'busy');
        return !isOutdated && !(skipsDiscarded && outcome === 'discarded');
      });
      const open = targets.flatMap(({ letter }) => (letter && resolutions.isOpen(letter, action) ? letter : []));
      const applyLocked = (messages: readonly LockedMessage[]): Promise<void> => {
        hasStarted = true;
        return applyAll(targets, action, results, (letter) => messages[open.indexOf(letter)]);
      };
      await ledger.locking(related, open, applyLocked, action);
    } catch (reason) {
      if (hasStarted) throw reason;
      this.#continueWithoutLetters(action, reason);
      await applyAll(targets, action, results, () => undefined);
    }
  }

  /**
   * Reads as little as possible. The lock reveals a dead letter that was closed meanwhile. Its job is then `busy`, and the
   * next attempt reads.
   *
   * Only a retry relies on a job's stored letter. A server's crash can leave a duplicate that no worker knows of, and a
   * redrive skips that only if the later letter was redriven.
   */
  async #findLetters(failed: readonly Target[], { change }: Action): Promise<FoundLetters> {
    const { letters, resolutions: markers } = this.failures.ledger;
    const stored = failed.map(({ id, job }) => ({ id, job, letter: job.onlyLetter }));
    if (change === 'retry' && stored.every(({ letter }) => letter !== undefined && markers.cached.isOpen(letter, {})))
      return { found: stored, related: NO_RELATED, resolutions: markers.cached };
    let [index, resolutions] = await Promise.all([letters.readCached(), markers.readCached()]);
    let found = await withLetters(index, failed);
    if (!found.every((target) => hasCurrentLetter(target, resolutions))) {
      [index, resolutions] = await Promise.all([letters.read(), markers.read()]);
      found = await withLetters(index, failed);
    }
    return { found, related: index, resolutions };
  }

  /** An installation's ACLs may grant no right on the dead letters. `retry` and `clean` work without it. */
  #continueWithoutLetters({ change }: Action, cause: unknown): void {
    const { group, ledger } = this.failures;
    const { letters, markers } = ledger.specs;
    const advice = `allow Read on ${letters.channel}, and Read and Write on ${markers.channel}`;
    if (change === 'remove' && isPermanent(cause)) {
      const detail = `the job was not removed, because its dead letter cannot be discarded: ${cause.message}`;
      throw new TrunklineError(cause.code, `${group}: ${detail}; ${advice}`, { cause });
    }
    this.failures.tolerate(
      cause,
      `${change} cannot close dead letters, so a redrive may run their jobs again; ${advice}`,
    );
  }
}

function findEach(
  jobs: JobSource,
  ids: readonly string[],
  listed?: ListedJobs,
): Promise<{ id: string; job: KnownJob | undefined }[]> {
  return Promise.all(ids.map(async (id) => ({ id, job: listed?.get(id) ?? (await jobs.find(id)) })));
}

function withLetters(index: LetterIndex, targets: readonly Target[]): Promise<Target[]> {
  return Promise.all(
    targets.map(async ({ id, job }) => ({ id, job, letter: (await lettersOf(job, index.withJobId(id))).at(-1) })),
  );
}

/** Whether the known dead letter is open and was written in the job's latest attempt, so that no newer one is missing. */
function hasCurrentLetter({ job, letter }: Target, resolutions: Resolutions): boolean {
  return letter !== undefined && letter.timestampMs >= (job.startedAtMs ?? Infinity) && resolutions.isOpen(letter, {});
}

/** Every change ends before this does, so that each one that succeeds gets its marker. */
async function applyAll(
  targets: readonly Target[],
  { change, apply }: Action,
  results: Map<string, Result>,
  lockOf: (letter: KnownLetter) => LockedMessage | undefined,
): Promise<void> {
  const sequence = new KeySequence();
  const inOrder = targets.toSorted((left, right) => (left.letter?.offset ?? 0) - (right.letter?.offset ?? 0));
  const changes = inOrder.map(async ({ id, job, letter }) => {
    const message = letter && lockOf(letter);
    if (message !== undefined && message.status !== 'locked') return void results.set(id, 'busy');
    const isChanged = await sequence.run(letter?.key, () => apply(job));
    if (isChanged) message?.close(change === 'retry' ? 'redriven' : 'discarded');
    results.set(id, isChanged);
  });
  await Promise.allSettled(changes);
  await Promise.all(changes);
}
