/** What the first rung makes a message wait, ms. Each next one doubles it. */
const FIRST_TIER_MS = 50;

/** Rungs, and so partitions of the delay log: the last one waits 29 hours. */
export const TIERS = 22;

/** How late a message may be so that it needs fewer rungs: this part of its delay, at most a second. */
const SLACK_FRACTION = 0.005;
const SLACK_MAX_MS = 1_000;

/** A message's next stop on the ladder. */
export interface Tier {
  /** Partition of the delay log. */
  readonly index: number;
  /** When it leaves the rung. */
  readonly readyAtMs: number;
}

/** How late a message with that delay may be, ms: far below what is promised (100 ms and 1 %). */
export function slackOf(delayMs: number): number {
  return Math.min(SLACK_MAX_MS, delayMs * SLACK_FRACTION);
}

/**
 * Where a message waits next. Everybody on a rung waits equally long, so that who came first is ready first, and a log is
 * all the memory it takes: nothing has to be sorted, however many wait and for however long. A delay is a sum of rungs,
 * four on average.
 */
export function nextTier(nowMs: number, dueAtMs: number, slackMs: number): Tier {
  const remainingMs = Math.max(1, dueAtMs - nowMs); // It may have fallen due on its way here.
  // The smallest rung that is long enough; on the last one, those that wait longer go round again.
  const enough = Math.max(0, Math.ceil(Math.log2(remainingMs / FIRST_TIER_MS)));
  const isLast = enough === 0 || (enough < TIERS && waitOf(enough) <= remainingMs + slackMs);
  if (isLast) return { index: enough, readyAtMs: dueAtMs };
  const index = Math.min(enough - 1, TIERS - 1);
  return { index, readyAtMs: nowMs + waitOf(index) };
}

function waitOf(tier: number): number {
  return FIRST_TIER_MS * 2 ** tier;
}
