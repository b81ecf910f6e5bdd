import {
  type CanActivate,
  type ExceptionFilter,
  Logger,
  type NestInterceptor,
  type PipeTransform,
} from '@nestjs/common';
import type { ApplicationConfig } from '@nestjs/core';
import { misuse } from '../errors.js';
import type { InstanceWrapper } from '../discovery/explorer.js';
import type { ChangedResultLog } from './changed-result-log.js';
import { GlobalFailureLog } from './global-failure-log.js';
import { CONTEXT_TYPE } from './context-type.js';
import { whileOverridden, withOverrides } from './nest-internals.js';
import { isPreserved } from './outcome-interceptors.js';
import { keepingPlainPayloads } from './plain-payloads.js';
import { ReversedOutcomeLog } from './reversed-outcome-log.js';

/** Which kinds of global enhancers run on handlers. Default: true for each. */
export interface GlobalEnhancers {
  readonly guards?: boolean;
  readonly interceptors?: boolean;
  readonly pipes?: boolean;
  readonly filters?: boolean;
}

type Kind = keyof GlobalEnhancers;
type Getters = Record<string, () => readonly unknown[]>;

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

/** The handler whose pipeline is being created. */
export interface WatchedHandler {
  readonly label: string;
  /** Undefined if its return value is unused. */
  readonly results: ChangedResultLog | undefined;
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
  readonly #reversals = new ReversedOutcomeLog(CONTEXT_TYPE, isPreserved);
  readonly #option: boolean | GlobalEnhancers | undefined;
  #hasWarned = false;

  /** Throws `MISUSE` for an invalid `globalEnhancers` option. */
  constructor(config: ApplicationConfig, option: boolean | GlobalEnhancers | undefined) {
    if (option !== undefined && !isValid(option)) {
      throw misuse(
        `globalEnhancers must be true, false or an object of booleans for ${KINDS.join(', ')}, got ${JSON.stringify(option)}`,
      );
    }
    this.#config = config;
    this.#option = option;
    this.#enabled = KINDS.filter((kind) => (typeof option === 'boolean' ? option : option?.[kind]) !== false);
  }

  /** Names the guards and interceptors that run on handlers only because the option is unset. It warns at most once. */
  warnIfUnset(): void {
    if (this.#option !== undefined || this.#hasWarned) return;
    const names = (['guard', 'interceptor'] as const).flatMap((kind) => {
      const [singletons, scoped] = GETTERS[`${kind}s`];
      const scopedNames = this.#config
        [scoped]()
        .map(({ isFactory, metatype }) => (isFactory ? '(from a factory)' : metatype?.name));
      return [...this.#config[singletons]().map(nameOf), ...scopedNames].map((name) => `${kind} ${name}`);
    });
    if (names.length === 0) return;
    this.#hasWarned = true;
    new Logger('Trunkline').warn(
      `These global enhancers also run on message handlers: ${names.join(', ')}. ` +
        'If they were written for HTTP, set globalEnhancers: { guards: false, interceptors: false } in TrunklineModule. ' +
        'To keep them, set globalEnhancers: true. See docs/existing-app.md',
    );
  }

  /** The enabled enhancers that must be instantiated for each message. */
  scoped(): ScopedGlobal[] {
    return this.#enabled.flatMap((kind) => this.#config[GETTERS[kind][1]]().map((wrapper) => ({ kind, wrapper })));
  }

  /**
   * Runs `create`, which must create a pipeline synchronously, while Nest sees only the enabled enhancers. If `resolved` is
   * given, Nest uses those instances instead of looking up the scoped enhancers itself.
   */
  apply<T>(create: () => T, handler: WatchedHandler, resolved?: readonly ResolvedGlobal[]): T {
    const overrides: Getters = {};
    for (const kind of KINDS) {
      const wrap = (instance: unknown): unknown => this.#wrapped(kind, instance, handler);
      if (this.#enabled.includes(kind)) Object.assign(overrides, wrappedGlobals(this.#config, kind, wrap, resolved));
      else for (const getter of GETTERS[kind]) overrides[getter] = () => [];
    }
    return whileOverridden(this.#config, overrides, create);
  }

  #wrapped(kind: Kind, instance: unknown, { label, results }: WatchedHandler): unknown {
    if (kind === 'guards') return this.#failures.guard(instance as CanActivate);
    if (kind === 'pipes') return keepingPlainPayloads(instance as PipeTransform);
    const name = nameOf(instance);
    const mayReverse = isExplicit(this.#option, kind);
    if (kind === 'filters')
      return mayReverse ? instance : this.#reversals.filter(name, instance as ExceptionFilter, label);
    const logged = this.#failures.interceptor(instance as NestInterceptor);
    const watched = mayReverse ? logged : this.#reversals.interceptor(name, logged, label);
    return results?.watch(name, watched) ?? watched;
  }
}

/** Overrides for `config`, with which Nest sees each global enhancer of one kind through `wrap`. */
export function wrappedGlobals(
  config: ApplicationConfig,
  kind: Kind,
  wrap: (instance: unknown) => unknown,
  resolved?: readonly ResolvedGlobal[],
): Getters {
  const [singletons, scoped] = GETTERS[kind];
  const instances = (resolved ?? []).filter((each) => each.kind === kind).map(({ instance }) => instance);
  const all = [...config[singletons](), ...instances];
  const providers: readonly InstanceWrapper[] = resolved === undefined ? config[scoped]() : [];
  const wrapProvider = (provider: InstanceWrapper): InstanceWrapper => {
    const getInstanceByContextId: InstanceWrapper['getInstanceByContextId'] = (...args) => {
      const host = provider.getInstanceByContextId(...args);
      return host && { ...host, instance: wrap(host.instance) };
    };
    return withOverrides(provider, { getInstanceByContextId });
  };
  return { [singletons]: () => all.map(wrap), [scoped]: () => providers.map(wrapProvider) };
}

/** Whether the option enables a kind, rather than leaving it at its default. */
export function isExplicit(option: boolean | GlobalEnhancers | undefined, kind: Kind): boolean {
  return (typeof option === 'boolean' ? option : option?.[kind]) === true;
}

export function nameOf(instance: unknown): string {
  return instance?.constructor?.name ?? 'Object';
}

function isValid(option: unknown): boolean {
  if (typeof option !== 'object' || option === null) return typeof option === 'boolean';
  return Object.entries(option).every(
    ([kind, value]) => Object.hasOwn(GETTERS, kind) && (value === undefined || typeof value === 'boolean'),
  );
}
