import { afterEach, expect, it } from '@jest/globals';
import type { AnnouncedHandler, AnnouncedOutcomes } from '@trunkline/bus/engine';
import { memory } from '@trunkline/engine-memory';
import { announce, announcedHandler, announcement, outcomes } from '../../test/announcements.js';
import { Resources } from '../../test/overview-scenario.js';
import type { Overview } from './api-types.js';

const resources = new Resources();
afterEach(() => resources.close());

/** The announcements of a process, 20 s apart and ending now, with these totals. */
function reports(service: string, totals: AnnouncedOutcomes[], kind: AnnouncedHandler['kind'] = 'work', number = 1) {
  return [outcomes(0), ...totals].map((attempts, at) =>
    announcement(service, {
      instance: `${service}-${number}`,
      intervalMs: 20_000,
      sentAtMs: Date.now() - (totals.length - at) * 20_000,
      handlers: [announcedHandler(service, { kind, attempts })],
    }),
  );
}

async function problemsAfter(...processes: object[][]) {
  const server = await resources.console(memory());
  await announce(server.engine, ...processes.flat());
  for await (const { problems, unchecked } of server.events<Overview>('/overview/live')) {
    if (unchecked.length > 0) continue;
    const failing = problems.filter(({ kind }) => kind.endsWith('-failing'));
    return failing.map(({ severity, action, detail }) => `${severity} ${action.href} ${detail}`);
  }
  throw new Error('the stream ended');
}

const idle = (total: AnnouncedOutcomes) => Array.from({ length: 6 }, () => total);

it('judges the recent share of failures, of a service and of each instance', async () => {
  const problems = await problemsAfter(
    reports('after-successes', [...idle(outcomes(100_000)), outcomes(100_000, { Error: 30 })]),
    reports('cancelled', [outcomes(0, { ABORTED: 50 })], 'respondStream'),
    reports('few', [outcomes(0, { Error: 4 })]),
    reports('low-share', [outcomes(900, { Error: 100 })]),
    reports('one-instance', [outcomes(1_000)]),
    reports('one-instance', [outcomes(0, { ENOSPC: 20 })], 'work', 2),
    reports('rarely-called', idle(outcomes(0, { Error: 5 })), 'respond'),
    reports('recovered', [...idle(outcomes(0, { Error: 500 })), outcomes(20, { Error: 500 })]),
    reports('third', [outcomes(20, { Error: 3, TIMED_OUT: 7 })], 'subscribe'),
  );
  expect(problems).toEqual([
    'critical /queues/after-successes 30 of 30 attempts failed in the last 60 seconds, with Error.',
    'critical /calls/rarely-called 5 of 5 requests failed in the last 5 minutes, with Error.',
    'warning /queues/one-instance In 1 of 2 instances. 20 of 20 attempts failed just now in one-instance-2, with ENOSPC.',
    'warning /map?node=service%3Athird 10 of 30 attempts failed in the last 60 seconds, with TIMED_OUT, Error.',
  ]);
});
