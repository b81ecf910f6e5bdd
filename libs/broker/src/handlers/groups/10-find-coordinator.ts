import { ApiError } from '@trunkline/kernel';
import {
  FindCoordinator,
  type FindCoordinatorRequest,
  type FindCoordinatorResponse,
  errorCode,
} from '@trunkline/kafka-protocol';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { handler } from '../../server/handler.js';
import type { ShardEndpoint } from '../../groups/shard-host.js';
import { partitionError } from '../../core/partition-error.js';
import type { Shares } from '../../share/shares.js';
import type { TransactionCoordinator } from '../../transactions/transaction-coordinator.js';

interface Dependencies {
  readonly groups: GroupCoordinator;
  readonly shares: Shares;
  readonly transactions: TransactionCoordinator;
}

const KEY_TYPES = { group: 0, transaction: 1, share: 2 } as const;

/** From this version on, a request may name several keys (KIP-699). */
const BATCH_SINCE = 4;
/** From this version on, a key may be a share partition (KIP-932). */
const SHARE_SINCE = 6;

type Coordinator = NonNullable<FindCoordinatorResponse['coordinators']>[number];

/**
 * FindCoordinator (10), v0 to v6: returns the address of a group, transaction or share coordinator on the client's listener.
 *
 * The first request creates the internal topic and waits for it. Kafka returns COORDINATOR_NOT_AVAILABLE until then,
 * which a client that does not retry never gets past. An empty group id has a coordinator too. Up to v3 there is one
 * key; from v4 there are several, each with its own error.
 *
 * An unsupported key type gets INVALID_REQUEST, so that the client fails instead of retrying indefinitely.
 */
export const findCoordinator = handler<typeof FindCoordinator, Dependencies>({
  api: FindCoordinator,
  async handle(request, components, { apiVersion, listenerName }) {
    if (request.keyType === KEY_TYPES.share && apiVersion < SHARE_SINCE) {
      throw new ApiError('INVALID_REQUEST', `share coordinators need version ${SHARE_SINCE}`);
    }
    if (apiVersion < BATCH_SINCE) return single(await find(request.key, request.keyType, components, listenerName));
    const coordinators = await Array.fromAsync(request.coordinatorKeys, (key) =>
      find(key, request.keyType, components, listenerName),
    );
    return { coordinators };
  },
  failed: (request, error, { apiVersion }) => {
    if (apiVersion < BATCH_SINCE) return single(errorResult(request.key, error));
    return { coordinators: keysOf(request).map((key) => errorResult(key, error)) };
  },
});

function keysOf({ coordinatorKeys }: FindCoordinatorRequest): readonly string[] {
  return coordinatorKeys;
}

async function find(
  key: string,
  keyType: number,
  components: Dependencies,
  listenerName: string,
): Promise<Coordinator> {
  try {
    const { nodeId, host, port } = await locate(key, keyType, components, listenerName);
    return { key, errorCode: 0, errorMessage: '', nodeId, host, port };
  } catch (reason) {
    return errorResult(key, partitionError(reason));
  }
}

function locate(key: string, keyType: number, components: Dependencies, listenerName: string): Promise<ShardEndpoint> {
  if (keyType === KEY_TYPES.group) return components.groups.find(key, listenerName);
  if (keyType === KEY_TYPES.transaction) return components.transactions.find(key, listenerName);
  if (keyType === KEY_TYPES.share) return components.shares.coordinator.find(key, listenerName);
  throw new ApiError('INVALID_REQUEST', `unknown coordinator type ${keyType}`);
}

function errorResult(key: string, error: ApiError): Coordinator {
  return { key, errorCode: errorCode(error.code), errorMessage: error.detail, nodeId: -1, host: '', port: -1 };
}

/** Up to v3, the error message of a success is the string NONE, as in Kafka. */
function single(found: Coordinator): FindCoordinatorResponse {
  const { errorCode: code, errorMessage, nodeId, host, port } = found;
  return { errorCode: code, errorMessage: code === 0 ? 'NONE' : (errorMessage ?? null), nodeId, host, port };
}
