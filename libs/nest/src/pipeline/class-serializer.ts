import { ClassSerializerInterceptor, Logger, type NestInterceptor } from '@nestjs/common';
import { Observable, lastValueFrom, of } from 'rxjs';
import type { DiscoveredHandler } from '../discovery/explorer.js';
import { declaredEnhancers } from './declared-enhancers.js';

export const SERIALIZER_RISK = 'replies and results can include fields that have @Exclude()';

const NAMED_HANDLERS_MAX = 20;

/** Whether a class is Nest's `ClassSerializerInterceptor`, or extends it. */
export function isSerializer(type: Function | undefined): boolean {
  return type === ClassSerializerInterceptor || type?.prototype instanceof ClassSerializerInterceptor;
}

/** Whether `@UseInterceptors` gives the handler or its class a serializer. */
export function hasOwnSerializer(handler: DiscoveredHandler): boolean {
  return declaredEnhancers(handler, '__interceptors__').some((own) =>
    isSerializer(typeof own === 'function' ? own : own?.constructor),
  );
}

/** How to keep the serializer `name` on handlers, without the other global enhancers. */
export function listAdvice(name: string): string {
  return `list the enhancers that handlers need in TrunklineModule, as in globalEnhancers: [${name}]`;
}

/** Warns that the global serializer `name` does not run on the handlers with these labels. */
export function warnOfSkippedSerializer(name: string, labels: readonly string[]): void {
  const more = labels.length - NAMED_HANDLERS_MAX;
  const handlers = labels.slice(0, NAMED_HANDLERS_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '');
  const base = name === ClassSerializerInterceptor.name ? '' : ', a ClassSerializerInterceptor,';
  new Logger('Trunkline').warn(
    `The global ${name}${base} does not run on ${handlers}, so their ${SERIALIZER_RISK}. ` +
      `To run it, ${listAdvice(name)}. Any list, even an empty one, turns off this warning. See docs/nest.md`,
  );
}

/**
 * Applies a serializer to each item of a stream. Given the handler's generator, it would skip the items or replace the
 * generator with an empty object, depending on the version of Nest.
 */
export function serializingItems(serializer: NestInterceptor): NestInterceptor {
  return {
    intercept: (context, next) => {
      async function* serialized(items: AsyncIterable<unknown> | Iterable<unknown>): AsyncGenerator<unknown> {
        for await (const item of items)
          yield lastValueFrom(await serializer.intercept(context, { handle: () => of(item) }));
      }
      return new Observable((subscriber) =>
        next.handle().subscribe({
          next: (result: unknown) => subscriber.next(isIterable(result) ? serialized(result) : result),
          error: (reason: unknown) => subscriber.error(reason),
          complete: () => subscriber.complete(),
        }),
      );
    },
  };
}

function isIterable(value: unknown): value is AsyncIterable<unknown> | Iterable<unknown> {
  return typeof value === 'object' && value !== null && (Symbol.asyncIterator in value || Symbol.iterator in value);
}
