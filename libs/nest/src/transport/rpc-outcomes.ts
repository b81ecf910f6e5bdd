import { type ArgumentsHost, Logger } from '@nestjs/common';
import { BaseRpcExceptionFilter, KafkaRetriableException, RpcException } from '@nestjs/microservices';
import { RpcExceptionsHandler } from '@nestjs/microservices/exceptions/rpc-exceptions-handler.js';
import { Reject, RetryLater } from '@trunkline/bus';
import { InnerSignal, watchRequest } from '@trunkline/bus/engine';
import { Observable, isObservable, of, throwError } from 'rxjs';
import { isFirstTime } from '@trunkline/kernel';
import type { FilterChain } from '../pipeline/nest-internals.js';
import { filtersOfOutcomes, isFailure, isThrownOnPurpose, withFilters } from '../pipeline/outcome-filters.js';
import { reportHandledError } from '../pipeline/reversed-outcome-log.js';
import { type HandlerContext, isHandlerContext } from './handler-context.js';

type Catch = (this: unknown, exception: unknown, host: ArgumentsHost, ...rest: never[]) => Observable<unknown>;

let isInstalled = false;
/** Each with whether it has several handlers. */
const events = new WeakMap<HandlerContext, boolean>();

/** Marks a message that has no caller. Its error goes to the log and the dead letter, so Nest must not mask it. */
export function markAsEvent(context: HandlerContext, isShared = false): void {
  events.set(context, isShared);
}

export function isEventContext(context: HandlerContext): boolean {
  return events.has(context);
}

export function isSharedEvent(context: HandlerContext): boolean {
  return events.get(context) === true;
}

/**
 * Lets `Reject`, `RetryLater`, `KafkaRetriableException` and the real error of an event reach the bus.
 *
 * Nest replaces an error with "Internal server error" before the transport sees it, in recent versions even inside an
 * `RpcException`, and a filter written for HTTP crashes or swallows it. A transport cannot register an exception filter, so
 * this wraps Nest's default filter and its filter dispatch. The wrappers act only on messages of a `TrunklineServer`.
 */
export function preserveRpcOutcomes(): void {
  if (isInstalled) return;
  isInstalled = true;
  wrapDefaultFilter(BaseRpcExceptionFilter.prototype);
  wrapDispatch(RpcExceptionsHandler.prototype as { handle: Catch });
}

function wrapDefaultFilter(prototype: { catch: Catch }): void {
  const original = prototype.catch;
  prototype.catch = function (exception, host) {
    const context: unknown = host.getArgByIndex(1);
    if (!isHandlerContext(context)) return original.call(this, exception, host);
    const error = unwrap(exception);
    const isPassedOn = events.has(context) || isOutcome(error) || error instanceof KafkaRetriableException;
    return isPassedOn ? throwError(() => error) : original.call(this, exception, host);
  };
}

function wrapDispatch(prototype: { handle: Catch }): void {
  const original = prototype.handle;
  prototype.handle = function (exception, host, ...rest) {
    const context: unknown = host.getArgByIndex(1);
    if (!isHandlerContext(context)) return original.call(this, exception, host, ...rest);
    return runFilters(this as FilterChain & BaseRpcExceptionFilter, exception, host, context);
  };
}

/** Gives an outcome only to filters that name its class. Falls back to the default filter if none handles the error. */
function runFilters(
  chain: FilterChain & BaseRpcExceptionFilter,
  exception: unknown,
  host: ArgumentsHost,
  context: HandlerContext,
): Observable<unknown> {
  const error = unwrap(exception);
  const isEvent = events.has(context);
  if (!isEvent && !isOutcome(error)) watchRequest(context.message).keepError?.(exception);
  const defaultFilter = chain.catch.bind(chain);
  const invoke = async (): Promise<unknown> => {
    const result = isOutcome(error)
      ? withFilters(chain, filtersOfOutcomes(chain)).invokeCustomFilters(error, host)
      : chain.invokeCustomFilters(exception, host);
    return result || undefined; // Nest takes any falsy result to mean that the error was not handled.
  };
  return new Observable((subscriber) => {
    const useDefault = (): void => subscriber.add(defaultFilter(exception, host).subscribe(subscriber));
    const onFilterError = (thrown: unknown): void => {
      // A plain Error that a filter throws for a request is a response to the caller.
      const isResponse = !isEvent && thrown instanceof Error && thrown.constructor === Error;
      if (thrown === exception && isEvent) return useDefault();
      if (thrown === exception || isResponse || isThrownOnPurpose(thrown)) return subscriber.error(thrown);
      warnOfCrash(context.getTopic(), thrown);
      useDefault();
    };
    const onResult = (result: unknown): void => {
      if (result === undefined) return useDefault();
      let isHandled = true;
      const subscription = (isObservable(result) ? result : of(result)).subscribe({
        next: (value) => {
          isHandled &&= !isFailure(value, exception);
          if (isHandled) subscriber.next(value);
        },
        error: (thrown: unknown) => (isEvent ? onFilterError(thrown) : subscriber.error(thrown)),
        complete: () => {
          if (!isHandled || (isEvent && InnerSignal.mayHaveStopped(context.message))) return useDefault();
          if (isEvent) reportHandledError(context);
          subscriber.complete();
        },
      });
      subscriber.add(subscription);
    };
    invoke()
      .then(onResult, onFilterError)
      .catch((thrown: unknown) => subscriber.error(thrown));
  });
}

function warnOfCrash(topic: string, thrown: unknown): void {
  if (!isFirstTime(warnOfCrash, topic)) return;
  new Logger('Trunkline').warn(
    `An exception filter of the handler for ${topic} failed, so the handler's own error is used: ${String(thrown)}. ` +
      'Check host.getType() in the filter',
  );
}

function unwrap(exception: unknown): unknown {
  return exception instanceof RpcException ? exception.getError() : exception;
}

function isOutcome(error: unknown): boolean {
  return error instanceof Reject || error instanceof RetryLater;
}
