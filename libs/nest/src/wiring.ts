import type { Bus, Message } from '@trunkline/bus';
import type { FoundHandler } from './explorer.js';
import type { TrunklineModuleOptions } from './module-options.js';

/** A handler as the bus calls it; of batches: with lists. Answers at once or by a promise; throws or rejects. */
export type RunHandler = (payload: unknown, message: Message) => unknown;

/** Where a test reaches in between an application and its buses, without a change to either. */
export interface Wiring {
  /** What a bus is made of. */
  options(given: TrunklineModuleOptions): TrunklineModuleOptions;
  /** Told of each bus that was made. */
  made(bus: Bus): void;
  /** Around a handler, inside of everything else: what comes here has really run. */
  handler(run: RunHandler, found: FoundHandler): RunHandler;
  /** The application begins to close. */
  closing(): void;
  /** Pages that were asked for have no HTTP server. */
  unserved(error: Error): void;
}

export const WIRING = Symbol('trunkline:wiring');

/** Changes nothing. */
export const DIRECT: Wiring = {
  options: (given) => given,
  made: () => {},
  handler: (run) => run,
  closing: () => {},
  unserved: (error) => {
    throw error;
  },
};
