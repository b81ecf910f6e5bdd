import type { ExceptionFilter, NestInterceptor } from '@nestjs/common';
import type { ApplicationConfig } from '@nestjs/core';
import { continueAfterResponse } from '@trunkline/bus/engine';
import { Observable, isObservable } from 'rxjs';
import { nameOf, wrappedGlobals } from '../pipeline/global-enhancers.js';
import { type GlobalsOption, isEnabledByOption } from '../pipeline/globals-option.js';
import { InterceptedRun } from '../pipeline/intercepted-run.js';
import { type NestInternals, whileOverridden } from '../pipeline/nest-internals.js';
import { ReversedOutcomeLog } from '../pipeline/reversed-outcome-log.js';
import { type HandlerContext, isHandlerContext } from './handler-context.js';
import { isEventContext, isSharedEvent } from './rpc-outcomes.js';

/** Nest's `RpcContextCreator`, with two of its private fields. Each server has its own. */
export interface RpcContexts {
  readonly interceptorsConsumer?: NestInternals['interceptorsConsumer'];
  readonly interceptorsContextCreator?: { readonly config?: ApplicationConfig };
  create(instance: object, method: unknown, moduleKey: string, methodName: string, ...rest: unknown[]): unknown;
}

/** Makes a server's runs last until their methods have ended, and logs global enhancers that reverse an event's outcome. */
export function watchRpcEnhancers(contexts: RpcContexts, option: GlobalsOption | undefined): void {
  const { interceptorsConsumer: consumer, interceptorsContextCreator: creator } = contexts;
  if (consumer !== undefined) followMethods(consumer);
  if (creator?.config !== undefined) logReversals(contexts, creator.config, option);
}

function followMethods(consumer: NestInternals['interceptorsConsumer']): void {
  const intercept = consumer.intercept.bind(consumer);
  consumer.intercept = (interceptors, args, instance, callback, next, type) => {
    const context = args[1];
    // A handler without interceptors must still keep the others from aborting the signal that they share.
    if (!isHandlerContext(context) || (interceptors.length === 0 && !isSharedEvent(context)))
      return intercept(interceptors, args, instance, callback, next, type);
    const { message } = context;
    const run = new InterceptedRun(interceptors, args, next, { message, isCall: !isEventContext(context) });
    return intercept(run.interceptors, args, instance, callback, run.next, type).then(
      (results) => {
        if (isObservable(results)) return outlasted(results, run, context);
        run.succeeded();
        return results;
      },
      (reason: unknown) => {
        run.failed(reason);
        throw reason;
      },
    );
  };
}

/** The results of an event end when its method does. Those of a request do not wait, but it keeps its slot. */
function outlasted(results: Observable<unknown>, run: InterceptedRun, context: HandlerContext): Observable<unknown> {
  const end = (notify: () => void): void => {
    if (!run.isRunning) return notify();
    if (isEventContext(context)) return void run.ended().then(notify);
    continueAfterResponse(context.message, run.ended());
    notify();
  };
  return new Observable((subscriber) => {
    const subscription = results.subscribe({
      next: (value) => subscriber.next(value),
      error: (reason: unknown) => {
        run.failed(reason);
        end(() => subscriber.error(reason));
      },
      complete: () => {
        run.succeeded();
        end(() => subscriber.complete());
      },
    });
    return () => {
      subscription.unsubscribe();
      run.releaseWhenEnded();
      end(() => {}); // A caller that cancels does not stop the method either.
    };
  });
}

/** Requests are left out, because their callers get the same responses as on Nest's own transports. */
function logReversals(contexts: RpcContexts, config: ApplicationConfig, option: GlobalsOption | undefined): void {
  const log = new ReversedOutcomeLog('rpc', () => false);
  const create = contexts.create.bind(contexts);
  contexts.create = (instance, method, moduleKey, methodName, ...rest) => {
    const label = `${nameOf(instance)}.${methodName}`;
    const filter = (own: unknown): unknown =>
      isEnabledByOption(option, 'filters', own) ? own : log.filter(nameOf(own), own as ExceptionFilter, label);
    const interceptor = (given: unknown): NestInterceptor => {
      const own = given as NestInterceptor;
      if (isEnabledByOption(option, 'interceptors', own)) return own;
      const logged = log.interceptor(nameOf(own), own, label);
      if (logged === own) return own;
      return {
        intercept: (context, next) =>
          (isEventContext(context.getArgByIndex(1)) ? logged : own).intercept(context, next),
      };
    };
    const overrides = {
      ...wrappedGlobals(config, 'interceptors', interceptor),
      ...wrappedGlobals(config, 'filters', filter),
    };
    return whileOverridden(config, overrides, () => create(instance, method, moduleKey, methodName, ...rest));
  };
}
