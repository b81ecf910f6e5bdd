import type { PipeTransform } from '@nestjs/common';
import { type ClassConstructor, type ClassTransformOptions, plainToInstance } from 'class-transformer';
import { isObject } from '../codecs/fields.js';
import { transformerMetadata } from '../codecs/transformer-metadata.js';

/** The protected fields of `ValidationPipe`. */
interface PipeSettings {
  readonly isTransformEnabled?: boolean;
  readonly transformOptions?: ClassTransformOptions;
  readonly validatorOptions?: object;
}

/**
 * The property types that are not converted implicitly, because a conversion to them does nothing or destroys their
 * items.
 */
const CONTAINERS: ReadonlySet<unknown> = new Set([Object, Array, Set]);

/**
 * Keeps a pipe's implicit conversion for a payload that the `ValidationPipe` must skip, because it would lose a
 * subtype, a `Map` or a `Set`. If the pipe has `enableImplicitConversion`, the result has an extra pipe before it,
 * which converts the properties that the `ValidationPipe` would have converted.
 */
export function withImplicitConversion(pipe: unknown): unknown[] {
  const { isTransformEnabled, transformOptions, validatorOptions = {} }: PipeSettings = Object(pipe);
  // A ValidationPipe returns the converted value with `transform`, and also if `validatorOptions` has any key besides
  // the one that Nest always sets.
  const returnsConverted = isTransformEnabled === true || Object.keys(validatorOptions).length > 1;
  if (!returnsConverted || transformOptions?.enableImplicitConversion !== true) return [pipe];
  const converter: PipeTransform = {
    transform: (payload: unknown) => {
      convertProperties(payload, transformOptions);
      return payload;
    },
  };
  return [converter, pipe];
}

/** Converts each property without a `@Type` to its declared type, in place. `dto` has converted the others. */
function convertProperties(payload: unknown, options: ClassTransformOptions): void {
  const values = new Set([payload]);
  for (const value of values) {
    if (Array.isArray(value) || value instanceof Set || value instanceof Map) {
      for (const item of value.values()) values.add(item);
    } else if (isObject(value) && !ArrayBuffer.isView(value)) {
      for (const [name, field] of Object.entries(value)) {
        const declared: ClassConstructor<unknown> | undefined = Reflect.getMetadata('design:type', value, name);
        if (transformerMetadata().findTypeMetadata(Object(value.constructor), name) !== undefined) values.add(field);
        else if (typeof declared === 'function' && !CONTAINERS.has(declared) && !(field instanceof declared))
          Reflect.set(value, name, plainToInstance(declared, field, options));
      }
    }
  }
}
