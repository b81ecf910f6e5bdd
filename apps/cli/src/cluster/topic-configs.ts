import type { Admin, CallOptions, ConfigEntry } from '@trunkline/kafka-client';
import { valuesOfExisting } from './partitions.js';

export const MIN_ISR = 'min.insync.replicas';

/** Reads some configs of each topic that still exists. */
export async function readTopicConfigs(
  admin: Admin,
  topics: Iterable<string>,
  names: readonly string[],
  options: CallOptions = {},
): Promise<Map<string, ReadonlyMap<string, ConfigEntry>>> {
  const resources = [...new Set(topics)].map((name) => ({ type: 'topic', name }) as const);
  const described = await admin.configs.describe(resources, { ...options, names });
  return new Map(valuesOfExisting(described.map((configs, { name }) => [name, configs] as const)));
}
