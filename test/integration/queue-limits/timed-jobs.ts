import type { TrackedQueue } from '@trunkline/bus';
import type { Fleet } from './fleet.js';

/**
 * Sends delayed jobs, expiring ones and a set that holds both, which all compete with the scenario's backlog. Resolves
 * with a function that waits for them, and returns its checks.
 */
export async function sendTimedJobs(fleet: Fleet): Promise<() => Promise<Record<string, boolean>>> {
  const { environment, scenario, operator, kinds, timedStarts } = fleet;
  const { clock, periodMs, virtual } = environment;
  const common = { tenant: 'large', ...(scenario.tracked && { set: 'batch' }) };
  const spans = [2, 9].map((periods) => periods * periodMs);
  // A step of the server's clock may shift due times and expiries.
  const isExact = !scenario.actions.includes('stepClock');
  const delayOf = (ms: number): number => (isExact ? ms : 0);
  const sentMs = clock.monotonicMs();
  for (const ms of spans) {
    await operator.enqueue(kinds.timed, `delayed ${ms}`, { ...common, delayMs: delayOf(ms) });
    const expiresAt = new Date(clock.nowMs() + (virtual ? ms : ms + 1_000));
    await operator.enqueue(kinds.timed, `expiring ${ms}`, { ...common, expiresAt });
  }
  if (scenario.tracked)
    await operator.jobSet(fleet.queue as TrackedQueue<number>, 'batch').seal({ queue: kinds.timed, payload: 'final' });

  const startsOf = (name: string) =>
    timedStarts.filter((start) => start.name === name).map(({ atMs }) => atMs - sentMs);
  const expected = [...spans.map((ms) => `delayed ${ms}`), ...(scenario.tracked ? ['final'] : [])];
  return async () => {
    await fleet.passUntil(() => expected.every((name) => startsOf(name).length > 0));
    await fleet.pass(2);
    const isLate = (ms: number) => startsOf(`expiring ${ms}`).some((atMs) => atMs > ms);
    return {
      'delayed and final jobs run once': expected.every((name) => startsOf(name).length === 1),
      'no job starts early': spans.every((ms) => startsOf(`delayed ${ms}`).every((atMs) => atMs >= delayOf(ms) - 5)),
      'no expired job starts': !virtual || !isExact || !spans.some(isLate),
      'the final job follows the members': !scenario.tracked || timedStarts.at(-1)?.name === 'final',
    };
  };
}
