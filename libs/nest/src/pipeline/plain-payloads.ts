import { AsyncLocalStorage } from 'node:async_hooks';
import { type PipeTransform, ValidationPipe } from '@nestjs/common';
import type { ValidatorOptions } from 'class-validator';
import { isPlainClass } from '../codecs/plain-classes.js';
import { withOverrides } from './nest-internals.js';

/** A protected method of `ValidationPipe`. */
type Validate = (value: object, options?: ValidatorOptions) => unknown;

/** `ValidationPipe` skips these types. */
const BUILT_IN: ReadonlySet<unknown> = new Set([Object, Array, String, Number, Boolean, Buffer, Date]);

/** The plain class whose payload a pipe is transforming. HTTP requests use the same pipe at the same time. */
const payloadClass = new AsyncLocalStorage<Function>();
const adapted = new WeakSet<ValidationPipe>();

/** Keeps a `ValidationPipe` from applying its whitelist to a payload whose class has no validation decorator. */
export function keepingPlainPayloads(pipe: PipeTransform): PipeTransform {
  if (!(pipe instanceof ValidationPipe)) return pipe;
  const transform: PipeTransform['transform'] = (value, metadata) => {
    const { type, metatype } = metadata;
    if (type !== 'body' || typeof metatype !== 'function' || BUILT_IN.has(metatype) || !isPlainClass(metatype))
      return pipe.transform(value, metadata);
    adapt(pipe);
    return payloadClass.run(metatype, () => pipe.transform(value, metadata));
  };
  return withOverrides(pipe, { transform }); // Nest recognizes the class, to warn of missing parameter types.
}

/** Changes the pipe itself, because a copy with other options would lack the `#private` fields of a subclass. */
function adapt(pipe: ValidationPipe): void {
  if (adapted.has(pipe)) return;
  adapted.add(pipe);
  const original: Validate = Reflect.get(pipe, 'validate');
  const validate: Validate = (value, options) => {
    const type = payloadClass.getStore();
    const isKept = type !== undefined && type === value.constructor && options?.whitelist === true;
    return original.call(pipe, value, isKept ? { ...options, whitelist: false, forbidUnknownValues: false } : options);
  };
  Reflect.set(pipe, 'validate', validate);
}
