import type { BrokerImage } from '../image/image.js';
import type { StaticBrokerConfig } from './effective.js';

/**
 * Adds a broker's id and advertised listeners to its static config, even if they were derived from other settings or
 * from free ports. Tools read these configs and may write them back.
 */
export function withBrokerFacts(statics: StaticBrokerConfig, broker: BrokerImage | undefined): StaticBrokerConfig {
  if (broker === undefined) return statics;
  const advertised = broker.endPoints.map(({ name, host, port }) => `${name}://${host}:${port}`);
  const facts = new Map([
    ['node.id', String(broker.id)],
    ['broker.id', String(broker.id)],
    ['advertised.listeners', advertised.join()],
  ]);
  return { ...statics, nodeId: broker.id, values: new Map([...facts, ...statics.values]) };
}
