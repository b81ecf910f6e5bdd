import { setTimeout as yieldFor } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { queue, text } from '@trunkline/bus';
import { describeUnless, startProcess, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture, collect, crashOwner, publish } from '../../redis-fixture.js';

const Jobs = queue('renders', text(), { partitions: 1, sharing: 'partitions' });
const LEASE = 'tl:{renders/0}:lease:renders.workers';

describeUnless(whyLeftOut('redis-server'), 'a job on Redis that outlasts its lease', () => {
  const fixture = new RedisFixture();

  it('is done after one run when it blocks the event loop and no other worker takes over', async () => {
    const server = await fixture.server();
    const bus = fixture.bus({ url: server.url, graceMs: 1_000, defaultLeaseMs: 1_000 });
    const attempts: number[] = [];
    const handler = bus.work(Jobs, async (_job, { attempt }): Promise<void> => {
      attempts.push(attempt);
      if (attempts.length > 2) return handler.pause();
      await yieldFor(20);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_200);
      await yieldFor(20); // Lets the overdue renewal run before the job is finished.
    });
    await bus.start();
    await bus.enqueue(Jobs, 'report');
    await until('the job is committed', async () => (await bus.metrics().handlers[0]?.lag()) === 0);
    expect(attempts).toEqual([1]);
    expect(fixture.warnings).not.toContain('aborted');
  });

  it('stays with a stopped member until that member is killed', async () => {
    const server = await fixture.server();
    const engine = await fixture.engine({ url: server.url, graceMs: 1_000, defaultLeaseMs: 1_000 });
    await engine.ensure([{ channel: 'orders' }]);
    const owner = await startProcess('test/integration/engines/redis/redis-member.mjs', [
      server.url,
      'orders',
      'g',
      '1000',
      '60000',
    ]);
    fixture.defer(() => owner.kill());
    await publish(engine, 'orders', ['order']);
    await until('the job runs', () => owner.lines.includes('started order'));
    owner.child.kill('SIGSTOP');
    const untilMs = () => Number(server.cli('hget', 'tl:{orders/0}:lease:g', 'untilMs'));
    await until('its renewal is overdue', () => Date.now() > untilMs() + 500);
    const { values, subscription } = await collect(engine, 'orders', { kind: 'group', group: 'g' });
    expect(subscription.status().assigned).toEqual([]);
    await owner.kill();
    await until('the other member has the job', () => values.length === 1);
  });

  it('is not charged with a crash when its blocked owner wakes up, which then gets a longer lease', async () => {
    const server = await fixture.server();
    const bus = fixture.bus({ url: server.url, graceMs: 1_000, defaultLeaseMs: 1_000 });
    const attempts: number[] = [];
    const handler = bus.work(Jobs, (_job, { attempt }) => {
      if (attempts.push(attempt) > 1) return;
      crashOwner(server, LEASE);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_600);
    });
    await bus.start();
    await bus.enqueue(Jobs, 'report');
    await until('the job has ended', () => attempts.length + handler.health().deadLettered === 2);
    expect(attempts).toEqual([1, 1]);
    expect(Number(server.cli('hget', LEASE, 'extraMs'))).toBeGreaterThan(3_200);
    expect(fixture.warnings).toContain('event loop was blocked');
  });

  it('is counted and logged each time another worker has taken over, and ends as a dead letter', async () => {
    const server = await fixture.server();
    const bus = fixture.bus({ url: server.url, graceMs: 1_000, defaultLeaseMs: 1_000 });
    const attempts: number[] = [];
    let extraMs = 0;
    const handler = bus.work(Jobs, async (_job, { attempt, signal }) => {
      attempts.push(attempt);
      extraMs = Number(server.cli('hget', LEASE, 'extraMs'));
      crashOwner(server, LEASE);
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
    });
    await bus.start();
    await bus.enqueue(Jobs, 'report');
    await until('the job is a dead letter', () => handler.health().deadLettered === 1);
    expect(attempts).toEqual([1, 1, 2, 3, 4, 5]);
    expect(extraMs).toBe(300_000);
    expect(fixture.warnings).toContain('another member took it over');
    expect(fixture.warnings).toContain('running a job again, because the process that had it exited');
  });

  it('is counted and logged, but never dead-lettered, when Redis was unreachable', async () => {
    const server = await fixture.server();
    const bus = fixture.bus({ url: server.url, graceMs: 1_000, defaultLeaseMs: 1_000 });
    const seen: { attempt: number; signal: AbortSignal }[] = [];
    bus.work(Jobs, async (_job, { attempt, signal }) => {
      seen.push({ attempt, signal });
      if (seen.length === 1) await new Promise((resolve) => signal.addEventListener('abort', resolve));
    });
    await bus.start();
    await bus.enqueue(Jobs, 'report');
    await until('the job runs', () => seen.length === 1);
    process.kill(server.pid, 'SIGSTOP');
    await until('the job is aborted', () => seen[0]!.signal.aborted);
    process.kill(server.pid, 'SIGCONT');
    await until('the job runs again', () => seen.length === 2);
    expect(seen.map(({ attempt }) => attempt)).toEqual([1, 2]);
    expect(fixture.warnings).toContain('could not be renewed');
    expect(fixture.warnings).toContain('running a job again, because its earlier run was aborted');
  });
});
