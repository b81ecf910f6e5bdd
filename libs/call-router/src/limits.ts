/** The limits and times that every router applies. */
export const CALL_LIMITS = {
  /** The longest correlation id, and the longest id of a process. */
  idLengthMax: 128,
  /** The most slots of one responder. In addition, a responder may run as many requests in their parents' slots. */
  slotsMax: 10_000,
  /** The most requests of one call that are queued, or that wait for a responder to claim them after a reconnect. */
  waitingMax: 20_000,
  /** The most bytes that wait for a slot in all routers of one host. */
  queuedBytesMax: 128 * 1024 * 1024,
  /** How long a disconnected responder keeps its requests and keys. A live process reconnects well within it. */
  reattachMs: 1_000,
  /**
   * How long the router waits for a responder to claim a request after its caller has sent `find`. This allows for
   * responders that reach a new router later than the caller.
   */
  findMs: 5_000,
  /**
   * The router predicts a request's wait only after this many recent runs. That is half of the samples in `RunTimes`,
   * so the recent runs decide the median.
   */
  recentRunsMin: 16,
  /** If a backlog starts this long after the last run has ended, the earlier runs no longer count as recent. */
  recentRunsMs: 1_000,
  /** How often a host calls `CallRouter.tick` while `needsTicks` is true. */
  tickMs: 25,
} as const;
