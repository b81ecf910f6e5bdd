import type { BusEngine } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';

/** A class that can be used with `instanceof`. */
export type ClassOf<T> = abstract new (...args: never[]) => T;

/**
 * The engine's underlying client. Throws `UNSUPPORTED` if it has none, and `MISUSE` if it is not an instance of `type`.
 */
export function nativeOf<T>(engine: BusEngine, type: ClassOf<T> | undefined): unknown {
  const parts = Object.values(engine.capabilities.combination?.engines ?? {});
  const holder = type && parts.find((part) => part.native?.() instanceof type);
  const client = (holder ?? engine).native?.();
  if (client === undefined) {
    const detail = `native: the ${engine.name} engine has no underlying client; only the kafka, embedded and redis engines do`;
    throw new TrunklineError('UNSUPPORTED', detail);
  }
  if (type === undefined || client instanceof type) return client;
  const detail =
    `native: the client of the ${engine.name} engine is not a ${type.name}; ` +
    'see node_modules/trunkline/docs/engines.md for its type';
  throw new TrunklineError('MISUSE', detail);
}
