import type { ArgumentsHost, ContextType } from '@nestjs/common';
import type { ExternalContextCreator } from '@nestjs/core';
import { TrunklineError } from '@trunkline/bus';

type AsyncFunction = (...args: unknown[]) => Promise<unknown>;

/** The exception filters of one handler. */
export interface FilterChain {
  /** A private field of Nest. */
  readonly filters?: readonly { readonly exceptionMetatypes?: readonly object[] }[];
  next(reason: unknown, host: ArgumentsHost): unknown;
  invokeCustomFilters(reason: unknown, host: ArgumentsHost): unknown;
  setCustomFilters(filters: unknown[]): void;
}

/** The private fields of Nest's `ExternalContextCreator` that a handler's pipeline uses. */
export interface NestInternals {
  readonly filtersContextCreator: { create(...args: unknown[]): FilterChain };
  readonly interceptorsContextCreator: { create(...args: unknown[]): readonly unknown[] };
  readonly interceptorsConsumer: {
    intercept(
      interceptors: readonly unknown[],
      args: unknown[],
      instance: object,
      callback: unknown,
      next: () => Promise<unknown>,
      type?: ContextType,
    ): Promise<unknown>;
  };
  readonly externalErrorProxy: { createProxy(target: AsyncFunction, ...filters: unknown[]): AsyncFunction };
}

/** The method that each field must have. */
const METHODS = {
  filtersContextCreator: 'create',
  interceptorsContextCreator: 'create',
  interceptorsConsumer: 'intercept',
  externalErrorProxy: 'createProxy',
} as const satisfies { [Field in keyof NestInternals]: keyof NestInternals[Field] };

/** Returns the private fields. Throws `UNSUPPORTED` if this version of Nest lacks or hides one of them. */
export function internalsOf(contexts: ExternalContextCreator): NestInternals {
  for (const [field, method] of Object.entries(METHODS)) {
    if (typeof Reflect.get(Object(Reflect.get(contexts, field)), method) === 'function') continue;
    const detail = `handlers cannot run on the installed @nestjs/core, whose ExternalContextCreator lacks ${field}.${method}`;
    throw new TrunklineError('UNSUPPORTED', `${detail}; upgrade Trunkline, or use an earlier version of Nest`);
  }
  return contexts as unknown as NestInternals;
}

/** Returns a view of `target` with some members replaced. Nest's own object, which other libraries share, is unchanged. */
export function withOverrides<T extends object>(target: T, overrides: object): T {
  return Object.assign(Object.create(target) as T, overrides);
}

/** Replaces members of one of Nest's objects during `run`, which must be synchronous so that nothing else sees them. */
export function whileOverridden<T>(target: object, overrides: object, run: () => T): T {
  const before = Object.keys(overrides).map((name) => [name, Object.getOwnPropertyDescriptor(target, name)] as const);
  Object.assign(target, overrides);
  try {
    return run();
  } finally {
    for (const [name, own] of before) {
      if (own === undefined) Reflect.deleteProperty(target, name);
      else Object.defineProperty(target, name, own);
    }
  }
}
