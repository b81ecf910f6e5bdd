import {
  type CanActivate,
  type ExceptionFilter,
  Logger,
  type NestInterceptor,
  type PipeTransform,
} from '@nestjs/common';
import type { ApplicationConfig } from '@nestjs/core';
import type { InstanceWrapper } from '../discovery/explorer.js';
import { TrunklineExceptionInterceptor } from '../exception-interceptor.js';
import { isSerializer, listAdvice, riskWithout, serializingItems } from './class-serializer.js';
import type { ChangedResultLog } from './changed-result-log.js';
import { ENHANCER_KINDS } from './declared-enhancers.js';
import { GlobalFailureLog } from './global-failure-log.js';
import {
  type GlobalsOption,
  KINDS,
  type Kind,
  checkGlobalsOption,
  classOf,
  isExplicit,
  isList,
  isListed,
  settingOf,
} from './globals-option.js';
import { CONTEXT_TYPE } from './context-type.js';
import { whileOverridden, withOverrides } from './nest-internals.js';
import { isPreserved } from './outcome-interceptors.js';
import { keepingPlainPayloads } from './plain-payloads.js';
import { ReversedOutcomeLog } from './reversed-outcome-log.js';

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
  /** Whether it responds to a streaming call. */
  readonly isStream: boolean;
}

/** The methods through which Nest reads the global enhancers of each kind. */
const GETTERS = {
  guards: ['getGlobalGuards', 'getGlobalRequestGuards'],
  interceptors: ['getGlobalInterceptors', 'getGlobalRequestInterceptors'],
  pipes: ['getGlobalPipes', 'getGlobalRequestPipes'],
  filters: ['getGlobalFilters', 'getGlobalRequestFilters'],
} as const satisfies Record<Kind, readonly (keyof ApplicationConfig)[]>;

/** The global enhancers that run on the handlers of one bus. */
export class SelectedGlobals {
  readonly #config: ApplicationConfig;
  readonly #enabled: readonly Kind[];
  readonly #failures = new GlobalFailureLog((kind) => this.remedy(kind));
  readonly #reversals = new ReversedOutcomeLog(CONTEXT_TYPE, isPreserved);
  readonly #option: GlobalsOption | undefined;
  #hasWarned = false;

  /** Throws `MISUSE` for an invalid `globalEnhancers` option. */
  constructor(config: ApplicationConfig, option: GlobalsOption | undefined) {
    checkGlobalsOption(option);
    this.#config = config;
    this.#option = option;
    this.#enabled = KINDS.filter((kind) => isList(option) || settingOf(option, kind) !== false);
  }

