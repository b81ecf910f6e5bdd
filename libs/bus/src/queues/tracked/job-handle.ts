import type { JobChange } from '@trunkline/job-store';
import type { Clock } from '@trunkline/kernel';
import { booleanOption } from '../../core/context.js';
import { checkedTimeout } from '../../core/contracts/contract.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { BusLimits } from '../../core/options/limits.js';
import { payloadSnapshot } from '../../core/snapshot.js';
import { typeName, wrongType } from '../../core/options/input-types.js';
import { checkOptionNames } from '../../core/options/option-names.js';
import { checkRequestOptions } from '../../pipeline/send/send-checks.js';
import { jobName } from './job-errors.js';
import type { JobHandle, JobResultOptions, JobRetryOptions, JobStatus, JobStatusOptions } from './job-types.js';
import type { JobOperations } from '../queue-backend.js';
import type { JobEvent, JobWatchOptions } from './watch-types.js';

const RESULT_TIMEOUT_MS = 30_000;

export interface JobHandleDependencies {
  readonly clock: Clock;
  readonly limits: BusLimits;
  readonly queue: string;
  /** Runs an operation once the bus is connected and the queue's store is known. */
  readonly use: <T>(operation: (job: JobOperations) => Promise<T>) => Promise<T>;
  readonly watch: JobHandle['watch'];
  /** The pending waits for results, each as a function that ends it because the bus closes. */
  readonly waits: Set<() => void>;
}

/** See {@link JobHandle}. */
export class TrackedJob implements JobHandle<unknown> {
  readonly #deps: JobHandleDependencies;

  constructor(
    deps: JobHandleDependencies,
    readonly id: string,
  ) {
    this.#deps = deps;
  }

  async status(options: JobStatusOptions = {}): Promise<JobStatus | undefined> {
    booleanOption(`${this.#deps.queue}: payload`, options.payload);
    return await this.#deps.use((job) => job.status(options));
  }

  async result(options: JobResultOptions = {}): Promise<unknown> {
    const { clock, queue, use, waits } = this.#deps;
    const name = jobName(queue, this.id);
    checkRequestOptions(name, options);
    const timeoutMs = checkedTimeout(name, options.timeoutMs ?? RESULT_TIMEOUT_MS);
    const { signal } = options;
    const aborted = (): TrunklineError =>
      new TrunklineError('ABORTED', `${name}: the caller stopped waiting`, { cause: signal?.reason });
    if (signal?.aborted === true) throw aborted();
    const wait = new AbortController();
    const onAbort = (): void => wait.abort(aborted());
    const onClose = (): void =>
      wait.abort(new TrunklineError('CLOSED', `${name} did not finish before the bus closed`));
    const timer = clock.after(timeoutMs, () => {
      wait.abort(
        new TrunklineError('TIMED_OUT', `${name} did not finish within ${timeoutMs} ms; it was not cancelled`),
      );
    });
    signal?.addEventListener('abort', onAbort);
    waits.add(onClose);
    try {
      return await new Promise((resolve, reject) => {
        wait.signal.addEventListener('abort', () => reject(wait.signal.reason));
        use((job) => job.result(wait.signal)).then(resolve, reject);
      });
    } finally {
      timer.cancel();
      signal?.removeEventListener('abort', onAbort);
      waits.delete(onClose);
    }
  }

  watch(options?: JobWatchOptions): AsyncIterableIterator<JobEvent> {
    return this.#deps.watch(options);
  }

  cancel(): Promise<boolean> {
    return this.#change('cancel');
  }

  runNow(): Promise<boolean> {
    return this.#change('runNow');
  }

  async retry(options: JobRetryOptions = {}): Promise<boolean> {
    const subject = `${this.#deps.queue}: retry`;
    // A payload that is passed in place of the options must not run the job with its old one.
    if (typeName(options) !== 'Object') throw wrongType(`${subject}: the options`, 'an object', options);
    checkOptionNames(subject, options, ['payload']);
    const { payload } = options;
    if (payload === undefined) return await this.#change('retry');
    // The codec is that of the job's kind, which only the store knows.
    const restore = payloadSnapshot(this.#deps.queue, payload, this.#deps.limits);
    return await this.#deps.use((job) => job.retryWith(restore));
  }

  remove(): Promise<boolean> {
    return this.#deps.use((job) => job.remove());
  }

  #change(change: JobChange): Promise<boolean> {
    return this.#deps.use((job) => job.change(change));
  }
}
