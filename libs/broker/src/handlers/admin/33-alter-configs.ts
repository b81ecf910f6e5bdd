import type { Logger } from '@trunkline/kernel';
import type { MetadataManager, QuorumMetadataLog } from '@trunkline/broker-metadata';
import { AlterConfigs } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';
import { alteredConfigs } from './altered-configs.js';

interface Dependencies {
  readonly logger: Logger;
  readonly metadata: MetadataManager;
  readonly quorum: QuorumMetadataLog | undefined;
}

/**
 * AlterConfigs (33), v0 to v2: replaces all overrides of a resource, so omitted configs revert to their defaults. The
 * change is in effect when the response is sent.
 *
 * A read-only broker config may be written back with its current value, which Kafka rejects.
 */
export const alterConfigs = handler<typeof AlterConfigs, Dependencies>({
  api: AlterConfigs,
  handle: async ({ resources, validateOnly }, components) => ({
    throttleTimeMs: 0,
    responses: await alteredConfigs(
      resources,
      ({ resourceName, configs }, type) => ({
        resource: { type, name: resourceName },
        mode: 'replace',
        changes: configs.map(({ name, value }) => ({ name, operation: 'set', value })),
      }),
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
