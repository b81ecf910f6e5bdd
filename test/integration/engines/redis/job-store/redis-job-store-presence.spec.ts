import { expect, it } from '@jest/globals';
import type { JobWorkerOptions } from '@trunkline/bus/engine';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { numbered, publish } from '../../redis-fixture.js';
import { NOW, claim, fixture, job, keyOf, leaseOf, openQueue, startRelay } from './redis-job-store-fixture.js';

// These run with the default times, on a clock that the test moves.

const READ_PRESENCE = "return cjson.encode(cmsgpack.unpack(redis.call('HGET', KEYS[1], 'L')))";

/** A worker that has leased two jobs, and another process without a worker. */
async function leaseJobs(options: Partial<JobWorkerOptions> = {}) {
  const server = await fixture.server();
  const relay = await startRelay(server);
  const clock = { nowMs: Date.now() };
  const open = (target: { url: string }) => openQueue(target, { jobTimeMs: () => clock.nowMs });
  const { engine, queue, join } = await open(server);
  const holder = await (await open(relay)).join(options);
  await engine.publish([job('', { id: 'keyed' }, 'ada'), job('', { id: 'keyless' })]);
  const leases = (await claim(holder)).map(leaseOf);
  const channel = server.cli('pubsub', 'channels', 'tl:worker:*').trim();
  const absentSince = () => JSON.parse(server.cli('eval', READ_PRESENCE, '1', keyOf('jobs:records'))).workers[channel];
  const running = async () => (await queue.stats()).counts.running;
  /** A worker that joins polls, and the responses to two further requests follow those of its crash detector. */
  const poll = async () => {
    await join();
    await running();
    await running();
  };
  /** Lets time pass without an outage, and returns the number of running jobs. */
  const runningAfter = async (durationMs: number) => {
    for (const endMs = clock.nowMs + durationMs; clock.nowMs < endMs; await poll()) {
      clock.nowMs = Math.min(endMs, clock.nowMs + 3_000);
    }
    return await running();
  };
  const kill = async () => {
    relay.close();
    await until('Redis has noticed', () => !server.cli('pubsub', 'channels').includes(channel));
  };
  const notice = async () => {
    await poll();
    await until('the worker counts as absent', () => absentSince() > 0);
  };
  const expectEndAfter = async (durationMs: number, count = 2) => {
    expect(await runningAfter(durationMs - 1)).toBe(count);
    await runningAfter(1);
    await until('the leases have ended', async () => (await running()) === 0, 5_000);
  };
  const time = { clock, running, runningAfter, expectEndAfter };
  return { ...time, server, relay, engine, join, holder, leases, channel, absentSince, poll, kill, notice };
}

