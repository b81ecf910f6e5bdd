import { JOB_LIMITS } from '@trunkline/job-store';
import { type Logger, isFirstTime } from '@trunkline/kernel';
import type { Contract } from '../../core/contracts/contract-types.js';
import { inheritsResult, labelOf } from '../../core/contracts/job-kinds.js';
import { checkJson } from '../../core/contracts/json-encoding.js';
import { stringifyWithDigits } from '../../core/contracts/large-integers.js';
import type { MessageHeaders } from '../../core/engine.js';
import { Reject } from '../../core/errors/error.js';
import { errorMessage } from '../../core/errors/thrown-value.js';
import { HEADER, boundedText } from '../../core/messages/headers.js';

const REASON_LENGTH_MAX = 1_000;

/** Decides about the progress and results that cannot be stored. It warns once of each problem. */
export class InvalidValues {
  constructor(private readonly logger: Logger | undefined) {}

  /** A job's progress as JSON. Undefined for a value that is not JSON or is too long, which is not worth failing for. */
  progressText(queue: string, value: unknown): string | undefined {
    let cause = '';
    try {
      const text = stringifyWithDigits(value);
      checkJson(value, 'progress');
      if (text !== undefined && text !== 'null' && text.length <= JOB_LIMITS.progressLengthMax) return text;
    } catch (reason) {
      cause = `: ${errorMessage(reason)}`;
    }
    const expected = `a finite number, a string or an object, of at most ${JOB_LIMITS.progressLengthMax} characters as JSON`;
    this.#warn(`work ${queue}: a progress value is ignored`, `progress must be ${expected}${cause}`);
    return undefined;
  }

  /**
   * Throws `Reject`, unless the job's kind only inherits its codec: its handler may return a value by accident. Such a job
   * completes, and these are the headers of its empty result, with which `result()` rejects.
   */
  dropResult(contract: Contract, reason: unknown): MessageHeaders {
    const problem = `the job's result cannot be stored: ${errorMessage(reason)}`;
    if (!inheritsResult(contract)) throw new Reject(problem, { cause: reason });
    this.#warn(`work ${labelOf(contract)}: a result is dropped`, `${problem}; return nothing, or a value that fits`);
    return new Map([[HEADER.dropped, boundedText(errorMessage(reason), REASON_LENGTH_MAX)]]);
  }

  #warn(subject: string, detail: string): void {
    if (isFirstTime(this, subject)) this.logger?.warn(`${subject}: ${detail}`);
  }
}
