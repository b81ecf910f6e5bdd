import type { JobResultOptions } from '../../queues/job-types.js';

/** Excludes a contract unless its result is a value or nothing, as for a kind that has its queue's result codec. */
export type IfResultIsOptional<Result> = unknown extends Result ? never : void extends Result ? unknown : never;

/** In 0.3.0 a kind without its own codec had no result, so programs use its `result()` as a `Promise<void>`. */
export type IgnorableResult<Result> = {
  /** Waits for the job's result; see `JobHandle.result`. */
  result<Expected = Result>(options?: JobResultOptions): Promise<[Expected] extends [void] ? Expected : Result>;
  result(options?: JobResultOptions): Promise<Result>;
};