describeUnless(whyLeftOut('redis-server'), 'the leases of the job store on Redis', () => {
  it.each([
    [undefined, 65_000, 10_000],
    [4_000, 6_000, 4_000],
    [120_000, 125_000, 10_000],
  ])('stay with a connected worker whose leaseMs is %s for %d ms', async (option, leaseMs, graceMs) => {
    const { holder, expectEndAfter } = await leaseJobs({ leaseMs: option });
    expect([holder.leaseMs, holder.graceMs]).toEqual([leaseMs, graceMs]);
    await expectEndAfter(leaseMs);
  });

  it.each([0, 200_000])('end 10 s after the death of a worker that has not renewed them for %d ms', async (blockMs) => {
    const { server, join, kill, notice, runningAfter, expectEndAfter } = await leaseJobs({ leaseMs: 600_000 });
    await runningAfter(blockMs);
    await kill();
    if (blockMs > 0) server.cli('del', keyOf('jobs:workers')); // A blocked worker stops counting as a member.
    await notice();
    await expectEndAfter(10_000);
    const repeat = { crashes: 1, starts: 2 };
    expect(await claim(await join(), 9, NOW)).toMatchObject([repeat, repeat]);
  });

  it('end 10 s after their worker has closed, however many they are', async () => {
    const { engine, holder, notice, expectEndAfter } = await leaseJobs();
    await engine.publish(numbered('job', 2_000).map((value) => job(value)));
    await claim(holder);
    await claim(holder);
    await holder.close();
    await notice();
    await expectEndAfter(10_000, 2_002);
  });

  it.each([20_000, 3_600_000])('end 10 s after a next worker that starts %d ms later', async (laterMs) => {
    const { clock, kill, notice, expectEndAfter } = await leaseJobs();
    await kill();
    clock.nowMs += laterMs;
    await notice();
    await expectEndAfter(10_000);
  });

  it('stay with a worker that reconnects in time, although it does not renew them', async () => {
    const { relay, kill, notice, absentSince, runningAfter, expectEndAfter } = await leaseJobs();
    await kill();
    await notice();
    await runningAfter(9_000);
    await relay.open();
    await until('the worker has polled', () => absentSince() === 0);
    await expectEndAfter(56_000);
  });

  it('stay with a worker that renews them without a subscription, and with every other worker', async () => {
    const { engine, join, holder, leases, notice, runningAfter } = await leaseJobs();
    await engine.publish([job('')]);
    await claim(await join());
    await holder.close();
    await notice();
    await runningAfter(9_000);
    await holder.renew(leases);
    expect([await runningAfter(9_999), await runningAfter(3_001)]).toEqual([3, 1]);
  });

  it.each([60_000, 86_400_000])('last for 10 s after an outage of %d ms', async (outageMs) => {
    const { clock, running, poll, expectEndAfter } = await leaseJobs();
    clock.nowMs += outageMs;
    expect(await running()).toBe(2);
    await poll();
    await expectEndAfter(10_000);
  });

  it('give an absent worker a new grace period after an outage', async () => {
    const { clock, kill, notice, poll, expectEndAfter } = await leaseJobs();
    await kill();
    await notice();
    clock.nowMs += 15_000;
    await poll();
    await expectEndAfter(10_000);
  });

  it('survive any number of outages with renewals between them, and three without', async () => {
    const { clock, holder, leases, running } = await leaseJobs();
    const counts = [];
    for (let outage = 0; outage < 9; outage++) {
      clock.nowMs += 100_000;
      counts.push(await running());
      if (outage < 5) await holder.renew(leases);
    }
    expect(counts).toEqual([2, 2, 2, 2, 2, 2, 2, 2, 0]);
  });

  it('leave no trace of a worker that has died while it was idle', async () => {
    const { holder, leases, kill, absentSince, runningAfter } = await leaseJobs();
    await holder.settle(leases.map((lease) => ({ kind: 'complete', ...lease })));
    await kill();
    await runningAfter(30_000);
    expect(absentSince()).toBeUndefined();
  });
});

describeUnless(whyLeftOut('redis-server'), 'a worker of the job store on Redis', () => {
  it('does not stay a member if its engine closes at any point of its join', async () => {
    const server = await fixture.server();
    const { queue } = await openQueue(server);
    for (let round = 0; round < 60; round++) {
      const { engine, join } = await openQueue(server);
      await (await join()).close(); // Opens its connections.
      const joining = join().catch(() => {});
      for (let trips = round % 4; trips > 0; trips--) await queue.stats();
      await Promise.all([engine.close(), joining]);
      expect((await queue.stats()).workers).toBe(0);
    }
  });

  it('does not become a member while its closing engine finishes its writes', async () => {
    const server = await fixture.server();
    const [{ queue }, { engine, join }] = [await openQueue(server), await openQueue(server)];
    await (await join()).close(); // Opens its connections.
    await engine.ensure([{ channel: 'events' }]);
    const closed = Promise.all([publish(engine, 'events', numbered('event', 50_000)), engine.close()]);
    await queue.stats();
    const [joined] = await Promise.all([join().catch((error: unknown) => error), closed]);
    expect((await queue.stats()).workers).toBe(0);
    expect(joined).toMatchObject({ code: 'CLOSED' });
  });
});
