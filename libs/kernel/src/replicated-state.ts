/** The result of a request handler: the records to append, and the response to send once they are committed. */
export interface Decision<Record, Response> {
  readonly records: readonly Record[];
  readonly response: Response;
}

/**
 * State that is derived from a log. Only `replay` changes it; request handlers read it and return a decision.
 *
 * The same records in the same order produce the same state, on every node and after every restart.
 */
export interface ReplicatedState<Record> {
  replay(record: Record): void;
}
