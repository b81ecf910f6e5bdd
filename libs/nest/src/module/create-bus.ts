import { Bus, type BusOptions, TrunklineError } from '@trunkline/bus';
import { combineObservers } from '@trunkline/bus/engine';
import { nodeClock, nodeRandom, nodeVersionFault } from '@trunkline/platform';
import { ISOLATED_BATCHES } from './async-context.js';
import { drainMsOf } from './drain-option.js';
import { exposeMetrics, registryFor } from '../metrics/prometheus.js';
import type { TrunklineModuleOptions } from './module-options.js';
import { nestLogger } from './nest-logger.js';
import { sharedEngine } from './shared-engine.js';
import { openTelemetry } from '../traces/open-telemetry.js';
import { BusTracer } from '../traces/bus-tracer.js';

/**
 * Creates a bus from module options, with Node's clock and random source as defaults and an engine that can be shared.
 */
export function createBus(options: TrunklineModuleOptions): Bus {
  const versionError = nodeVersionFault(); // An old Node would otherwise fail later with an obscure error.
  if (versionError !== undefined) throw new TrunklineError('MISUSE', versionError);
  drainMsOf(options); // An invalid value would otherwise show only during a shutdown.
  const { name: _name, drainMs: _drainMs, handlers: _handlers, asyncApi: _page, traces, metrics, ...given } = options;
  const { globalEnhancers: _globals, retryHttpExceptions: _retries, ...ofBus } = given;
  const { logger = nestLogger(), clock = nodeClock, random = nodeRandom, ...rest } = ofBus;
  const all: BusOptions = { ...rest, engine: sharedEngine(rest.engine), clock, random, logger };
  const api = openTelemetry(traces);
  const tracer = api && new BusTracer(api, all.engine);
  const observer = combineObservers([ISOLATED_BATCHES, tracer ?? {}, all.observer ?? {}], logger);
  const bus = new Bus({ ...(tracer === undefined ? all : withTracing(all, tracer)), observer });
  const registry = registryFor(metrics);
  if (registry !== undefined) exposeMetrics(registry, bus);
  return bus;
}

/** The tracing interceptors come first, so that a rejection by another interceptor is part of the trace. */
function withTracing(options: BusOptions, traces: BusTracer): BusOptions {
  return {
    ...options,
    interceptors: [traces.handling, ...(options.interceptors ?? [])],
    sendInterceptors: [traces.sending, ...(options.sendInterceptors ?? [])],
  };
}
