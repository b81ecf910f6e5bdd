import { Bus, type BusOptions, TrunklineError } from '@trunkline/bus';
import { BUS_OPTIONS, checkArrayOptions, combineObservers } from '@trunkline/bus/engine';
import type { Logger } from '@trunkline/kernel';
import { nodeVersionFault } from '@trunkline/platform';
import { drainMsOf } from './drain-option.js';
import { exposeMetrics } from '../metrics/prometheus.js';
import { registriesFor } from '../metrics/registries.js';
import type { TrunklineModuleOptions } from './module-options.js';
import { nestLogger } from './nest-logger.js';
import { sharedEngine } from './shared-engine.js';
import { openTelemetry } from '../traces/open-telemetry.js';
import { BusTracer } from '../traces/bus-tracer.js';

/** Creates a bus from module options, with Nest's logger as the default and an engine that can be shared. */
export function createBus(options: TrunklineModuleOptions): Bus {
  const versionError = nodeVersionFault(); // An old Node would otherwise fail later with an obscure error.
  if (versionError !== undefined) throw new TrunklineError('MISUSE', versionError);
  drainMsOf(options); // An invalid value would otherwise show only during a shutdown.
  const { service, engine, traces, metrics, logger = nestLogger() } = options;
  const ofBus = Object.fromEntries(Object.entries(options).filter(([name]) => name in BUS_OPTIONS));
  const all: BusOptions = { ...ofBus, service, engine: sharedEngine(engine), logger };
  const api = openTelemetry(traces);
  const bus = new Bus(api === undefined ? all : withTracing(all, logger, new BusTracer(api, all.engine)));
  exposeMetrics(registriesFor(metrics), bus);
  return bus;
}

/** The tracing interceptors come first, so that a rejection by another interceptor is part of the trace. */
function withTracing(options: BusOptions, logger: Logger, traces: BusTracer): BusOptions {
  checkArrayOptions('TrunklineModule', options, ['interceptors', 'sendInterceptors']);
  const { messageTrace } = traces;
  const observer = combineObservers([messageTrace, traces, options.observer ?? {}], logger);
  return {
    ...options,
    logger: messageTrace.logger(logger),
    observer: { ...observer, messageFailed: (...args) => messageTrace.run(() => observer.messageFailed?.(...args)) },
    interceptors: [traces.handling, ...(options.interceptors ?? [])],
    sendInterceptors: [traces.sending, ...(options.sendInterceptors ?? [])],
  };
}
