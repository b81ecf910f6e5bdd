/** A listen or connect address: the `path` of a Unix socket, or `host` and `port` (0 picks a free port). */
export type Address = { readonly host: string; readonly port: number } | { readonly path: string };

/** Something that can be closed. Closing twice is allowed. */
export interface Closeable {
  close(): Promise<void>;
}

/** A listening socket. `address` contains the port that was chosen. */
export interface Listener extends Closeable {
  readonly address: Address;
}

/** The callbacks of a link's owner. `closed` is called exactly once, and nothing is called after it. */
export interface LinkEvents {
  /**
   * Delivers received bytes, split or merged arbitrarily. The receiver owns the memory: the network never writes to it
   * again, so views on it may be kept. The exception is {@link ConnectOptions.borrows}.
   */
  data(bytes: Uint8Array): void;
  /** All buffered writes have been sent: `pendingBytes` is 0 again. */
  drained(): void;
  /** The link has closed. `reason` is undefined after a graceful close. */
  closed(reason?: Error): void;
}

/** An open, bidirectional byte stream. */
export interface Link {
  /**
   * What to check if the peer disconnects before it has sent anything.
   *
   * @internal
   */
  readonly rejectionAdvice?: () => string;
  readonly remote: string;
  /** Must be called once, in the same event-loop tick in which the link was handed over. */
  open(events: LinkEvents): void;
  /**
   * Sends the chunks in order, without copying, so they must not change until `drained`. Writes from the same
   * event-loop tick are sent together. It never blocks: check `pendingBytes` for back-pressure.
   */
  write(chunks: readonly Uint8Array[]): void;
  /** Sends this tick's writes now, so that the peer can start on them. It calls no event. */
  flush?(): void;
  /** Bytes handed to `write` that the system has not taken yet. */
  readonly pendingBytes: number;
  /** Stops and resumes `data`: back-pressure towards the peer. */
  pause(): void;
  resume(): void;
  /** Sends the buffered writes, then closes. `destroy` closes immediately. */
  end(): void;
  destroy(): void;
  /** Like `destroy`, but the system also discards what it has not delivered, instead of retransmitting it for minutes. */
  reset?(): void;
}

export interface ConnectOptions {
  /** The receiver keeps no view after `data` returns, so the network may reuse its read buffer. */
  readonly borrows?: boolean;
  /**
   * With `borrows`: returns the buffer (never empty) into which the receiver wants the next bytes read, or undefined.
   * It is called after each `data`. Reading into that buffer saves the receiver a copy, but the network may ignore it,
   * so `data` must check where its bytes are.
   */
  readonly room?: () => Uint8Array | undefined;
}

/** The port for byte streams: TCP and Unix sockets in production, an in-process pair, or a simulated network. */
export interface Network {
  /** Rejects with a system error (`EADDRINUSE`, `EACCES`). */
  listen(address: Address, accept: (link: Link) => void): Promise<Listener>;
  /** Rejects with a system error (`ECONNREFUSED`), after `timeoutMs` at the latest. */
  connect(address: Address, timeoutMs: number, options?: ConnectOptions): Promise<Link>;
}
