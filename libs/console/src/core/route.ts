/** A request that has passed the security checks. All its values are untrusted. */
export interface RouteRequest {
  /** The decoded `:name` segments of the route's path. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: URLSearchParams;
  /** The parsed JSON body of an action. */
  readonly body: unknown;
  /** Aborted when the client disconnects or the console closes. */
  readonly signal: AbortSignal;
}

/** A GET request that changes nothing. Its result is sent as JSON. */
export interface QueryRoute {
  readonly kind: 'query';
  /** Relative to `/api`, such as `/queues/:name`. */
  readonly path: string;
  handle(request: RouteRequest): unknown;
}

/** A GET request that changes nothing. Each value is sent as a server-sent event, as fast as the client reads. */
export interface StreamRoute {
  readonly kind: 'stream';
  readonly path: string;
  handle(request: RouteRequest): AsyncIterable<unknown>;
}

/** A POST request. It is logged, and rejected in read-only mode. */
export interface ActionRoute {
  readonly kind: 'action';
  readonly path: string;
  /** The request is rejected unless its body has `confirm: true`. */
  readonly isDestructive: boolean;
  handle(request: RouteRequest): unknown;
}

export type Route = QueryRoute | StreamRoute | ActionRoute;

/** An error whose message is meant for the console's user. */
export class HttpError extends Error {
  override readonly name = 'HttpError';

  constructor(
    readonly status: number,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
  }
}

/** The error for a subject that a list lacks: 404, or 503 if the list is incomplete and the subject may exist. */
export function notListed(subject: string, whyIncomplete: string | undefined): HttpError {
  if (whyIncomplete === undefined) return new HttpError(404, `There is no ${subject}.`);
  return new HttpError(503, `The ${subject} cannot be looked up: ${whyIncomplete}`);
}
