import { BROKER_AUTHENTICATION_CONFIGS } from './broker-authentication-configs.js';
import { BROKER_AUTHORIZATION_CONFIGS } from './broker-authorization-configs.js';
import { BROKER_CLUSTER_CONFIGS } from './broker-cluster-configs.js';
import { BROKER_GROUP_CONFIGS } from './broker-group-configs.js';
import { BROKER_LOG_CONFIGS } from './broker-log-configs.js';
import { BROKER_NETWORK_CONFIGS } from './broker-network-configs.js';
import { BROKER_REPLICATION_CONFIGS } from './broker-replication-configs.js';
import { definitions } from './definition.js';

/**
 * Every supported broker config, by its Kafka name. `flush`, `flush.interval.ms`, `max.partitions`,
 * `auto.create.topics.per.second` and the `trunkline.*` configs exist only in Trunkline.
 *
 * This is a subset of Apache Kafka's configs: those that tools read and those that this broker uses.
 */
export const BROKER_CONFIG_DEFINITIONS = definitions(
  BROKER_NETWORK_CONFIGS,
  BROKER_CLUSTER_CONFIGS,
  BROKER_REPLICATION_CONFIGS,
  BROKER_LOG_CONFIGS,
  BROKER_GROUP_CONFIGS,
  BROKER_AUTHENTICATION_CONFIGS,
  BROKER_AUTHORIZATION_CONFIGS,
);
