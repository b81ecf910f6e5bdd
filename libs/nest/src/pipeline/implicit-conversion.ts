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

/** A conversion to these types does nothing, or destroys the items. */
const CONTAINERS: ReadonlySet<unknown> = new Set([Object, Array, Set]);

/**
 * For a payload that a `ValidationPipe` must skip, because it would lose a subtype, a `Map` or a `Set`. If the pipe has
 * `enableImplicitConversion`, another pipe precedes it, and converts the properties that it would have converted.
 */
export function withImplicitConversion(pipe: unknown): unknown[] {
  const { isTransformEnabled, transformOptions, validatorOptions = {} }: PipeSettings = Object(pipe);
  // Without `transform`, a validator option besides its default one also makes the pipe return converted values.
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
