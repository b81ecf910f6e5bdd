import type { ArgumentsHost } from '@nestjs/common';
import type { FilterChain, NestInternals } from './nest-internals.js';
import { resultOf } from './shortcuts.js';

type FiltersCreator = NestInternals['filtersContextCreator'];

/**
 * Nest logs every error that no filter handles, with its stack, and rethrows it. The bus logs these errors itself,
 * with the contract, message id and attempt, so these filter chains rethrow them without logging.
 */
export function outcomeFilters(creator: FiltersCreator): FiltersCreator {
  return {
    create: (...args) => {
      const chain = creator.create(...args);
      const next = (reason: unknown, host: ArgumentsHost): unknown => {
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
