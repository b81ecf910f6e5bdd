import type { Engine } from '../core/engine.js';
import { TrunklineError } from '../core/error.js';

/** A class, as `instanceof` takes it. */
export type ClassOf<T> = abstract new (...args: never[]) => T;

/** The client that an engine stands on, if it is such a one. Throws `UNSUPPORTED` when there is none, `MISUSE` for another. */
export function nativeOf<T>(engine: Engine, type: ClassOf<T> | undefined): unknown {
  const client = engine.native?.();
  if (client === undefined) {
    const detail = `native: the engine ${engine.name} stands on no client; use one that does: kafka, embedded or redis`;
    throw new TrunklineError('UNSUPPORTED', detail);
  }
  if (type === undefined || client instanceof type) return client;
  const detail = `native: the client of the engine ${engine.name} is no ${type.name}; its README says what it is`;
  throw new TrunklineError('MISUSE', detail);
}
