import { ApiError } from '@trunkline/kernel';
import type { CreateTopics as MakeTopics, MetadataManager, NewTopic } from '@trunkline/broker-metadata';
import { CreateTopics, errorName } from '@trunkline/kafka-protocol';
import type { AdminGate } from '../core/admin-gate.js';
import type { PeerRequest } from '../peers/peers.js';
import type { Forwarding } from '../server/forwarding.js';
import type { ActiveController } from './active-controller.js';
import { ownRequestContext } from '../server/own-request-context.js';

type CreateTopicsResult = {
  readonly topics: readonly { name: string; errorCode: number; errorMessage: string | null }[];
};

const VERSION = CreateTopics.versions[1];
/** The timeout in the forwarded request. */
const TIMEOUT_MS = 10_000;

const OWN = ownRequestContext(VERSION);

/** Creates topics for this broker through the active controller, and waits for the change to reach all brokers. */
export function createTopicsViaController(
  metadata: MetadataManager,
  active: ActiveController,
  forwarding: Forwarding,
  gate: AdminGate,
): MakeTopics {
  const create: MakeTopics = async (wanted) => {
    if (metadata.role.isActive) {
      const outcomes = await metadata.submit((controller) => controller.createTopics(wanted));
      await active.waitForPropagation();
      return outcomes;
    }
    const response = (await forwarding.forward(CreateTopics, requestOf(wanted), OWN)) as CreateTopicsResult;
    return response.topics.map(({ name, errorCode, errorMessage }) => ({
      name,
      error: errorCode === 0 ? undefined : new ApiError(errorName(errorCode), errorMessage ?? ''),
    }));
  };
  return (wanted) => gate.run(() => create(wanted));
}

function requestOf(wanted: readonly NewTopic[]): PeerRequest<typeof CreateTopics> {
  return {
    topics: wanted.map(({ name, partitionCount, replicationFactor, assignments, configs }) => ({
      name,
      numPartitions: partitionCount,
      replicationFactor,
      assignments,
      configs,
    })),
    timeoutMs: TIMEOUT_MS,
    validateOnly: false,
  };
}
