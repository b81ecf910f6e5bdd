import { expect, it } from '@jest/globals';
import { ManualClock } from '@trunkline/test-support';
import { ClaimPacer } from './claim-pacer.js';

const STEP_MS = 0.25;
const RUN_MS = 5_000;

/** A member that claims whenever it may. Senders stop while `waitingMax` messages are unclaimed. */
function run(perMs: number, { waitingMax = Infinity, hasBacklog = false } = {}) {
  const clock = new ManualClock();
  const pacer = new ClaimPacer(clock, 8, () => {});
  let [waiting, claims, messages, pausedMs, longestPauseMs] = [0, 0, 0, 0, 0];
  for (let atMs = 0; atMs < RUN_MS; atMs += STEP_MS) {
    pausedMs = pacer.isPausing ? pausedMs + STEP_MS : 0;
    longestPauseMs = Math.max(longestPauseMs, pausedMs);
    clock.advance(STEP_MS);
    waiting = Math.min(waitingMax, waiting + perMs * STEP_MS);
    if (pacer.isPausing || waiting < 1) continue;
    const count = Math.floor(waiting);
    [waiting, claims, messages, pausedMs] = [waiting - count, claims + 1, messages + count, 0];
    pacer.claimed(count, hasBacklog);
  }
  return { perClaim: Math.round(messages / claims), longestPauseMs, keptShare: messages / (perMs * RUN_MS) };
}

it.each([
  { perMs: 0.25, perClaim: 1, longestPauseMs: 0 },
  { perMs: 0.75, perClaim: 3, longestPauseMs: 4 },
  { perMs: 2, perClaim: 8, longestPauseMs: 4 },
  { perMs: 20, perClaim: 158, longestPauseMs: 8 },
])('claims $perClaim at a time of $perMs messages a millisecond', ({ perMs, ...expected }) => {
  expect(run(perMs)).toMatchObject(expected);
});

it('never pauses during a backlog', () => {
  expect(run(20, { hasBacklog: true }).longestPauseMs).toBe(0);
});

it.each([
  { senders: 1, perMs: 2 },
  { senders: 4, perMs: 2 },
  { senders: 8, perMs: 8 },
])('hardly slows $senders senders that wait for each outcome', ({ senders, perMs }) => {
  expect(run(perMs, { waitingMax: senders }).keptShare).toBeGreaterThan(0.97);
});
