import { setImmediate } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { Reject, json, queue } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { ManualClock } from '@trunkline/testing';
import { startBus, startTestConsole } from '../../test/console-client.js';
import type { Overview } from '../overview/api-types.js';
import type { History } from './api-types.js';

const MINUTE_MS = 60_000;
const total = (values: History['failed']) => Math.round(values.reduce<number>((sum, value) => sum + (value ?? 0), 0));

it('records an incident long before the first request, and attributes the wait to the paused tenant', async () => {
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
    await bus.enqueue(queue('log', json<string>(), { sharing: 'partitions' }), 'unserved');
    await pass(10 * MINUTE_MS);

    const { succeeded, failed, waitMs } = await api.get<History>('/queues/mail/history');
    expect({ succeeded: total(succeeded), failed: total(failed) }).toEqual({ succeeded: 2, failed: 1 });
    expect(waitMs[5]).toBeGreaterThan(4 * MINUTE_MS);
    expect(waitMs[5]).toBeLessThanOrEqual(6 * MINUTE_MS);
    expect((await api.get<History>('/queues/log/history')).waitMs[5]).toBeGreaterThan(4 * MINUTE_MS);
    const { problems } = await api.get<Overview>('/overview');
    expect(problems.filter(({ kind }) => kind === 'old-waiting-job').map(({ detail }) => detail)).toContain(
      'The tenant acme is paused. In all, 1 job is waiting.',
    );
  } finally {
    await api.close();
    await Promise.all([bus.close(), pass(MINUTE_MS)]);
  }
});
