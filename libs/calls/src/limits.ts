/** The limits and times that every router applies. */
export const CALL_LIMITS = {
  /** The longest correlation id, and the longest id of a process. */
  idLengthMax: 128,
  /** The most slots of one responder. It may run as many borrowing requests again. */
  slotsMax: 10_000,
  /** The most requests of one call that wait for a slot or for a claim. */
  waitingMax: 20_000,
  /** The most bytes that wait for a slot in all routers of one host. */
  queuedBytesMax: 128 * 1024 * 1024,
  /** A longer remaining time is cut to this. */
  remainingMsMax: 2 ** 31 - 1,
  /** How long a disconnected responder keeps its requests and keys. A live process reconnects well within it. */
  reattachMs: 1_000,
  /** How long a request that a caller looks for waits for a claim. It covers responders that find a new router later. */
  findMs: 5_000,
  /** A wait is predicted from at least this many recent runs: half of the samples, so they decide the median. */
  recentRunsMin: 16,
  /** Runs stop being recent when a backlog starts this long after the last of them. */
  recentRunsMs: 1_000,
  /** How often a host calls `tick` while a router needs that. */
  tickMs: 25,
} as const;
