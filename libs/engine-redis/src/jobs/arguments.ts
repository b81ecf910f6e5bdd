import {
  type FailureDetails,
  JOB_LIMITS,
  JOB_STATES,
  type JobDemand,
  type JobError,
  type JobScope,
  type JobSettlement,
  type JobSighting,
  type NameQuery,
} from '@trunkline/job-store';
import type { Packable } from '../message-pack.js';

/** The nearest number that a script can take. */
export function integerOf(value: number): number {
  return value > 0 ? Math.min(Math.ceil(value), Number.MAX_SAFE_INTEGER) : 0;
}

/** The arguments of claim.lua from the count on. */
export function demandArguments(demand: JobDemand): Packable[] {
  const { count, bytes, perKeyMax, ignoresKeys, takesInternal, kinds = [''] } = demand;
  return [
    integerOf(count),
    integerOf(bytes),
    Math.max(1, integerOf(perKeyMax)),
    ignoresKeys === true ? 1 : 0,
    takesInternal === true ? 1 : 0,
    ...kinds,
  ];
}

/** The arguments of settle.lua. */
export function settlementArguments(settlements: readonly JobSettlement[]): Packable[] {
  const args: Packable[] = [];
  for (const settlement of settlements) {
    args.push(integerOf(settlement.token));
    switch (settlement.kind) {
      case 'complete':
        if (settlement.result === undefined) args.push(1);
        else args.push(2, settlement.result);
        break;
      case 'fail':
        args.push(3, ...errorArguments(settlement.error, settlement));
        args.push(integerOf((settlement.letter?.offset ?? -1) + 1), integerOf(settlement.letter?.timestampMs ?? 0));
        break;
      case 'release':
        args.push(4, settlement.hasStarted ? 1 : 0, integerOf(settlement.delayMs ?? 0));
        break;
      case 'expire':
        args.push(5);
        break;
      case 'repeat':
        args.push(7, integerOf(settlement.dueAtMs));
        break;
      case 'retry': {
        const { delayMs, attempt, failures, error } = settlement;
        args.push(settlement.hasStarted === false ? 8 : 6, integerOf(delayMs), integerOf(attempt));
        args.push(...(failures === undefined ? ['', ''] : [integerOf(failures.count), integerOf(failures.firstMs)]));
        args.push(...(error === undefined ? [0, 0, 0, 0] : errorArguments(error, settlement)));
      }
    }
  }
  return args;
}

/** The arguments of watch.lua after a job's id and seq. */
export function sightingArguments(seen: JobSighting | undefined): Packable[] {
  if (seen === undefined) return [0, 0, 0, '', 0];
  const { offset, outputs, state, starts, progress = 0 } = seen;
  const stateCode = state === undefined ? 0 : JOB_STATES.indexOf(state) + 1;
  return [
    integerOf(offset + 1),
    integerOf(outputs),
    stateCode,
    starts === undefined ? '' : integerOf(starts),
    progress,
  ];
}

/** The arguments of read_tenants.lua and read_sets.lua for a page. */
export function pageArguments({ after = '', limit }: NameQuery): Packable[] {
  return [after, Math.min(integerOf(limit), JOB_LIMITS.pageSizeMax)];
}

/** The arguments of `is_in_scope` in reading.lua. */
export function scopeArguments({ kind, tenant, set }: JobScope): Packable[] {
  return [kind ?? 0, tenant ?? 0, set ?? 0];
}

function errorArguments({ code, text }: JobError, { stack, maxAttempts = 0 }: FailureDetails): Packable[] {
  return [
    code.slice(0, JOB_LIMITS.errorCodeLengthMax),
    text.slice(0, JOB_LIMITS.errorLengthMax),
    stack?.slice(0, JOB_LIMITS.stackLengthMax) ?? 0,
    Math.min(integerOf(maxAttempts), JOB_LIMITS.attemptsMax),
  ];
}
