import { type ArgumentsHost, HttpException, HttpStatus, Logger } from '@nestjs/common';
import { BatchFailed, CallFailed, Reject, RetryLater } from '@trunkline/bus';
import { InnerSignal } from '@trunkline/bus/engine';
import { FilterResponse } from '../errors.js';
import type { FilterChain, NestInternals } from './nest-internals.js';
import { resultOf } from './fast-path.js';
import { reportHandledError } from './reversed-outcome-log.js';

type FiltersCreator = NestInternals['filtersContextCreator'];

/** Resolves with a filter's result, or rejects with the error to report. `invoke` returns undefined if nothing handled it. */
type RunFilters = (reason: unknown, message: object, invoke: () => unknown) => Promise<unknown>;

/** The errors that instruct the bus what to do with a message. */
const OUTCOMES = [Reject, RetryLater, CallFailed, BatchFailed];
const BUILT_IN_ERROR = /^(Aggregate|Eval|Range|Reference|Syntax|Type|URI)?Error$/;

function isOutcome(reason: unknown): boolean {
  return OUTCOMES.some((type) => reason instanceof type);
}

/** Runs the filters of the handler named `label`, so that a filter's crash does not replace the handler's error. */
export function filterRunner(label: string): RunFilters {
  let hasWarned = false;
  return async (reason, message, invoke) => {
    try {
      const result = await invoke();
      // Microservice filters return observables, and rethrow through them.
      const value = await resultOf(result);
      if (result !== undefined && !isFailure(value, reason) && !InnerSignal.mayHaveStopped(message)) {
        reportHandledError(message);
        return value;
      }
    } catch (thrown) {
      if (thrown === reason) throw thrown;
      if (isThrownOnPurpose(thrown)) throw isError(thrown) ? thrown : new FilterResponse(thrown, reason);
      if (!hasWarned) {
        new Logger('Trunkline').warn(
          `An exception filter of ${label} failed, so the handler's own error is used: ${String(thrown)}. ` +
            `In the filter, rethrow the error when host.getType() is 'trunkline'. ` +
            'To report every failure to an error tracker, see node_modules/trunkline/docs/existing-app.md',
        );
      }
      hasWarned = true;
    }
    throw reason;
  };
}

/** Whether a filter's result reports the failure instead of handling it, as those of GraphQL filters do. */
export function isFailure(result: unknown, reason: unknown): boolean {
  return result === reason || isError(result);
}

function isError(value: unknown): boolean {
  return value instanceof Error || Error.isError(value); // The latter may come from another realm, as in Jest.
}

/** Whether a filter threw this on purpose, as a more specific description of the error. */
export function isThrownOnPurpose(thrown: unknown): boolean {
  if (thrown instanceof HttpException) return thrown.getStatus() !== Number(HttpStatus.INTERNAL_SERVER_ERROR);
  return thrown !== undefined && thrown !== null && !BUILT_IN_ERROR.test(thrown.constructor?.name);
}

/**
 * Creates filter chains that pass an outcome only to filters that name its class. They rethrow unhandled errors without
 * Nest's logging, because the bus logs them with the contract, message id and attempt.
 */
export function outcomeFilters(creator: FiltersCreator, runFilters: RunFilters): FiltersCreator {
  return {
    create: (...args) => {
      const chain = creator.create(...args);
      chain.next = (reason, host) =>
        runFilters(reason, host.getArgByIndex(1), () => {
          const applicable = isOutcome(reason) ? withFilters(chain, filtersOfOutcomes(chain)) : chain;
          const result = applicable.invokeCustomFilters(reason, host);
          return result === unhandledResult(chain, reason, host) ? undefined : result;
        });
      return chain;
    },
  };
}

/** Filters such as `@Catch(Reject)`. There are none if this version of Nest hides the list. */
export function filtersOfOutcomes({ filters = [] }: FilterChain): unknown[] {
  const isOutcomeClass = (type: { readonly prototype?: unknown }): boolean =>
    OUTCOMES.some((outcome) => outcome === type) || isOutcome(type.prototype);
  return filters.filter(({ exceptionMetatypes = [] }) => exceptionMetatypes.some(isOutcomeClass));
}

/**
 * The value that means "no filter matched": null in Nest 11 and early Nest 12, undefined later. Mistaking it for a filter's
 * result would acknowledge a message that the handler rejected.
 */
function unhandledResult(chain: FilterChain, reason: unknown, host: ArgumentsHost): unknown {
  return withFilters(chain, []).invokeCustomFilters(reason, host);
}

export function withFilters(chain: FilterChain, filters: unknown[]): FilterChain {
  const copy = Object.create(chain) as FilterChain;
  copy.setCustomFilters(filters);
  return copy;
}
