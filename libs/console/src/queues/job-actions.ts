import { failedJobsOf } from '@trunkline/bus/engine';
import { workersGroup } from '@trunkline/kernel';
import { HttpError } from '../core/route.js';
import type { DeadLetterActions } from '../dead-letters/actions.js';
import { LETTERS_SUFFIX } from '../inventory/dead-letter-counter.js';
import type { Inventory } from '../inventory/inventory.js';
import type { PayloadDecoder } from '../payloads/decoder.js';
import type { EditResult, PayloadDraft, RetryResult } from './api-types.js';
import { type JobNames, isFiltered } from './job-names.js';
import { PayloadEditor } from './payload-editor.js';
import type { Cleaning, JobAction, QueueBackend } from './queue-backend.js';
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
    if ((await inventory.currentRanges(group + LETTERS_SUFFIX)).length > 0) await deadLetters.requireMarkable(group);
    return await deadLetters.exclusively(group, (box) => action(failedJobsOf(box)));
  }

  async #editor(backend: QueueBackend, name: string, id: string, signal: AbortSignal): Promise<PayloadEditor> {
    if ((await backend.job(id))?.job.state !== 'failed') throw await rejection(backend, name, id, 'retry');
    for await (const { record } of backend.records([id], signal))
      if (record !== undefined) return new PayloadEditor(this.deps.decoder, record);
    throw new HttpError(409, `The message of the job ${id} is no longer stored.`);
  }
}

export function unknownJob(queueName: string, id: string): HttpError {
  return new HttpError(
    404,
    `${queueName} has no job ${id}. It was never enqueued, or it finished and is no longer kept.`,
  );
}

async function rejection(backend: QueueBackend, name: string, id: string, action: JobAction): Promise<HttpError> {
  const state = (await backend.job(id))?.job.state;
  if (state === undefined) return unknownJob(name, id);
  if (state === 'failed' && (action === 'retry' || action === 'remove'))
    return new HttpError(409, 'Another retry, redrive or discard of this job came first. Check the job and try again.');
  return new HttpError(409, `The job is ${state}. ${RULES[action]}`);
}