  /** Names the guards and interceptors that run on handlers only because the option is unset. It warns at most once. */
  warnIfUnset(): void {
    if (this.#option !== undefined || this.#hasWarned) return;
    const names = (['guard', 'interceptor'] as const).flatMap((kind) => {
      const [singletons, scoped] = GETTERS[`${kind}s`];
      const scopedNames = this.#config
        [scoped]()
        .map(({ isFactory, metatype }) => (isFactory ? '(from a factory)' : metatype?.name));
      const instances = this.#config[singletons]().filter((each) => !isOnlyForRoutes(each));
      return [...instances.map(nameOf), ...scopedNames].map((name) => `${kind} ${name}`);
    });
    if (names.length === 0) return;
    this.#hasWarned = true;
    const remedy =
      this.#serializers().length === 0
        ? 'set globalEnhancers: { guards: false, interceptors: false } in TrunklineModule'
        : this.remedy('interceptor');
    new Logger('Trunkline').warn(
      `These global enhancers also run on message handlers: ${names.join(', ')}. ` +
        `If they were written for HTTP, ${remedy}. ` +
        'To keep them, set globalEnhancers: true. See node_modules/trunkline/docs/existing-app.md',
    );
  }

  /** The end of a warning, which says how to keep a global enhancer away from handlers. */
  remedy(kind: 'guard' | 'interceptor'): string {
    const serializers = kind === 'interceptor' ? this.#serializers() : [];
    const risk = serializers.map((type) => `. Without ${type.name}, ${riskWithout(type)}`).join('');
    if (isList(this.#option)) return `remove it from globalEnhancers in TrunklineModule${risk}`;
    if (serializers.length === 0) return `set globalEnhancers: { ${kind}s: false } in TrunklineModule`;
    return `${listAdvice(serializers)}${risk}`;
  }

  /** The global serializers that are turned off together with all other interceptors. */
  skippedSerializers(): Function[] {
    return this.#enabled.includes('interceptors') ? [] : this.#serializers();
  }

  /** The listed serializers that the application has not registered. A scoped factory may create any of them. */
  missingSerializers(): Function[] {
    if (!isList(this.#option) || this.#config.getGlobalRequestInterceptors().some(({ isFactory }) => isFactory))
      return [];
    const registered = this.#serializers();
    return this.#option.filter(
      (listed) => isSerializer(listed) && !registered.some((type) => isListed([listed], type)),
    );
  }

  #serializers(): Function[] {
    return [...new Set(this.#classesOf('interceptors').filter(isSerializer))];
  }

  /** The class of a scoped enhancer that comes from a factory is unknown until the factory runs. */
  #classesOf(kind: Kind): Function[] {
    const [singletons, scoped] = GETTERS[kind];
    const classes = [...this.#config[singletons]().map(classOf), ...this.#config[scoped]().map(providedClass)];
    return classes.filter((type) => type !== undefined);
  }

  /** The enabled enhancers that must be instantiated for each message. */
  scoped(): ScopedGlobal[] {
    const option = this.#option;
    const all = this.#enabled.flatMap((kind) => this.#config[GETTERS[kind][1]]().map((wrapper) => ({ kind, wrapper })));
    if (!isList(option)) return all;
    // A factory may need an HTTP request, so it runs only if a listed class can have no other source.
    const known = KINDS.flatMap((kind) => this.#classesOf(kind));
    const unknown = option.filter((listed) => !known.some((type) => isListed([listed], type)));
    const factoryKinds = unknown.flatMap(possibleKindsOf);
    return all.filter(({ kind, wrapper }) =>
      wrapper.isFactory ? factoryKinds.includes(kind) : isListed(option, providedClass(wrapper)),
    );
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

  /** Like `apply`, but Nest sees no global enhancer. */
  hide<T>(create: () => T): T {
    return withoutGlobals(this.#config, create);
  }

  /** Undefined for an enhancer that the option's list lacks. */
  #wrapped(kind: Kind, instance: unknown, { label, results, isStream }: WatchedHandler): unknown {
    const option = this.#option;
    if (isList(option) && !isListed(option, classOf(instance))) return undefined;
    if (isOnlyForRoutes(instance)) return undefined;
    if (kind === 'guards') return this.#failures.guard(instance as CanActivate);
    if (kind === 'pipes') return keepingPlainPayloads(instance as PipeTransform);
    const name = nameOf(instance);
    const mayReverse = isExplicit(option, kind, instance);
    if (kind === 'filters')
      return mayReverse ? instance : this.#reversals.filter(name, instance as ExceptionFilter, label);
    const serializes = isSerializer(classOf(instance));
    if (serializes && isStream && isList(option)) return serializingItems(instance as NestInterceptor);
    const logged = this.#failures.interceptor(instance as NestInterceptor);
    const watched = mayReverse ? logged : this.#reversals.interceptor(name, logged, label);
    // A serializer is meant to change results.
    return serializes || results === undefined ? watched : results.watch(name, watched);
  }
}

/** Overrides for `config`, with which Nest sees each global enhancer of one kind through `wrap`. Undefined hides it. */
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
      const instance = host && wrap(host.instance);
      return instance === undefined ? (undefined as never) : { ...host, instance }; // Nest skips a missing host.
    };
    return withOverrides(provider, { getInstanceByContextId });
  };
  return {
    [singletons]: () => all.map(wrap).filter((each) => each !== undefined),
    [scoped]: () => providers.map(wrapProvider),
  };
}

/** Runs `create`, which must create a pipeline synchronously, while Nest sees no global enhancer or pre-request hook. */
export function withoutGlobals<T>(config: ApplicationConfig, create: () => T): T {
  const getters = [...Object.values(GETTERS).flat(), 'getGlobalPreRequestHooks'];
  return whileOverridden(config, Object.fromEntries(getters.map((name) => [name, () => []])), create);
}

/** A class whose method is a property of its instances can be of any kind. */
function possibleKindsOf(type: Function): readonly Kind[] {
  const kinds = ENHANCER_KINDS.filter(({ method }) => method in type.prototype).map(({ kind }) => `${kind}s` as const);
  return kinds.length > 0 ? kinds : KINDS;
}

/** It has no effect on a handler, but would keep it off the fast path. */
function isOnlyForRoutes(instance: unknown): boolean {
  return classOf(instance) === TrunklineExceptionInterceptor;
}

function providedClass({ isFactory, metatype }: InstanceWrapper): Function | undefined {
  return isFactory ? undefined : (metatype ?? undefined);
}

export function nameOf(instance: unknown): string {
  return instance?.constructor?.name ?? 'Object';
}
