import type { ArgumentsHost } from '@nestjs/common';
import { CallFailed, Reject, RetryLater, TrunklineError } from '@trunkline/bus';
import type { FilterChain, NestInternals } from './nest-internals.js';
import { resultOf } from './shortcuts.js';

type FiltersCreator = NestInternals['filtersContextCreator'];

/**
 * Nest logs every error that no filter handles, with its stack, and rethrows it. `Reject`, `RetryLater`, `CallFailed` and
 * a caller's cancellation are expected outcomes, so these filter chains rethrow them without logging.
 */
export function outcomeFilters(creator: FiltersCreator): FiltersCreator {
  return {
    create: (...args) => {
      const chain = creator.create(...args);
      const nextWithLogging = chain.next.bind(chain);
      const next = (reason: unknown, host: ArgumentsHost): unknown => {
        if (!isOutcome(reason)) return nextWithLogging(reason, host);
        const result = chain.invokeCustomFilters(reason, host);
        if (result === undefined || result === unhandledResult(chain, reason, host)) throw reason;
        return result;
      };
      // Microservice filters return observables, and rethrow through them.
      chain.next = async (reason, host) => resultOf(await next(reason, host));
      return chain;
    },
  };
}

/**
 * The value that means "no filter matched": null in Nest 11 and early Nest 12, undefined later. Mistaking it for a filter's
 * result would acknowledge a message that the handler rejected.
 */
function unhandledResult(chain: FilterChain, reason: unknown, host: ArgumentsHost): unknown {
  const empty = Object.create(chain) as FilterChain;
  empty.setCustomFilters([]);
  return empty.invokeCustomFilters(reason, host);
}

function isOutcome(reason: unknown): boolean {
  if (reason instanceof TrunklineError) return reason.code === 'ABORTED';
  return reason instanceof Reject || reason instanceof RetryLater || reason instanceof CallFailed;
}
