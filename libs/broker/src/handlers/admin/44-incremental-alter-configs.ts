import { ApiError, type Logger } from '@trunkline/kernel';
import type { ConfigChange, ConfigOperation, MetadataManager, QuorumMetadataLog } from '@trunkline/broker-metadata';
import { IncrementalAlterConfigs, type IncrementalAlterConfigsRequest } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';
import { alteredConfigs } from './altered-configs.js';

interface Dependencies {
  readonly logger: Logger;
  readonly metadata: MetadataManager;
  readonly quorum: QuorumMetadataLog | undefined;
}

type Change = IncrementalAlterConfigsRequest['resources'][number]['configs'][number];

/** Indexed by Kafka's operation code. */
const OPERATIONS: readonly ConfigOperation[] = ['set', 'delete', 'append', 'subtract'];

/**
 * IncrementalAlterConfigs (44), v0 and v1: sets, deletes, appends to or subtracts from individual configs (KIP-339).
 * The change is in effect when the response is sent.
 *
 * A duplicated key or an unknown operation gets INVALID_REQUEST for the whole resource. A read-only broker config may
 * be written back with its current value, which Kafka rejects.
 */
export const incrementalAlterConfigs = handler<typeof IncrementalAlterConfigs, Dependencies>({
  api: IncrementalAlterConfigs,
  handle: async ({ resources, validateOnly }, components) => ({
    throttleTimeMs: 0,
    responses: await alteredConfigs(
      resources,
      ({ resourceName, configs }, type) => {
        const changes = changesOf(configs);
        if (changes instanceof ApiError) return changes;
        return { resource: { type, name: resourceName }, mode: 'incremental', changes };
      },
      validateOnly,
      components,
    ),
  }),
  failed: ({ resources }, error) => ({
    throttleTimeMs: 0,
    responses: resources.map(({ resourceType, resourceName }) => ({
      resourceType,
      resourceName,
      ...adminError(error),
    })),
  }),
});

function changesOf(configs: readonly Change[]): readonly ConfigChange[] | ApiError {
  const changes: ConfigChange[] = [];
  for (const { name, configOperation, value } of configs) {
    const operation = OPERATIONS[configOperation];
    if (operation === undefined) {
      return new ApiError('INVALID_REQUEST', `Unknown config operation ${configOperation}; expected 0 to 3`);
    }
    changes.push({ name, operation, value });
  }
  return changes;
}
