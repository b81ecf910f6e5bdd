import type { CanActivate, NestInterceptor } from '@nestjs/common';
import type { ApplicationConfig } from '@nestjs/core';
import { misuse } from '../errors.js';
import type { InstanceWrapper } from '../discovery/explorer.js';
import type { ChangedResultLog } from './changed-result-log.js';
import { GlobalFailureLog } from './global-failure-log.js';
import { whileOverridden, withOverrides } from './nest-internals.js';

/** Which kinds of global enhancers run on handlers. Default: true for each. */
export interface GlobalEnhancers {
  readonly guards?: boolean;
  readonly interceptors?: boolean;
  readonly pipes?: boolean;
  readonly filters?: boolean;
}

type Kind = keyof GlobalEnhancers;

/** A global enhancer that is request-scoped or transient. */
export interface ScopedGlobal {
  readonly kind: Kind;
  readonly wrapper: InstanceWrapper;
}

/** The instance of a {@link ScopedGlobal} for one message. */
export interface ResolvedGlobal {
  readonly kind: Kind;
  readonly instance: unknown;
}

/** The methods through which Nest reads the global enhancers of each kind. */
const GETTERS = {
  guards: ['getGlobalGuards', 'getGlobalRequestGuards'],
  interceptors: ['getGlobalInterceptors', 'getGlobalRequestInterceptors'],
  pipes: ['getGlobalPipes', 'getGlobalRequestPipes'],
  filters: ['getGlobalFilters', 'getGlobalRequestFilters'],
} as const satisfies Record<keyof GlobalEnhancers, readonly (keyof ApplicationConfig)[]>;

const KINDS = Object.keys(GETTERS) as readonly Kind[];

/** The global enhancers that run on the handlers of one bus. */
export class SelectedGlobals {
  readonly #config: ApplicationConfig;
  readonly #enabled: readonly Kind[];
  readonly #failures = new GlobalFailureLog();

  /** Throws `MISUSE` for an invalid `globalEnhancers` option. */
  constructor(config: ApplicationConfig, option: boolean | GlobalEnhancers = true) {
    if (!isValid(option)) {
      throw misuse(
        `globalEnhancers must be true, false or an object of booleans for ${KINDS.join(', ')}, got ${JSON.stringify(option)}`,
      );
    }
    this.#config = config;
    this.#enabled = KINDS.filter((kind) => (typeof option === 'boolean' ? option : option[kind]) !== false);
  }

  /** The enabled enhancers that must be instantiated for each message. */
  scoped(): ScopedGlobal[] {
    return this.#enabled.flatMap((kind) => this.#config[GETTERS[kind][1]]().map((wrapper) => ({ kind, wrapper })));
  }

  /**
   * Runs `create`, which must create a pipeline synchronously, while Nest sees only the enabled enhancers. If `resolved` is
   * given, Nest uses those instances instead of looking up the scoped enhancers itself.
   */
  apply<T>(create: () => T, results: ChangedResultLog | undefined, resolved?: readonly ResolvedGlobal[]): T {
    const overrides: Record<string, () => readonly unknown[]> = {};
    for (const kind of KINDS) {
      const isEnabled = this.#enabled.includes(kind);
      const [singletons, scoped] = GETTERS[kind];
      const instances = (resolved ?? []).filter((each) => each.kind === kind).map(({ instance }) => instance);
      const all = isEnabled ? [...this.#config[singletons](), ...instances] : [];
      const wrappers = isEnabled && resolved === undefined ? this.#config[scoped]() : [];
      overrides[singletons] = () => all.map((instance) => this.#logged(kind, instance, results));
      overrides[scoped] = () => wrappers.map((wrapper) => this.#loggedWrapper(kind, wrapper, results));
    }
    return whileOverridden(this.#config, overrides, create);
  }

  #logged(kind: Kind, instance: unknown, results: ChangedResultLog | undefined): unknown {
    if (kind === 'guards') return this.#failures.guard(instance as CanActivate);
    if (kind !== 'interceptors') return instance;
    const interceptor = instance as NestInterceptor;
    const logged = this.#failures.interceptor(interceptor);
    return results?.watch(interceptor?.constructor?.name, logged) ?? logged;
  }

  #loggedWrapper(kind: Kind, wrapper: InstanceWrapper, results: ChangedResultLog | undefined): InstanceWrapper {
    const getInstanceByContextId: InstanceWrapper['getInstanceByContextId'] = (...args) => {
      const host = wrapper.getInstanceByContextId(...args);
      return host && { ...host, instance: this.#logged(kind, host.instance, results) };
    };
    return withOverrides(wrapper, { getInstanceByContextId });
  }
}

function isValid(option: unknown): boolean {
  if (typeof option !== 'object' || option === null) return typeof option === 'boolean';
  return Object.entries(option).every(
    ([kind, value]) => Object.hasOwn(GETTERS, kind) && (value === undefined || typeof value === 'boolean'),
  );
}
