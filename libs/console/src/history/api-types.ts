/** One value for each step, oldest first. `null` means that nothing was measured. The last step is incomplete. */
export interface History {
  /** The start of the first step, in milliseconds since the epoch. */
  readonly fromMs: number;
  readonly stepMs: number;
  /** The attempts of jobs, or the requests of a call. A report that spans two steps is divided between them. */
  readonly succeeded: readonly (number | null)[];
  readonly failed: readonly (number | null)[];
  /** For a queue, the highest age of a waiting job. For a call, the mean duration of a request. */
  readonly waitMs: readonly (number | null)[];
}
