import type { Random } from '@trunkline/kernel';
import type { ConfigsImage } from '../image/image.js';
import { CONFIG_RESOURCE_TYPES, type ConfigRecord } from '../records.js';

/**
 * The secret is a config of a broker that cannot exist. No request can read or change it, and storing it needs no new
 * kind of record.
 */
const RESOURCE = 'scram';
const NAME = 'decoy.secret';

/** The cluster's random key for the salts of unknown SCRAM users. Undefined until the cluster has had a user. */
export function scramDecoySecret(configs: ConfigsImage): string | undefined {
  return configs.of(CONFIG_RESOURCE_TYPES.broker, RESOURCE).get(NAME);
}

export function decoySecretRecord(random: Random): ConfigRecord {
  const value = random.uuid() + random.uuid();
  return { kind: 'config', resourceType: CONFIG_RESOURCE_TYPES.broker, resourceName: RESOURCE, name: NAME, value };
}
