import type { ApiError } from '@trunkline/kernel';
import { type AnyApi, type RequestOf, type ResponseOf, advertisedVersions } from '@trunkline/kafka-protocol';
import type { RequestContext } from './request-context.js';

/** Returned by Produce with acks=0: the client expects no response, so none is written. */
export const NO_RESPONSE = Symbol('no response');
/** Returned by Produce with acks=0 after an error: closing the connection is the only way to inform the client. */
export const CLOSE_CONNECTION = Symbol('close the connection');

/** Returned in place of a response to close the connection, and to log why. */
export class RejectedRequest {
  constructor(readonly why: string) {}
}

export type HandlerResponse<A extends AnyApi> = ResponseOf<A> | typeof NO_RESPONSE | typeof CLOSE_CONNECTION;

/**
 * The handler of one API. Each has its own file, and is listed in `handler-table.ts`, from which ApiVersions is
 * derived. `Dependencies` names the components of the broker that it uses.
 */
export interface ApiHandler<A extends AnyApi, Dependencies = unknown> {
  readonly api: A;
  /** The range that ApiVersions advertises, if it differs from Apache Kafka's. */
  readonly advertised?: readonly [number, number];
  /**
   * Whether requests of a connection may start while earlier overlapping ones are pending, so that a client's in-flight
   * produces share an fdatasync. `handle` must then do everything that depends on order synchronously. Default: false,
   * so a request starts after the previous response, as in Kafka.
   */
  readonly overlaps?: boolean;
  /**
   * Marks an inter-node API. ApiVersions advertises it only to nodes, and it is served before clients are, because
   * nodes need each other to start.
   */
  readonly between?: 'nodes';
  /** Served before clients are, because nodes need it during startup. Clients may use it too. */
  readonly early?: true;
  /** The heap that each array element of a request is estimated to take, which bounds their number. Default: 512. */
  readonly elementHeapBytes?: number;
  /** Whether a connection in push mode may subscribe to this API. See `RequestContext.subscription`. */
  readonly subscribable?: true;
  /**
   * Handles a request, synchronously or with a promise. Hot paths are synchronous, so an append and the fetches that it
   * wakes take one tick. The connection writes responses in request order.
   */
  handle(
    request: RequestOf<A>,
    components: Dependencies,
    context: RequestContext,
  ): HandlerResponse<A> | Promise<HandlerResponse<A>>;
  /**
   * Builds the response for an ApiError thrown by `handle`. Most APIs have one error code, and some one per partition.
   */
  failed(request: RequestOf<A>, error: ApiError, context: RequestContext): HandlerResponse<A>;
}

/**
 * A handler with its request and response types erased, as kept in the list of handlers.
 * Without a type argument, it can be inspected but not run.
 */
export interface AnyHandler<Dependencies = never> extends Omit<ApiHandler<AnyApi>, 'handle' | 'failed'> {
  /** A property, because the compiler would not check the parameters of a method strictly. */
  readonly handle: (request: unknown, components: Dependencies, context: RequestContext) => unknown;
  failed(request: unknown, error: ApiError, context: RequestContext): unknown;
}

/** Infers and checks a handler's types from its API, and then erases them. */
export function handler<A extends AnyApi, Dependencies = unknown>(
  definition: ApiHandler<A, Dependencies>,
): AnyHandler<Dependencies> {
  return definition as AnyHandler<Dependencies>;
}

/** The versions that ApiVersions advertises for a handler. */
export function shownVersions({ advertised, api }: Pick<AnyHandler, 'advertised' | 'api'>): readonly [number, number] {
  return advertised ?? advertisedVersions(api) ?? api.versions;
}

/**
 * The advertised versions that have a schema, and are therefore served. Produce advertises 0 to 13 and serves 3 to 13.
 */
export function servedVersions(of: Pick<AnyHandler, 'advertised' | 'api'>): readonly [number, number] {
  const shown = shownVersions(of);
  return [Math.max(shown[0], of.api.versions[0]), Math.min(shown[1], of.api.versions[1])];
}
