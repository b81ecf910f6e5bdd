import { JOB_LIMITS } from '@trunkline/job-store';
import { type Logger, isFirstTime } from '@trunkline/kernel';
import type { Contract } from '../../core/contracts/contract-types.js';
import { inheritsResult, labelOf } from '../../core/contracts/job-kinds.js';
import { checkJson } from '../../core/contracts/json-encoding.js';
import { stringifyWithDigits } from '../../core/contracts/large-integers.js';
import { Reject, TrunklineError } from '../../core/errors/error.js';
import { errorMessage } from '../../core/errors/thrown-value.js';

/** Decides about the progress and results that cannot be stored or read. It warns once of each problem. */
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

  /** Throws `Reject`, unless the job's kind only inherits its codec: its handler may return a value by accident. */
  dropResult(contract: Contract, reason: unknown): undefined {
    const problem = `the job's result cannot be stored: ${errorMessage(reason)}`;
    if (!inheritsResult(contract)) throw new Reject(problem, { cause: reason });
    this.#warn(`work ${labelOf(contract)}: a result is dropped`, `${problem}; give the kind its own result codec`);
  }

  /** Some codecs, such as `dto()`, validate only when they decode, so an accidental value may have been stored. */
  async readResult(contract: Contract, decode: () => unknown): Promise<unknown> {
    try {
      return await decode();
    } catch (reason) {
      const { code, message } = TrunklineError.from(reason);
      if (!inheritsResult(contract) || (code !== 'DECODE_FAILED' && code !== 'INVALID_PAYLOAD')) throw reason;
      const problem = `the queue's result codec cannot read it: ${message}`;
      this.#warn(`${labelOf(contract)}: a result is ignored`, `${problem}; give the kind its own result codec`);
      return undefined;
    }
  }

  #warn(subject: string, detail: string): void {
    if (isFirstTime(this, subject)) this.logger?.warn(`${subject}: ${detail}`);
  }
}
