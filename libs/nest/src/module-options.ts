import { ConfigurableModuleBuilder } from '@nestjs/common';
import type { BusOptions } from '@trunkline/bus';
import type { Clock, Random } from '@trunkline/kernel';
import type { GlobalEnhancers } from './global-enhancers.js';
import type { HandlerSettings } from './handler-settings.js';
import type { MetricsRegistry } from './metrics/prometheus.js';

/** What `TrunklineModule.forRoot` takes: what the bus takes, with Node's clock and dice as defaults. */
export interface TrunklineModuleOptions extends Omit<BusOptions, 'clock' | 'random' | 'observer'> {
  /** Missing: Node's. Tests give a virtual one. */
  readonly clock?: Clock;
  readonly random?: Random;
  /** Which of several buses this is. Missing: the one that `Bus` injects. */
  readonly name?: string;
  /** How long running handlers may take to finish when the application closes. Default 10,000. */
  readonly drainMs?: number;
  /**
   * Spans of what is sent and handled. Missing: when an OpenTelemetry SDK has registered itself before the module is made.
   * `true`: always, for an SDK that comes later; needs `@opentelemetry/api`.
   */
  readonly traces?: boolean;
  /**
   * Figures of the bus for Prometheus: in this registry, or with `true` in prom-client's default one. Missing: the same,
   * when prom-client is installed. `false`: none.
   */
  readonly metrics?: boolean | MetricsRegistry;
  /**
   * What the application's configuration says of handlers, over what their decorators say: `{ 'email.send': { concurrency:
   * 50 } }`. A name that no handler has fails at start-up.
   *
   * `{ 'email.send': { enabled: false } }` turns one handler off, and `false` turns all of them off, including schedules. The
   * bus still sends. Default: `true`, every handler as its decorator declares it.
   */
  readonly handlers?: boolean | Readonly<Record<string, HandlerSettings>>;
  /**
   * Whether the application's global guards, interceptors, pipes and filters run on this bus's handlers. `false` turns off all
   * of them, `{ guards: false }` one kind. Enhancers on a handler's class or method always run. Default: true.
   */
  readonly globalEnhancers?: boolean | GlobalEnhancers;
  /** Shows what messages this bus handles and sends, on the application's own HTTP server. Missing: nothing is served. */
  readonly asyncApi?: AsyncApiPage;
}

/** Where an application shows its messages, and under which title. */
export interface AsyncApiPage {
  /** `/asyncapi`: a page for people; for machines `/asyncapi.json`. As it stands: no global prefix comes before it. */
  readonly path: string;
  /** Missing: the service's name. */
  readonly title?: string;
  /** Of the document: yours to choose. Default `1.0.0`. */
  readonly version?: string;
  readonly description?: string;
}

/** What stands beside the options, also where they come from a factory. */
export interface ModuleExtras {
  /** Whether every module sees the bus without importing it. Default true. */
  isGlobal?: boolean;
  /** Which of several buses this is; must be known before the factory runs. */
  name?: string;
}

export const {
  ConfigurableModuleClass,
  MODULE_OPTIONS_TOKEN: MODULE_OPTIONS,
  OPTIONS_TYPE,
  ASYNC_OPTIONS_TYPE,
} = new ConfigurableModuleBuilder<TrunklineModuleOptions>({ moduleName: 'Trunkline' })
  .setClassMethodName('forRoot')
  .setExtras<ModuleExtras>({ isGlobal: true }, (definition) => definition)
  .build();
