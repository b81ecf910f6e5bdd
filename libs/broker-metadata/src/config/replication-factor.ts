import type { NodeId } from '@trunkline/kernel';
import type { ConfigsImage } from '../image/image.js';
import { brokerValues, CONFIG_SOURCES, type StaticBrokerConfig } from './effective.js';
import { brokerNumber } from './topic-config.js';

interface Registrations {
  readonly size: number;
  get(id: NodeId): unknown;
}

/** The part of the metadata that determines a default replication factor. */
export interface ClusterState {
  readonly configs: ConfigsImage;
  readonly brokers: Registrations;
  readonly controllers: Registrations;
}

/**
 * The effective value of a replication factor setting. Its default is capped at the number of brokers.
 *
 * A voter that has never registered counts as a broker. Otherwise a topic that is created while a new cluster is still
 * starting would keep too few replicas permanently.
 */
export function replicationFactorSetting(
  { configs, brokers, controllers }: ClusterState,
  statics: StaticBrokerConfig,
  name: 'default.replication.factor' | 'offsets.topic.replication.factor',
): number {
  const factor = brokerNumber(configs, statics, name);
  if (brokerValues(configs, statics, [name])[0]?.source !== CONFIG_SOURCES.default) return factor;
  const awaited = (statics.voterIds ?? []).filter((id) => (brokers.get(id) ?? controllers.get(id)) === undefined);
  return Math.max(1, Math.min(factor, brokers.size + awaited.length));
}
