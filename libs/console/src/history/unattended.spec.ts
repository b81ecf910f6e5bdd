import { setImmediate } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { Reject, fixed, json, queue } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { sleep } from '@trunkline/kernel';
import { ManualClock } from '@trunkline/test-support';
import { startBus, startTestConsole } from '../../test/console-client.js';
import type { Overview } from '../overview/api-types.js';
import type { History } from './api-types.js';

const MINUTE_MS = 60_000;
const total = (values: History['failed']) => Math.round(values.reduce<number>((sum, value) => sum + (value ?? 0), 0));

it('records an incident long before the first request, and counts only the wait of jobs that could start', async () => {
  const clock = new ManualClock();
  const engine = memory({ clock });
  const bus = await startBus(engine, { service: 'shop', clock });
  const api = await startTestConsole({ bus, engine, clock });
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 500) {
      clock.advance(500);
      await setImmediate();
    }
  };
  try {
    const Mail = queue('mail', json<string>());
    bus.work(Mail, (to) => (to === '' ? Promise.reject(new Reject('no address')) : undefined));
    await bus.tenant(Mail, 'acme').pause();
    await bus.enqueue(Mail, 'held', { tenant: 'acme' });
    for (const to of ['ada', '', 'grace']) await bus.enqueue(Mail, to);
    const [Hooks, Busy] = ['hooks', 'busy'].map((name) =>
      queue(name, json(), { retry: { backoff: fixed(60 * MINUTE_MS) } }),
    );
    bus.work(Hooks!, () => Promise.reject(new Error('status 503')));
    await bus.tenant(Hooks!, 'down').setLimits({ rate: { count: 5, perMs: 1_000 } });
    for (const job of [1, 2, 3]) await bus.enqueue(Hooks!, job, { tenant: 'down', key: 'down' });
    await bus.tenant(Busy!, 'acme').pause();
    await bus.enqueue(Busy!, 0, { tenant: 'acme' });
    bus.work(Busy!, () => sleep(clock, 6 * MINUTE_MS), { concurrency: 1 });
    for (let job = 1; job <= 5; job++) await bus.enqueue(Busy!, job);
    await bus.enqueue(queue('log', json<string>(), { sharing: 'partitions' }), 'unserved');
    await pass(10 * MINUTE_MS);

    const { succeeded, failed, waitMs } = await api.get<History>('/queues/mail/history');
    expect({ succeeded: total(succeeded), failed: total(failed) }).toEqual({ succeeded: 2, failed: 1 });
    expect(waitMs[5]).toBe(0);
    for (const name of ['busy', 'log']) {
      const waitedMs = (await api.get<History>(`/queues/${name}/history`)).waitMs[6];
      expect(waitedMs).toBeGreaterThan(5 * MINUTE_MS);
      expect(waitedMs).toBeLessThanOrEqual(7 * MINUTE_MS);
    }
    const { problems, queues } = await api.get<Overview>('/overview');
    expect(problems.filter(({ kind }) => kind === 'old-waiting-job')).toMatchObject([
      { subject: 'busy', detail: expect.stringContaining('fully occupied') },
    ]);
    expect(Object.fromEntries(queues.map((each) => [each.name, each]))).toMatchObject({
      mail: { waiting: 1, oldestWaitingMs: 0, waitReason: 'The tenant acme is paused.' },
      hooks: { waiting: 3, oldestWaitingMs: 0, waitReason: expect.stringContaining('has 1 job in a backoff') },
      busy: { oldestWaitingMs: (await bus.backlog(Busy!)).oldestWaitingMs },
    });
  } finally {
    await api.close();
    await Promise.all([bus.close(), pass(MINUTE_MS)]);
  }
});
