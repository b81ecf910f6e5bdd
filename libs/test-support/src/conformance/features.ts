import type { EngineCapabilities } from '@trunkline/bus/engine';

/** An engine's capabilities as flags, by which the suite selects its tests. */
export type EngineFeatures = Readonly<ReturnType<typeof featuresOf>>;

export function featuresOf(capabilities: EngineCapabilities) {
  return {
    durable: capabilities.durable === true,
    orderedByKey: true,
    multiProcess: capabilities.multiProcess === true,
    replay: true,
    partitionedBroadcast: true,
    nativeDelay: capabilities.nativeDelay === true,
    dedupes: capabilities.dedupes === true,
    transactions: capabilities.transactions === true,
    globalRates: capabilities.rates !== undefined,
    globalConcurrency: capabilities.permits !== undefined,
  };
}
