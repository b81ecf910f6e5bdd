import type { ApplicationConfig } from '@nestjs/core';
import { misuse } from './errors.js';
import { whileOverridden } from './nest-internals.js';

/** Which kinds of global enhancers run on handlers. Default: true for each. */
export interface GlobalEnhancers {
  readonly guards?: boolean;
  readonly interceptors?: boolean;
  readonly pipes?: boolean;
  readonly filters?: boolean;
}

/** Runs a synchronous function that creates a handler's pipeline. */
export type WithGlobals = <T>(create: () => T) => T;

/** The methods through which Nest reads the global enhancers of each kind. */
const GETTERS = {
  guards: ['getGlobalGuards', 'getGlobalRequestGuards'],
  interceptors: ['getGlobalInterceptors', 'getGlobalRequestInterceptors'],
  pipes: ['getGlobalPipes', 'getGlobalRequestPipes'],
  filters: ['getGlobalFilters', 'getGlobalRequestFilters'],
} as const satisfies Record<keyof GlobalEnhancers, readonly (keyof ApplicationConfig)[]>;

/** Hides the global enhancers that `option` turns off while a pipeline is created. Throws `MISUSE` for an invalid option. */
export function selectGlobals(config: ApplicationConfig, option: boolean | GlobalEnhancers = true): WithGlobals {
  if (!isValid(option)) {
    const kinds = Object.keys(GETTERS).join(', ');
    throw misuse(
      `globalEnhancers must be true, false or an object of booleans for ${kinds}, got ${JSON.stringify(option)}`,
    );
  }
  const isOff = (kind: string): boolean => (typeof option === 'boolean' ? option : Reflect.get(option, kind)) === false;
  const hidden = Object.entries(GETTERS).flatMap(([kind, getters]) => (isOff(kind) ? getters : []));
  if (hidden.length === 0) return (create) => create();
  const overrides = Object.fromEntries(hidden.map((getter) => [getter, (): never[] => []]));
  return (create) => whileOverridden(config, overrides, create);
}

function isValid(option: unknown): boolean {
  if (typeof option !== 'object' || option === null) return typeof option === 'boolean';
  return Object.entries(option).every(
    ([kind, value]) => Object.hasOwn(GETTERS, kind) && (value === undefined || typeof value === 'boolean'),
  );
}
