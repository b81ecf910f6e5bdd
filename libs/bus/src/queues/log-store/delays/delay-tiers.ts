/** The wait of the first tier. Each further tier doubles it. */
const FIRST_TIER_MS = 50;

/** The number of tiers, which is the partition count of a delay log. The last tier waits 29 hours. */
export const TIERS = 22;

/** A message may be late by this fraction of its delay, at most a second, so that it needs fewer tiers. */
const SLACK_FRACTION = 0.005;
const SLACK_MAX_MS = 1_000;

/** The tier in which a message waits next. */
export interface Tier {
  /** Partition of the delay log. */
  readonly index: number;
  /** When it leaves the tier. */
  readonly readyAtMs: number;
}

/** How many milliseconds late a message with this delay may be. Far below the documented bound of 100 ms plus 1 %. */
export function slackOf(delayMs: number): number {
  return Math.min(SLACK_MAX_MS, delayMs * SLACK_FRACTION);
}

/**
 * Chooses the next tier. All messages in a tier wait equally long, so they become ready in log order. Nothing has to be
 * sorted or held in memory, however many messages wait and for however long. A delay is a sum of tiers, four on
 * average.
 */
export function nextTier(nowMs: number, dueAtMs: number, slackMs: number): Tier {
  const remainingMs = Math.max(1, dueAtMs - nowMs); // It may have become due in the meantime.
  // The smallest tier that is long enough. A message that needs more than the last tier passes through it again.
  const enough = Math.max(0, Math.ceil(Math.log2(remainingMs / FIRST_TIER_MS)));
  const isLast = enough === 0 || (enough < TIERS && waitOf(enough) <= remainingMs + slackMs);
  if (isLast) return { index: enough, readyAtMs: dueAtMs };
  const index = Math.min(enough - 1, TIERS - 1);
  return { index, readyAtMs: nowMs + waitOf(index) };
}

function waitOf(tier: number): number {
  return FIRST_TIER_MS * 2 ** tier;
}
