import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, it, jest } from '@jest/globals';
import { TrunklineError } from '@trunkline/bus';
import { describeUnless, freePort, until, whyLeftOut } from '@trunkline/test-support';
import { JobAppender } from '../../../../../libs/engine-redis/src/jobs/job-appender.js';
import { Proxy } from '../../../../e2e/cluster/proxy.js';
import { numbered } from '../../redis-fixture.js';
import { drain, fixture, job, keyOf, openQueue } from './redis-job-store-fixture.js';

describeUnless(whyLeftOut('redis-server'), 'a job that is sent while an earlier one is unacknowledged', () => {
  afterEach(() => void jest.restoreAllMocks());

  async function start() {
    const server = await fixture.server();
    const proxy = new Proxy(await freePort(), server.port);
    await proxy.start();
    fixture.defer(() => proxy.close());
    const { engine } = await openQueue({ url: `redis://127.0.0.1:${proxy.port}` });
    await engine.publish([job('first')]);
    const stored = async () => (await drain(await (await openQueue(server)).join())).slice(1);
    return { server, proxy, stored, send: (value: string) => engine.publish([job(value)]) };
  }

  it.each(['arrive', 'are lost'])('is stored without waiting, and once if the responses %s', async (fate) => {
    const { server, proxy, send, stored } = await start();
    const sends: Promise<void>[] = [];
    proxy.set('client', { to: { kind: 'pass' }, back: { kind: 'hold' } });
    const values = numbered('job', 8);
    for (const value of values) {
      await sleep(2);
      sends.push(send(value));
      await until(`Redis has ${value}`, () => Number(server.cli('xlen', keyOf('log'))) > sends.length, 4_000);
    }
    sends.push(send('last'));
    if (fate === 'are lost') proxy.cut('client');
    proxy.heal();
    await Promise.all(sends);
    expect(await stored()).toEqual([...values, 'last']);
  });

  it.each([
    ['ENGINE_UNAVAILABLE', ['a', 'b', 'c', 'd']],
    ['ENGINE_REFUSED', ['b', 'c', 'd']],
  ] as const)('does not overtake one that fails with %s', async (code, expected) => {
    const { send, stored } = await start();
    const firstAttempt = Promise.withResolvers<never>();
    const append = jest.spyOn(JobAppender.prototype, 'append').mockReturnValueOnce(firstAttempt.promise);
    const acknowledged: string[] = [];
    const sends: Promise<unknown>[] = [];
    for (const value of ['a', 'b', 'c', 'd']) {
      await sleep(2);
      sends.push(send(value).then(() => acknowledged.push(value)));
      await until(`${value} is sent`, () => append.mock.calls.length === sends.length, 4_000);
    }
    await Promise.allSettled(append.mock.results.slice(1).map(({ value }) => value));
    firstAttempt.reject(new TrunklineError(code, 'rejected'));
    await Promise.allSettled(sends);
    expect({ acknowledged, stored: await stored() }).toEqual({ acknowledged: expected, stored: expected });
  });

  it('keeps its position while connections break, Redis forgets its scripts, and it rejects writes', async () => {
    const { server, proxy, send, stored } = await start();
    const slow = { kind: 'pass', delayMs: 1 } as const;
    proxy.set('client', { to: slow, back: slow });
    const faults = [
      () => proxy.cut('client'),
      () => server.cli('script', 'flush'),
      () => server.cli('config', 'set', 'min-replicas-to-write', '1'),
    ];
    const values = numbered('job', 180);
    const sends: Promise<void>[] = [];
    for (const [index, value] of values.entries()) {
      sends.push(send(value));
      await sleep(1);
      if (index % 10 === 4) faults[index % faults.length]!();
      if (index % 10 !== 9) continue;
      server.cli('config', 'set', 'min-replicas-to-write', '0');
      await Promise.all(sends);
    }
    expect(await stored()).toEqual(values);
  });
});
