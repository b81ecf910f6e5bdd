import { type DynamicModule, Module, type Provider } from '@nestjs/common';
import { ApplicationConfig, DiscoveryModule, HttpAdapterHost, ModulesContainer } from '@nestjs/core';
import { ExternalContextCreator } from '@nestjs/core/helpers/external-context-creator.js';
import { Bus, type BusOptions, type Contract, TrunklineError } from '@trunkline/bus';
import { nodeClock, nodeRandom, nodeVersionFault } from '@trunkline/platform';
import { ServedDocument } from './async-api/served-document.js';
import { withIsolatedBatches } from './async-context.js';
import { HandlerBinder } from './binder.js';
import { DEFAULT_BUS } from './contract-metadata.js';
import { SelectedGlobals } from './global-enhancers.js';
import { HandlerRunner } from './handler-runner.js';
import { TrunklineHealthIndicator } from './health.js';
import { TrunklineConsumersModule } from './lifecycle-modules.js';
import {
  type ASYNC_OPTIONS_TYPE,
  ConfigurableModuleClass,
  MODULE_OPTIONS,
  type OPTIONS_TYPE,
  type TrunklineModuleOptions,
} from './module-options.js';
import { exposeMetrics, registryFor } from './metrics/prometheus.js';
import { nestLogger } from './nest-logger.js';
import { sharedEngine } from './shared-engine.js';
import { openTelemetry } from './traces/open-telemetry.js';
import { Traces } from './traces/traces.js';
import { busToken } from './tokens.js';
import { DIRECT, WIRING, type Wiring } from './wiring.js';

/**
 * Trunkline in a Nest application. Import it once with `forRoot` or `forRootAsync`, or once for each `name` of several
 * buses. `Bus` is then injectable everywhere, and `@Subscribe`, `@Work` and `@Respond` work on providers and controllers.
 *
 * The bus sends from every lifecycle hook. Handlers start after the last `onApplicationBootstrap`, before the application
 * listens, and have stopped before the first `onModuleDestroy`. Start-up fails when a handler is misused or, without
 * `connectInBackground`, when the engine is unreachable. Call `app.enableShutdownHooks()`, or SIGTERM ends the process
 * without waiting for handlers.
 */
@Module({})
export class TrunklineModule extends ConfigurableModuleClass {
  static override forRoot(options: typeof OPTIONS_TYPE): DynamicModule {
    return withBus(super.forRoot(options), options.name, options.isGlobal);
  }

  static override forRootAsync(options: typeof ASYNC_OPTIONS_TYPE): DynamicModule {
    return withBus(super.forRootAsync(options), options.name, options.isGlobal);
  }

  /**
   * Declares the contracts that a feature sends to: their channels are made when the application starts, and two meanings
   * of one name are found then, not with the first message. Handlers declare theirs by themselves.
   */
  static forFeature(contracts: readonly Contract[], bus: string = DEFAULT_BUS): DynamicModule {
    const declared: Provider = {
      provide: Symbol('trunkline:feature'),
      inject: [busToken(bus)],
      useFactory: (of: Bus) => {
        of.declare(contracts);
        return contracts;
      },
    };
    return { module: TrunklineFeatureModule, providers: [declared] };
  }
}

/** Where `forFeature` puts its contracts. */
@Module({})
export class TrunklineFeatureModule {}

function withBus(definition: DynamicModule, name: string = DEFAULT_BUS, isGlobal = true): DynamicModule {
  const token = busToken(name);
  const bus: Provider = {
    provide: token,
    inject: [MODULE_OPTIONS, WIRING],
    useFactory: (options: TrunklineModuleOptions, wiring: Wiring) => {
      const made = makeBus(wiring.options(options));
      wiring.made(made);
      return made;
    },
  };
  const binder: Provider = {
    provide: HandlerBinder,
    inject: [token, MODULE_OPTIONS, WIRING, ModulesContainer, ExternalContextCreator, ApplicationConfig],
    useFactory: (
      of: Bus,
      options: TrunklineModuleOptions,
      wiring: Wiring,
      modules: ModulesContainer,
      contexts: ExternalContextCreator,
      config: ApplicationConfig,
    ) => {
      const runner = new HandlerRunner(contexts, modules, new SelectedGlobals(config, options.globalEnhancers));
      return new HandlerBinder(of, { ...options, name }, wiring, runner);
    },
  };
  const page: Provider = {
    provide: ServedDocument,
    inject: [token, MODULE_OPTIONS, WIRING, HttpAdapterHost],
    useFactory: (of: Bus, options: TrunklineModuleOptions, wiring: Wiring, host: HttpAdapterHost) =>
      new ServedDocument(of, options, wiring, host),
  };
  return {
    ...definition,
    global: isGlobal,
    imports: [...(definition.imports ?? []), DiscoveryModule, TrunklineConsumersModule],
    providers: [
      ...(definition.providers ?? []),
      { provide: WIRING, useValue: DIRECT },
      bus,
      binder,
      page,
      TrunklineHealthIndicator,
    ],
    exports: [...(definition.exports ?? []), token, TrunklineHealthIndicator],
  };
}

/** The bus of these options, with Node's clock and dice, and an engine that others in the process may use too. */
export function makeBus(options: TrunklineModuleOptions): Bus {
  const fault = nodeVersionFault(); // Or the first thing that is missing fails somewhere, and says nothing of it.
  if (fault !== undefined) throw new TrunklineError('MISUSE', fault);
  const { name: _name, drainMs: _drainMs, handlers: _handlers, asyncApi: _page, traces, metrics, ...given } = options;
  const { globalEnhancers: _globals, logger = nestLogger(), clock = nodeClock, random = nodeRandom, ...rest } = given;
  const all: BusOptions = { ...rest, engine: sharedEngine(rest.engine), clock, random, logger };
  const api = openTelemetry(traces);
  const observed = api === undefined ? all : traced(all, new Traces(api, all.engine.name));
  const bus = new Bus({ ...observed, observer: withIsolatedBatches(observed.observer) });
  const registry = registryFor(metrics);
  if (registry !== undefined) exposeMetrics(registry, bus);
  return bus;
}

/** The spans are outermost: an interceptor that refuses a message stands in its trace. */
function traced(options: BusOptions, traces: Traces): BusOptions {
  return {
    ...options,
    interceptors: [traces.handling, ...(options.interceptors ?? [])],
    sendInterceptors: [traces.sending, ...(options.sendInterceptors ?? [])],
    observer: traces,
  };
}
