/** The response of `/api/status`. */
export interface ConsoleStatus {
  /** The engine's name, such as `kafka` or `redis`. */
  readonly engine: string;
  /** What the console is connected to, without credentials. */
  readonly target: string;
  readonly isReadOnly: boolean;
  /** Null while the broker responds. */
  readonly outage: Outage | null;
}

export interface Outage {
  readonly sinceMs: number;
  readonly reason: string;
  /** The name of the unreachable part of a combined engine. */
  readonly engine?: string;
}

/** The body of an error response, and the data of a stream's `failure` event. */
export interface ErrorBody {
  readonly status: number;
  readonly message: string;
  /** The code of a bus or Kafka error, or `TOKEN_REQUIRED`. */
  readonly code?: string;
}
