import type { BusEngine, EngineCapabilities } from '../../core/engine.js';

/** Every `BusEngine` has these. An engine with the deprecated interface may declare that it does not. */
export type BasicFeature = 'orderedByKey' | 'replay' | 'partitionedBroadcast' | 'isolatesDeliveries';

/** The key under which the adapter lists them. It is part of the capabilities, so that wrappers forward it. */
export const MISSING_FEATURES = Symbol.for('trunkline.missingFeatures');

export interface AdaptedCapabilities extends EngineCapabilities {
  readonly [MISSING_FEATURES]?: readonly BasicFeature[];
}

export function lacksFeature({ capabilities }: Pick<BusEngine, 'capabilities'>, feature: BasicFeature): boolean {
  return (capabilities as AdaptedCapabilities)[MISSING_FEATURES]?.includes(feature) === true;
}
