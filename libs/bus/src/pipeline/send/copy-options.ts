import { isBytes } from '../../core/options/input-types.js';

/** The options whose values a caller can change in place. */
const MUTABLE_OPTIONS = new Set(['key', 'headers', 'retry', 'at', 'expiresAt']);

/**
 * The options of a send, which the caller may change as soon as the call returns. Anything but a plain object stays as
 * it is, so that the checks of options see its type.
 */
export function copyOptions<Options extends object>(options: Options): Options {
  if ((options as Options | undefined)?.constructor !== Object) return options;
  const copy = { ...options };
  for (const name in copy) if (MUTABLE_OPTIONS.has(name)) Reflect.set(copy, name, copyOption(copy[name]));
  return copy;
}

function copyOption(value: unknown): unknown {
  if (value?.constructor !== Object) return copyValue(value);
  const copy: Record<string, unknown> = { ...value };
  for (const name in copy) copy[name] = copyValue(copy[name]);
  return copy;
}

function copyValue(value: unknown): unknown {
  if (isBytes(value)) return new Uint8Array(value);
  return value instanceof Date ? new Date(value) : value;
}
