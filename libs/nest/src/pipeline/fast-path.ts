import { isObservable, lastValueFrom } from 'rxjs';
import { InterceptedRun } from './intercepted-run.js';
import type { NestInternals } from './nest-internals.js';
import { interceptedResult } from './outcome-interceptors.js';
import type { CreatePipes, NestParameter } from './parameter-pipes.js';

type Intercept = NestInternals['interceptorsConsumer']['intercept'];

/**
 * Overrides that skip Nest's pipe and interceptor stages for a handler that has none. The empty stages create eight promises
 * per message, which costs more than the rest of the delivery. With pipes or interceptors, Nest's own code runs.
 */
export function fastPathOverrides(
  createPipes: CreatePipes,
  { interceptorsConsumer: consumer }: NestInternals,
  isCall: boolean,
): object {
  const intercept: Intercept = (interceptors, args, instance, callback, next, type) => {
    if (interceptors.length === 0) return next();
    const run = new InterceptedRun(interceptors, args, next, { message: args[1], isCall });
    const intercepted = consumer.intercept(run.interceptors, args, instance, callback, run.next, type);
    return interceptedResult(run, intercepted, isCall ? args[1] : undefined);
  };
  return {
    createPipesFn: (pipes: readonly unknown[], parameters: readonly NestParameter[]): unknown =>
      needNoPipes(pipes, parameters)
        ? (args: unknown[], ...given: unknown[]) => {
            for (const parameter of parameters) args[parameter.index] = parameter.extractValue(...given);
          }
        : createPipes(pipes, parameters),
    interceptorsConsumer: { intercept },
    transformToResult: resultOf,
  };
}

/** The result of a handler or filter. An observable resolves to its last value, or to undefined if it is empty. */
export function resultOf(result: unknown): unknown {
  return isObservable(result) ? lastValueFrom(result, { defaultValue: undefined }) : result;
}

/** Whether every parameter can be extracted synchronously, with no pipe. */
export function needNoPipes(pipes: readonly unknown[], parameters: readonly NestParameter[]): boolean {
  const isPlain = ({ type, pipes: own }: NestParameter) => typeof type === 'number' && own.length === 0;
  return pipes.length === 0 && parameters.length > 0 && parameters.every(isPlain);
}
