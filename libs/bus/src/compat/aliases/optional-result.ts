import type { JobResultOptions } from '../../queues/tracked/job-types.js';

/** Excludes a contract unless its result is a value or nothing, as for a kind that has its queue's result codec. */
export type IfResultIsOptional<Result> = unknown extends Result ? never : void extends Result ? unknown : never;

/**
 * Part of the handle of a kind that has its queue's result codec. In 0.3.0 such a kind had no result, so programs use its
 * `result()` as a `Promise<void>`. It is exported for the declaration files of programs.
 */
export type IgnorableResult<Result> = {
  /** Waits for the job's result; see `JobHandle.result`. */
  result<Expected = Result>(options?: JobResultOptions): Promise<[Expected] extends [void] ? Expected : Result>;
  result(options?: JobResultOptions): Promise<Result>;
};
