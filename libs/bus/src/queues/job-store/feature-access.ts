import { JOB_LIMITS, type NameQuery } from '@trunkline/job-store';
import { TrunklineError } from '../../core/errors/error.js';
import { wrongType } from '../../core/options/input-types.js';
import { survivesHeader } from '../../core/jobs/job-names.js';
import { checkInteger } from '../../core/options/tracking-options.js';
import type { NamePageOptions } from '../feature-types.js';
import type { FeatureContext } from '../queue-backend.js';

const PAGE_SIZE = 100;

/** Runs an operation once the bus is connected. Rejects with `UNSUPPORTED` if the queue is log-based. */
export type UseQueue = <T>(operation: (queue: FeatureContext) => Promise<T>) => Promise<T>;

/** Throws `MISUSE` for an invalid option. */
export function nameQuery(queue: string, { limit = PAGE_SIZE, after }: NamePageOptions): NameQuery {
  checkInteger(`${queue}: limit`, limit, JOB_LIMITS.pageSizeMax);
  if (after === undefined || after === '') return { limit };
  if (typeof after !== 'string') throw wrongType(`${queue}: after`, 'a string', after);
  if (after.length <= JOB_LIMITS.setBytesMax && survivesHeader(after)) return { limit, after };
  throw new TrunklineError('MISUSE', `${queue}: after must be the last name or id of the previous page`);
}
