import { ApiError, type NodeId } from '@trunkline/kernel';
import type { AnyApi, Decoded, Encodable } from '@trunkline/kafka-protocol';

/** A request to a peer. Fields with a default may be omitted. */
export type PeerRequest<A extends AnyApi> = Encodable<A['request']>;
/** A decoded response from a peer, with every field present. Byte fields are views on memory that the caller owns. */
export type PeerResponse<A extends AnyApi> = Decoded<A['response']>;

/** The options of one request to a peer. */
export interface PeerRequestOptions {
  /** The time from the call to the response, including connecting. */
  readonly timeoutMs: number;
  /** A shorter limit on the time until the response starts to arrive. Default: `timeoutMs`. */
  readonly firstByteMs?: number | undefined;
  /** The name of the connection to use. Each node has one per name, so that a parked fetch cannot block a heartbeat. */
  readonly connectionName: string;
  /** Stops waiting for the response. The request may still have been sent. */
  readonly signal?: AbortSignal;
  /**
   * Returns a buffer of exactly `bytes` bytes for the response; default: a new one. Called at most once, before the
   * request settles. The buffer may still be written to after a rejection.
   */
  readonly into?: (bytes: number) => Uint8Array;
}

/**
 * Sends requests to the other nodes of the cluster by node id.
 *
 * A rejected request may still have been processed, so retry only requests that are safe to repeat.
 */
export interface Peers {
  /**
   * Sends a request to a node. Requests on one connection arrive and complete in the order in which they were sent.
   *
   * Rejects with {@link PeerGone} if there is no connection or it closes before the response, and with {@link
   * PeerSilent} after `timeoutMs`. Rejects with ApiError UNSUPPORTED_VERSION if the nodes have no version of the API in
   * common, and THROTTLING_QUOTA_EXCEEDED if too many requests are pending. `request` must not change until the call
   * settles.
   */
  request<A extends AnyApi>(
    nodeId: NodeId,
    api: A,
    request: PeerRequest<A>,
    options: PeerRequestOptions,
  ): Promise<PeerResponse<A>>;
  /**
   * Registers a listener for connections that close or cannot be established. `refused` means that the port was closed.
   */
  onLost(listener: (nodeId: NodeId, refused: boolean) => void): void;
}

/** There is no connection to a node, or it closed before the response. The request may have been processed. */
export class PeerGone extends ApiError<'NETWORK_EXCEPTION'> {
  constructor(
    readonly nodeId: NodeId,
    why: string,
    /** The connection was refused, so the node's process has exited. */
    readonly refused: boolean,
    options?: ErrorOptions,
  ) {
    super('NETWORK_EXCEPTION', `node ${nodeId} ${why}`, options);
    this.name = 'PeerGone';
  }
}

/** A node did not respond in time. The request may have been processed. */
export class PeerSilent extends ApiError<'REQUEST_TIMED_OUT'> {
  constructor(
    readonly nodeId: NodeId,
    what: string,
    timeoutMs: number,
  ) {
    super('REQUEST_TIMED_OUT', `node ${nodeId} did not respond to ${what} within ${Math.ceil(timeoutMs)} ms`);
    this.name = 'PeerSilent';
  }
}
