import { resolve } from 'node:path';
import { type EngineCapabilities, TrunklineError } from '@trunkline/bus/engine';
import { DATA_DIR, type EmbeddedOptions } from './options.js';

/**
 * A single broker always has its coordinator. In a cluster, groups need time to re-form after the coordinator fails.
 */
const EMPTY_GROUP_MS = { alone: 1_000, several: 10_000 };

const notStarted = (): Promise<never> => Promise.reject(new TrunklineError('CLOSED', 'the engine is not started'));

/** What every embedded broker supports. The inner engine learns these only once it has connected. */
export const KNOWN_BEFORE_START: Partial<EngineCapabilities> = {
  dedupes: true,
  transactions: true,
  rates: { acquire: notStarted, spend: notStarted },
  permits: { update: notStarted },
};

/** All capabilities of the inner Kafka engine, except those that do not hold for a broker in this process. */
export function embeddedCapabilities(inner: EngineCapabilities, options: EmbeddedOptions): EngineCapabilities {
  const { durable: _durable, retriableStart: _retriableStart, asBuffer: _asBuffer, ...forwarded } = inner;
  const { plan: _plan, ...admin } = inner.admin;
  const emptyGroupMs = EMPTY_GROUP_MS['nodes' in options ? 'several' : 'alone'];
  const isDurable = (options.memory ?? false) === false;
  return {
    ...forwarded,
    ...(isDurable && { durable: true }),
    embedded: isDurable ? { dataDir: resolve(options.dataDir ?? DATA_DIR) } : {},
    members: { ...inner.members, emptyGroupMs },
    admin,
  };
}
