import { nodeId } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { ControllerRegistration } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';

interface Dependencies {
  readonly metadata: MetadataManager;
}

/**
 * ControllerRegistration (70), v0: a starting controller registers its endpoints and supported feature levels
 * (KIP-919). Responds once that is committed. A build that does not support the cluster's levels gets
 * UNSUPPORTED_VERSION.
 */
export const controllerRegistration = handler<typeof ControllerRegistration, Dependencies>({
  api: ControllerRegistration,
  between: 'nodes',
  handle: async ({ controllerId, incarnationId, listeners: endPoints, features }, { metadata }) => {
    const registration = { controllerId: nodeId(controllerId), incarnationId, endPoints, features };
    await metadata.submit((controller) => controller.registerController(registration));
    return { throttleTimeMs: 0, ...adminError(undefined) };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, ...adminError(error) }),
});
