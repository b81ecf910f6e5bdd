import * as common from '@nestjs/common';
import { Logger, type NestInterceptor } from '@nestjs/common';
import { Observable, lastValueFrom, of } from 'rxjs';
import type { DiscoveredHandler } from '../discovery/explorer.js';
import { isIterable } from '../traces/traced-stream.js';
import { declaredEnhancers } from './declared-enhancers.js';

/** The fields that each of Nest's serializers removes. They are found by name, because Nest 10 and 11 lack the second. */
const REMOVED_FIELDS: Readonly<Record<string, string>> = {
  ClassSerializerInterceptor: 'fields that have @Exclude()',
  StandardSchemaSerializerInterceptor: 'fields that their schema omits',
};

const NAMED_HANDLERS_MAX = 20;

/** Whether a class is one of Nest's serializers, or extends one. */
export function isSerializer(type: Function | undefined): boolean {
  return baseNameOf(type) !== undefined;
}

function baseNameOf(type: Function | undefined): string | undefined {
  return Object.keys(REMOVED_FIELDS).find((name) => {
    const base: unknown = Reflect.get(common, name);
    return typeof base === 'function' && (type === base || type?.prototype instanceof base);
  });
}

/** What can happen without a serializer. */
export function riskWithout(serializer: Function): string {
  return `replies and results can include ${REMOVED_FIELDS[baseNameOf(serializer)!]}`;
}

/** Whether `@UseInterceptors` gives the handler or its class a serializer. */
export function hasOwnSerializer(handler: DiscoveredHandler): boolean {
  return declaredEnhancers(handler, '__interceptors__').some((own) =>
    isSerializer(typeof own === 'function' ? own : own?.constructor),
  );
}

/** How to keep the serializers on handlers, without the other global enhancers. */
export function listAdvice(serializers: readonly Function[]): string {
  const names = serializers.map(({ name }) => name).join(', ');
  return `list the enhancers that handlers need in TrunklineModule, as in globalEnhancers: [${names}]`;
}

/** Warns that these global serializers do not run on the handlers with these labels. */
export function warnOfSkippedSerializers(serializers: readonly Function[], labels: readonly string[]): void {
  for (const type of serializers) {
    const base = type.name === baseNameOf(type) ? '' : `, a ${baseNameOf(type)},`;
    new Logger('Trunkline').warn(
      `The global ${type.name}${base} does not run on ${listOf(labels)}, so their ${riskWithout(type)}. ` +
        `To run it, ${listAdvice(serializers)}. Any list, even an empty one, turns off this warning. ` +
        'See node_modules/trunkline/docs/nest.md',
    );
  }
}

export function warnOfMissingSerializers(serializers: readonly Function[], labels: readonly string[]): void {
  for (const type of serializers) {
    new Logger('Trunkline').warn(
      `globalEnhancers lists ${type.name}, but the application has not registered it. It does not run on ${listOf(labels)}, ` +
        `so their ${riskWithout(type)}. Register it as an APP_INTERCEPTOR, or remove it from the list. ` +
        'See node_modules/trunkline/docs/nest.md',
    );
  }
}

function listOf(labels: readonly string[]): string {
  const more = labels.length - NAMED_HANDLERS_MAX;
  return labels.slice(0, NAMED_HANDLERS_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '');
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
