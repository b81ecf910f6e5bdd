import type { ExternalContextCreator } from '@nestjs/core/helpers/external-context-creator.js';
import type { InterceptorsConsumer } from '@nestjs/core/interceptors/interceptors-consumer.js';
import { isObservable, lastValueFrom } from 'rxjs';

/** A parameter of a handler as Nest knows it. `type` is a number when it is one of ours, a text when an application made it. */
export interface NestParameter {
  readonly index: number;
  readonly type: unknown;
  readonly pipes: readonly unknown[];
  extractValue(...args: unknown[]): unknown;
}

type Intercept = InterceptorsConsumer['intercept'];

/**
 * Ways around what Nest does for each message although this handler has no pipes and no interceptors: eight promises, which
 * cost more than the rest of the way from the log to the handler. With pipes or interceptors it is Nest's own way.
 */
export function shortcuts(contexts: ExternalContextCreator) {
  const consumer = Reflect.get(contexts, 'interceptorsConsumer') as InterceptorsConsumer;
  const intercept: Intercept = (interceptors, args, instance, callback, next, type) =>
    interceptors.length === 0 ? next() : consumer.intercept(interceptors, args, instance, callback, next, type);
  return {
    createPipesFn: (pipes: readonly unknown[], parameters: readonly NestParameter[]): unknown =>
      areAtHand(pipes, parameters)
        ? (args: unknown[], ...given: unknown[]) => {
            for (const parameter of parameters) args[parameter.index] = parameter.extractValue(...given);
          }
        : contexts.createPipesFn(pipes as never, parameters as never),
    interceptorsConsumer: { intercept },
    transformToResult: resultOf,
  };
}

/** What a handler or a filter answers; the last value of an observable, which is none when it has none. */
export function resultOf(result: unknown): unknown {
  return isObservable(result) ? lastValueFrom(result, { defaultValue: undefined }) : result;
}

/** Whether nobody has to look at the parameters, nor wait for one. */
export function areAtHand(pipes: readonly unknown[], parameters: readonly NestParameter[]): boolean {
  const isPlain = ({ type, pipes: own }: NestParameter) => typeof type === 'number' && own.length === 0;
  return pipes.length === 0 && parameters.length > 0 && parameters.every(isPlain);
}
