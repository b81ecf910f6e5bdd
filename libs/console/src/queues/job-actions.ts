import { failedJobsOf } from '@trunkline/bus/internal';
import { channelFor, workersGroup } from '@trunkline/kernel';
import { HttpError } from '../core/route.js';
import type { DeadLetterActions } from '../dead-letters/actions.js';
import type { Inventory } from '../inventory/inventory.js';
import type { PayloadDecoder } from '../payloads/decoder.js';
import type { EditResult, PayloadDraft, RetryResult } from './api-types.js';
import type { BulkAction, BulkResult, JobTarget } from './bulk-api-types.js';
import { unchangedTargets } from './job-dry-run.js';
import { type JobNames, isFiltered } from './job-names.js';
import { PayloadEditor } from './payload-editor.js';
import type { Cleaning, JobAction, QueueBackend } from './queue-backend.js';
import { unknownJob } from './unknown-job.js';
import type { QueueDirectory } from './queue-directory.js';

const RULES: Readonly<Record<JobAction, string>> = {
  cancel: 'Only an unfinished job can be cancelled.',
  retry: 'Only a failed job can be retried.',
  remove: 'Only a finished job can be removed.',
  runNow: 'Only a delayed job can be run early, or one in a backoff if its store supports that.',
};

interface JobActionDependencies {
  readonly inventory: Inventory;
  readonly queues: QueueDirectory;
  readonly deadLetters: DeadLetterActions;
  readonly decoder: PayloadDecoder;
}

/** Changes the jobs of tracked queues. Retrying or removing a failed job closes its dead letter. */
export class JobActions {
  constructor(private readonly deps: JobActionDependencies) {}

  /** Responds with 404 for an unknown job, and with 409 if its state does not allow the action. */
  async change(name: string, id: string, action: JobAction): Promise<void> {
    const backend = await this.deps.queues.trackedBackend(name);
    const change = (): Promise<boolean> => backend.change(id, action);
    const state = action === 'remove' ? (await backend.job(id))?.job.state : undefined;
    const mayHaveLetter = action === 'retry' || (action === 'remove' && state !== 'completed' && state !== 'cancelled');
    const isDone = await (mayHaveLetter
      ? this.#withLetters(name, (failed) => failed.change(id, action, change))
      : change());
    this.deps.inventory.invalidate();
    if (!isDone) throw await rejection(backend, name, id, action);
  }

  async draft(name: string, id: string, signal: AbortSignal): Promise<PayloadDraft> {
    return (await this.#editor(await this.deps.queues.trackedBackend(name), name, id, signal)).draft();
  }

  async correct(name: string, id: string, payload: string, signal: AbortSignal): Promise<EditResult> {
    const backend = await this.deps.queues.trackedBackend(name);
    const { bytes, notes } = await (await this.#editor(backend, name, id, signal)).encode(payload);
    const isDone = await this.#withLetters(name, (failed) =>
      failed.change(id, 'retry', () => backend.retryWith(id, bytes)),
    );
    if (!isDone) throw await rejection(backend, name, id, 'retry');
    return { notes };
  }

  async retryEach(name: string, selected: readonly string[]): Promise<RetryResult> {
    await this.deps.queues.trackedBackend(name);
    const ids = [...new Set(selected)];
    const outcomes = await this.#withLetters(name, (failed) => failed.retryEach(ids));
    const skipped = ids.filter((_, at) => outcomes[at] !== true);
    return { retried: ids.length - skipped.length, skipped };
  }

  /** Applies an action to the jobs of a dry run, in the given order. */
  async apply(name: string, action: BulkAction, targets: readonly JobTarget[]): Promise<BulkResult> {
    const backend = await this.deps.queues.trackedBackend(name);
    const distinct = [...new Map(targets.map((target) => [target.id, target])).values()];
    const run = async (change: (jobs: readonly JobTarget[]) => Promise<boolean[]>): Promise<BulkResult> => {
      const jobs = await unchangedTargets(backend, action, distinct);
      const outcomes = await change(jobs).finally(() => this.deps.inventory.invalidate());
      const changed = new Set(jobs.filter((_, at) => outcomes[at]));
      return { changed: changed.size, skipped: distinct.filter((job) => !changed.has(job)).map(({ id }) => id) };
    };
    if (action === 'cancel' || action === 'runNow') return await run((jobs) => changeInOrder(backend, jobs, action));
    return await this.#withLetters(name, (failed) =>
      run((jobs) =>
        action === 'retry'
          ? failed.retryEach(jobs.map(({ id }) => id))
          : Promise.all(jobs.map(({ id }) => failed.change(id, action, () => backend.change(id, action)))),
      ),
    );
  }

  async retryAll(name: string, filter: JobNames): Promise<RetryResult> {
    await this.deps.queues.trackedBackend(name);
    if (isFiltered(filter)) await this.deps.queues.stored(name);
    return { retried: await this.#withLetters(name, (failed) => failed.retryAll(filter)) };
  }

  async clean(name: string, cleaning: Cleaning): Promise<{ readonly removed: number }> {
    const { queues } = this.deps;
    if (isFiltered(cleaning) || !(await queues.stats(name)).isTracked) await queues.stored(name);
    const backend = await queues.backend(name);
    const remove = (olderThanMs: number): Promise<number> => backend.clean({ ...cleaning, olderThanMs });
    const removing =
      cleaning.state === 'failed'
        ? this.#withLetters(name, (failed) => failed.clean(cleaning, remove))
        : backend.clean(cleaning);
    return { removed: await removing.finally(() => this.deps.inventory.invalidate()) };
  }

  /** Without the right to close dead letters, the bus would go ahead with a warning that the console's user never sees. */
  async #withLetters<T>(name: string, action: (failed: ReturnType<typeof failedJobsOf>) => Promise<T>): Promise<T> {
    const { deadLetters, inventory } = this.deps;
    const group = workersGroup(name);
    if ((await inventory.currentRanges(channelFor(group, 'dead'))).length > 0) await deadLetters.requireMarkable(group);
    return await deadLetters.exclusively(group, (box) => action(failedJobsOf(box)));
  }

  async #editor(backend: QueueBackend, name: string, id: string, signal: AbortSignal): Promise<PayloadEditor> {
    if ((await backend.job(id))?.job.state !== 'failed') throw await rejection(backend, name, id, 'retry');
    for await (const { record } of backend.records([id], signal))
      if (record !== undefined) return new PayloadEditor(this.deps.decoder, record);
    throw new HttpError(409, `The message of the job ${id} is no longer stored.`);
  }
}

/** Consecutive jobs in one state change concurrently, except delayed ones that run early: they may share a key. */
async function changeInOrder(backend: QueueBackend, jobs: readonly JobTarget[], action: JobAction): Promise<boolean[]> {
  const outcomes: boolean[] = [];
  let step: Promise<boolean>[] = [];
  for (const [at, { id, state }] of jobs.entries()) {
    step.push(backend.change(id, action));
    if (jobs[at + 1]?.state === state && !(action === 'runNow' && state === 'delayed')) continue;
    outcomes.push(...(await Promise.all(step)));
    step = [];
  }
  return outcomes;
}

async function rejection(backend: QueueBackend, name: string, id: string, action: JobAction): Promise<HttpError> {
  const state = (await backend.job(id))?.job.state;
  if (state === undefined) return unknownJob(name, id);
  if (state === 'failed' && (action === 'retry' || action === 'remove'))
    return new HttpError(409, 'Another retry, redrive or discard of this job came first. Check the job and try again.');
  return new HttpError(409, `The job is ${state}. ${RULES[action]}`);
}
