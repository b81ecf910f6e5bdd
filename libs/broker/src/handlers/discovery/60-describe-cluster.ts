import { ApiError, type Random } from '@trunkline/kernel';
import { endPointOf, type MetadataManager, type QuorumMetadataLog } from '@trunkline/broker-metadata';
import { DescribeCluster, type DescribeClusterRequest, type ResponseOf, errorCode } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import { handler } from '../../server/handler.js';
import { CLUSTER_OPERATIONS } from './operations.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly random: Random;
  readonly metadata: MetadataManager;
  readonly quorum: QuorumMetadataLog | undefined;
}

const BROKERS = 1;
const CONTROLLERS = 2;

/**
 * DescribeCluster (60), v0 to v2: returns the cluster id, the brokers' addresses on this listener, and a broker that
 * accepts controller requests (any does). Fenced brokers are included on request (KIP-1073).
 *
 * The registered controllers and the active one (KIP-919) are returned only on the controller listener of a controller.
 * Other listeners, and a single node, return MISMATCHED_ENDPOINT_TYPE.
 */
export const describeCluster = handler<typeof DescribeCluster, Dependencies>({
  api: DescribeCluster,
  early: true,
  handle: (request, components, { listenerName }) => {
    const operations = request.includeClusterAuthorizedOperations && {
      clusterAuthorizedOperations: CLUSTER_OPERATIONS,
    };
    const response =
      request.endpointType === CONTROLLERS
        ? controllers(components, listenerName)
        : brokers(request, components, listenerName);
    return {
      throttleTimeMs: 0,
      errorCode: 0,
      clusterId: components.metadata.image.clusterId,
      ...response,
      ...operations,
    };
  },
  failed: (_request, error) => ({
    throttleTimeMs: 0,
    errorCode: errorCode(error.code),
    errorMessage: error.detail,
    clusterId: '',
    brokers: [],
  }),
});

type Endpoints = Pick<ResponseOf<typeof DescribeCluster>, 'endpointType' | 'controllerId' | 'brokers'>;

function brokers(request: DescribeClusterRequest, { metadata, random }: Dependencies, listenerName: string): Endpoints {
  if (request.endpointType !== BROKERS) {
    throw new ApiError('UNSUPPORTED_ENDPOINT_TYPE', `Unknown endpoint type ${request.endpointType}`);
  }
  const all = [...metadata.image.brokers.values()].flatMap((broker) => {
    const endPoint = endPointOf(broker, listenerName);
    if (endPoint === undefined || (broker.fenced && !request.includeFencedBrokers)) return [];
    const { id: brokerId, rack, fenced: isFenced } = broker;
    return [{ brokerId, host: endPoint.host, port: endPoint.port, rack, isFenced }];
  });
  const alive = all.filter(({ isFenced }) => !isFenced);
  const controller = alive[alive.length > 1 ? random.below(alive.length) : 0];
  return { endpointType: BROKERS, controllerId: controller?.brokerId ?? -1, brokers: all };
}

function controllers({ metadata, quorum, config }: Dependencies, listenerName: string): Endpoints {
  const { cluster } = config;
  const names = config.text('controller.listener.names')?.split(',') ?? [cluster.controllerListener];
  if (quorum === undefined || !cluster.isController || !names.includes(listenerName)) {
    throw new ApiError(
      'MISMATCHED_ENDPOINT_TYPE',
      'This is a broker listener; send the request to a controller listener',
    );
  }
  const all = [...metadata.image.controllers.values()].flatMap((controller) => {
    const { id: brokerId } = controller;
    const endpoint = endPointOf(controller, listenerName);
    if (endpoint === undefined) return [];
    return [{ brokerId, host: endpoint.host, port: endpoint.port, rack: null, isFenced: false }];
  });
  const brokers = all.toSorted((left, right) => left.brokerId - right.brokerId);
  return { endpointType: CONTROLLERS, controllerId: metadata.role.leaderId, brokers };
}
