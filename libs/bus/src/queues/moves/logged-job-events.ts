import { FINISHED_STATES, type JobSighting } from '@trunkline/job-store';
import { sleep } from '@trunkline/kernel';
import { decodePayload } from '../../core/contracts/decoding.js';
import { type WatchedJob, jobEvents } from '../job-store/watches/job-events.js';
import { jobNotFound } from '../tracked/job-errors.js';
import type { JobStatus } from '../tracked/job-types.js';
import type { StoreSelector } from '../store-selector.js';
import type { JobEvent } from '../tracked/watch-types.js';
import { LoggedOutput, type LoggedOutputDependencies } from '../log-store/jobs/logged-output.js';

/** How often the state and progress of a log-based job are read. Its end is noticed immediately. */
const POLL_MS = 1_000;

interface Dependencies extends LoggedOutputDependencies {
  readonly stores: StoreSelector;
}

type Events<Result = void> = AsyncGenerator<JobEvent, Result, undefined>;

/**
 * Watches a job on either store. A job that runs on the log-based store delivers its output when it has finished. Its
 * cursors have the time at which it was enqueued in place of an offset.
 */
export class EventsOfEitherStore {
  /** By stored queue. It cannot change after the move. */
  readonly #hasLoggedOutput = new Map<string, boolean>();

  constructor(private readonly deps: Dependencies) {}

  async *of(watched: WatchedJob, from: JobSighting | undefined, signal: AbortSignal): Events {
    const { stores } = this.deps;
    await stores.storeOf(watched.queue);
    let finished = stores.canMigrate(watched.queue.name) ? yield* this.#onLog(watched, signal) : undefined;
    finished ??= await this.#finishedWithLoggedOutput(watched, signal);
    yield* finished === undefined ? jobEvents(watched, from, signal) : this.#replay(watched, finished, from, signal);
  }

  /** Returns the job's final status, or undefined once the queue has moved. */
  async *#onLog({ queue, id }: WatchedJob, signal: AbortSignal): Events<JobStatus | undefined> {
    const { clock, stores } = this.deps;
    for (let seen: JobStatus | undefined; ;) {
      const status = await stores.use(queue, (store) => store.job(queue, id).status());
      if (stores.isStored(queue.name)) return undefined;
      if (status === undefined) throw jobNotFound(queue.name, id, queue.keepFinishedMs, queue.keepFinishedCount);
      if (FINISHED_STATES.includes(status.state)) return status;
      if (status.state !== seen?.state || status.attempt !== seen.attempt) yield stateEvent(status, 0);
      if (JSON.stringify(status.progress) !== JSON.stringify(seen?.progress)) yield* progressEvents(status, 0);
      seen = status;
      const wait = new AbortController();
      const endWait = (): void => wait.abort();
      stores.use(queue, (store) => store.job(queue, id).result(wait.signal)).then(endWait, endWait);
      await sleep(clock, POLL_MS, signal, wait.signal);
      endWait();
      signal.throwIfAborted();
    }
  }

  /** The status of a finished job that has no output in the job store, if it may have some from before the move. */
  async #finishedWithLoggedOutput({ queue, id, use }: WatchedJob, signal: AbortSignal): Promise<JobStatus | undefined> {
    if (queue.output === undefined || this.#hasLoggedOutput.get(queue.name) === false) return undefined;
    const stored = await use((open) => Promise.resolve(open.stored));
    const hasLoggedOutput =
      this.#hasLoggedOutput.get(queue.name) ?? (await new LoggedOutput(this.deps, queue).exists());
    this.#hasLoggedOutput.set(queue.name, hasLoggedOutput);
    if (!hasLoggedOutput) return undefined;
    const status = await this.deps.stores.use(queue, (store) => store.job(queue, id).status());
    if (status === undefined || !FINISHED_STATES.includes(status.state)) return undefined;
    return (await stored.watch(id, undefined, signal))?.outputCount === 0 ? status : undefined;
  }

  async *#replay(watched: WatchedJob, status: JobStatus, from: JobSighting | undefined, signal: AbortSignal): Events {
    const { queue, id, settings } = watched;
    const { enqueuedAtMs } = status.times;
    const received = from?.offset === enqueuedAtMs ? from.outputs : 0;
    let outputs = 0;
    if (queue.output !== undefined) {
      for await (const { attempt, record } of new LoggedOutput(this.deps, queue).items({ id, enqueuedAtMs }, signal)) {
        if (++outputs <= received) continue;
        const value = await decodePayload(queue.output, { ...record, headers: new Map() }, settings);
        yield { type: 'output', value, attempt, cursor: cursorOf(status, outputs) };
      }
    }
    yield* progressEvents(status, outputs);
    yield stateEvent(status, outputs);
  }
}

function cursorOf({ times }: JobStatus, outputs: number): string {
  return `${times.enqueuedAtMs}-${outputs}`;
}

function stateEvent(status: JobStatus, outputs: number): JobEvent {
  const { state, attempt, error } = status;
  return { type: 'state', value: state, attempt, cursor: cursorOf(status, outputs), ...(error && { error }) };
}

function progressEvents(status: JobStatus, outputs: number): JobEvent[] {
  const { progress: value, attempt } = status;
  return value === undefined ? [] : [{ type: 'progress', value, attempt, cursor: cursorOf(status, outputs) }];
}
