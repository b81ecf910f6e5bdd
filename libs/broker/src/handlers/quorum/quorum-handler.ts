import { ApiError, invariant, type Logger, type Crc32c } from '@trunkline/kernel';
import type { QuorumMetadataLog } from '@trunkline/broker-metadata';
import type { AnyApi, RequestOf, ResponseOf } from '@trunkline/kafka-protocol';
import { errorCode } from '@trunkline/kafka-protocol';
import type { RaftRequest, RaftResponse } from '@trunkline/broker-raft';
import type { BrokerConfig } from '../../config/broker-config.js';
import { type AnyHandler, handler } from '../../server/handler.js';
import { rejectRivalRequest } from '../../quorum/rival-quorum.js';
import type { RaftCodec } from '../../quorum/wire/raft-codec.js';

export interface Dependencies {
  readonly config: BrokerConfig;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
  readonly quorum: QuorumMetadataLog | undefined;
}

/** Passes a request to Raft. Rejects with ApiError NOT_LEADER_OR_FOLLOWER on a single node. */
export async function handleRaftRequest<A extends AnyApi, Request extends RaftRequest, Response extends RaftResponse>(
  codec: RaftCodec<A, Request, Response>,
  requested: RequestOf<A>,
  { quorum, config, crc32c, logger }: Dependencies,
): Promise<ResponseOf<A>> {
  if (quorum === undefined) throw new ApiError('NOT_LEADER_OR_FOLLOWER', 'this node runs without a quorum');
  const request = codec.readRequest(requested);
  rejectRivalRequest(quorum, request, logger);
  const response: RaftResponse = await quorum.handle(request);
  invariant(response.api === request.api, 'a response has the API of its request');
  return codec.writeResponse(response as Response, { listenerName: config.cluster.controllerListener, crc32c });
}

/** Creates the handler of a quorum API. `failed` builds a response that has only an error code. */
export function quorumHandler<A extends AnyApi, Request extends RaftRequest, Response extends RaftResponse>(
  codec: RaftCodec<A, Request, Response>,
  failed: (code: number, error: ApiError) => ResponseOf<A>,
  between?: 'nodes',
): AnyHandler<Dependencies> {
  return handler<A, Dependencies>({
    api: codec.api,
    ...(between !== undefined && { between }),
    handle: (requested, components) => handleRaftRequest(codec, requested, components),
    failed: (_request, error) => failed(errorCode(error.code), error),
  });
}
