import { FINISHED_STATES, type JobSighting } from '@trunkline/job-store';
import { sleep } from '@trunkline/kernel';
import { decodePayload } from '../../core/contracts/decoding.js';
import { type WatchedJob, jobEvents } from '../job-store/watches/job-events.js';
import { jobNotFound } from '../tracked/job-errors.js';
import type { JobStatus } from '../tracked/job-types.js';
import type { QueueBackend } from '../queue-backend.js';
import type { StoreSelector } from '../store-selector.js';
import type { JobEvent } from '../tracked/watch-types.js';
import { EarlyOutput, type EarlyOutputDependencies } from './early-output.js';

/** How often the state and progress of a job are read before the move. Its end is noticed immediately. */
const POLL_MS = 1_000;

interface Dependencies extends EarlyOutputDependencies {
  readonly stores: StoreSelector;
}

type Events<Result = void> = AsyncGenerator<JobEvent, Result, undefined>;

/**
 * Watches a job across its queue's move. A job that runs before the move delivers its output when it has finished. Its
 * cursors have the time at which it was enqueued in place of an offset.
 */
export class EventsAcrossMoves {
  /** By stored queue. It cannot change after the move. */
  readonly #hasEarlyOutput = new Map<string, boolean>();

  constructor(private readonly deps: Dependencies) {}

  async *of(watched: WatchedJob, from: JobSighting | undefined, signal: AbortSignal): Events {
    const { stores } = this.deps;
    const store = await stores.storeOf(watched.queue);
    const isBeforeMove = store.canMove === true && !stores.isStored(watched.queue.name);
    let finished = isBeforeMove ? yield* this.#beforeMove(store, watched, signal) : undefined;
    finished ??= await this.#finishedWithEarlyOutput(store, watched, signal);
    yield* finished === undefined ? jobEvents(watched, from, signal) : this.#replay(watched, finished, from, signal);
  }

  /** Returns the job's final status, or undefined once the queue has moved. */
  async *#beforeMove(
    store: QueueBackend,
    { queue, id }: WatchedJob,
    signal: AbortSignal,
  ): Events<JobStatus | undefined> {
    const { clock, stores } = this.deps;
    const job = store.job(queue, id);
    for (let seen: JobStatus | undefined; ;) {
      const status = await job.status();
      if (stores.isStored(queue.name)) return undefined;
      if (status === undefined) throw jobNotFound(queue.name, id, queue.keepFinishedMs, queue.keepFinishedCount);
      if (FINISHED_STATES.includes(status.state)) return status;
      if (status.state !== seen?.state || status.attempt !== seen.attempt) yield stateEvent(status, 0);
      if (JSON.stringify(status.progress) !== JSON.stringify(seen?.progress)) yield* progressEvents(status, 0);
      seen = status;
      const wait = new AbortController();
      const endWait = (): void => wait.abort();
      job.result(wait.signal).then(endWait, endWait);
      await sleep(clock, POLL_MS, signal, wait.signal);
      endWait();
      signal.throwIfAborted();
    }
  }

  /** The status of a finished job that has no output in the job store, if it may have some from before the move. */
  async #finishedWithEarlyOutput(
    store: QueueBackend,
    { queue, id, use }: WatchedJob,
    signal: AbortSignal,
  ): Promise<JobStatus | undefined> {
    if (queue.output === undefined || this.#hasEarlyOutput.get(queue.name) === false) return undefined;
    const stored = await use((open) => Promise.resolve(open.stored));
    const hasEarlyOutput = this.#hasEarlyOutput.get(queue.name) ?? (await new EarlyOutput(this.deps, queue).exists());
    this.#hasEarlyOutput.set(queue.name, hasEarlyOutput);
    const status = hasEarlyOutput ? await store.job(queue, id).status() : undefined;
    if (status === undefined || !FINISHED_STATES.includes(status.state)) return undefined;
    return (await stored.watch(id, undefined, signal))?.outputCount === 0 ? status : undefined;
  }

  async *#replay(watched: WatchedJob, status: JobStatus, from: JobSighting | undefined, signal: AbortSignal): Events {
    const { queue, id, settings } = watched;
    const { enqueuedAtMs } = status.times;
    const received = from?.offset === enqueuedAtMs ? from.outputs : 0;
    let outputs = 0;
    if (queue.output !== undefined) {
      for await (const { attempt, record } of new EarlyOutput(this.deps, queue).items({ id, enqueuedAtMs }, signal)) {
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
