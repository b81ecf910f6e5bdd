// The goals that more than one suite reports. See `Report.add` for their form.

/** Warmed-up calls against Nest's Redis transport. */
export const CALL_GOALS = {
  p50: { atMost: 1, aim: 0.75 },
  p99: { aim: 1.2 },
  perSecond: { aimAtLeast: 1.5 },
};

/** Paced calls on three nodes against one. */
export const CLUSTER_CALL_GOALS = {
  pacedP50: { atMost: 1.6, aim: 1.15 },
  pacedP99: { atMost: 1.8, aim: 1.2 },
};

/** Throughput against an earlier commit. */
export const RELEASE_GOAL = { atLeast: 0.95, aim: 1 };

/** Untracked empty jobs per second at concurrency 50, against BullMQ. */
export const EMPTY_JOBS_GOAL = { atLeast: 4, aim: 10 };
