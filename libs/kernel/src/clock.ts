/** A scheduled timer. Cancelling it twice, or after it has fired, does nothing. */
export interface Timer {
  cancel(): void;
}

/** The port for time: the system clock in production, a virtual clock in the simulation. */
export interface Clock {
  /** Wall clock, milliseconds since 1970. May jump; use it for timestamps that people and clients see. */
  nowMs(): number;
  /** Monotonic milliseconds from an arbitrary origin. Use it for timeouts and durations. */
  monotonicMs(): number;
  /** Runs `run` once, `delayMs` from now or a little later, never inside this call. Does not keep a process alive. */
  after(delayMs: number, run: () => void): Timer;
}
