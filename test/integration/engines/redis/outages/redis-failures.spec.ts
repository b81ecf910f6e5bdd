import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { type BusEngine, type Delivery, TrunklineError } from '@trunkline/bus';
import type { Subscription } from '@trunkline/bus/engine';
import { type RedisOptions, redis } from '@trunkline/engine-redis';
import { type Clock, type Timer, fromUtf8, utf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import {
  type RedisServer,
  describeUnless,
  freePort,
  startProcess,
  startRedis,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { Redis } from 'ioredis';
import { Proxy } from '../../../../e2e/cluster/proxy.js';
import { type Elapsed, withoutStalls } from './stalls.js';

const WAIT_MS = 60_000;
const LEASE_MS = 3_000;
const MEMBER = 'test/integration/engines/redis/redis-member.mjs';

const message = (channel: string, value: string, key = value) => ({
  channel,
  key: utf8(key),
  value: utf8(value),
  headers: new Map(),
});
const valueOf = ({ value }: Delivery): string => fromUtf8(value ?? new Uint8Array());

/** A clock that can be stopped, to simulate a process that is suspended without noticing. */
class StoppableClock implements Clock {
  #stoppedMs: number | undefined;
  #pausedForMs = 0;
  #waiting: (() => void)[] = [];

  nowMs(): number {
    return nodeClock.nowMs();
  }

  monotonicMs(): number {
    return this.#stoppedMs ?? nodeClock.monotonicMs() - this.#pausedForMs;
  }

  after(delayMs: number, run: () => void): Timer {
    let isCancelled = false;
    const runUnlessCancelled = (): void => void (isCancelled || run());
    const timer = nodeClock.after(delayMs, () => {
      if (this.#stoppedMs === undefined) run();
      else this.#waiting.push(runUnlessCancelled);
    });
    return {
      cancel: () => {
        isCancelled = true;
        timer.cancel();
      },
    };
  }

  stop(): void {
    this.#stoppedMs = this.monotonicMs();
  }

  resume(): void {
    this.#pausedForMs = nodeClock.monotonicMs() - (this.#stoppedMs ?? 0);
    this.#stoppedMs = undefined;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const run of waiting) run();
  }
}

describeUnless(whyLeftOut('redis-server'), 'Redis engine failures', () => {
  let server: RedisServer;
  let engines: BusEngine[] = [];
  const proxies: Proxy[] = [];
  let channelCount = 0;
  beforeAll(async () => {
    server = await startRedis();
  }, WAIT_MS);
  afterEach(async () => {
    const open = engines;
    engines = [];
    await Promise.all(open.map((engine) => engine.close()));
    await Promise.all(proxies.splice(0).map((proxy) => proxy.close()));
  }, WAIT_MS);
  afterAll(() => server.close());

  const startEngine = async (options: Partial<RedisOptions> = {}): Promise<BusEngine> => {
    const engine = redis({ url: server.url, graceMs: LEASE_MS, defaultLeaseMs: LEASE_MS, ...options });
    engines.push(engine);
    await engine.start();
    return engine;
  };
  const createChannel = async (engine: BusEngine, partitions: number): Promise<string> => {
    const channel = `failures-${++channelCount}`;
    await engine.ensure([{ channel, partitions }]);
    return channel;
  };
  const read = (
    engine: BusEngine,
    channel: string,
    deliver: (delivery: Delivery) => Promise<void>,
  ): Promise<Subscription> =>
    engine.subscribe(
      {
        channels: [channel],
        mode: { kind: 'group', group: 'g' },
        order: 'key',
        concurrency: 8,
        from: 'earliest',
        countsCrashes: true,
      },
      deliver,
    );
  /** Waits for the condition, and pings the server on a separate connection meanwhile to detect stalls. */
  const waitWithoutStalls = async (what: string, condition: () => boolean): Promise<Elapsed> => {
    const probe = new Redis(server.url);
    try {
      return await withoutStalls(until(what, condition, WAIT_MS), () => probe.ping());
    } finally {
      probe.disconnect();
    }
  };

  it('writes every acknowledged message once and in order, and keeps consuming, across server crashes', async () => {
    const engine = await startEngine();
    const channel = await createChannel(engine, 2);
    const seen: string[] = [];
    const subscription = await read(engine, channel, async (delivery) => void seen.push(valueOf(delivery)));
    let isStopped = false;
    const acknowledged: string[] = [];
    const publishing = (async () => {
      for (let at = 0; !isStopped; at++) {
        await engine.publish([message(channel, String(at), 'a'), message(channel, `b${at}`, 'b')]);
        acknowledged.push(String(at), `b${at}`);
      }
    })();
    for (let round = 0; round < 3; round++) {
      const before = acknowledged.length;
      await until('messages flow', () => acknowledged.length > before + 200 && seen.length > before, WAIT_MS);
      await server.kill();
      await until('the subscription reports the failure', () => subscription.status().state === 'failed', WAIT_MS);
      expect(subscription.status().reason).toContain(`127.0.0.1:${server.port}`);
      await server.start();
      await until('the subscription has recovered', () => subscription.status().state === 'running', WAIT_MS);
    }
    const before = acknowledged.length;
    await until('messages flow again', () => acknowledged.length > before + 200, WAIT_MS);
    isStopped = true;
    await publishing;
    await until('all messages have arrived', () => new Set(seen).size >= acknowledged.length, WAIT_MS);
    const written: string[] = [];
    const history = await engine.subscribe(
      { channels: [channel], mode: { kind: 'history' }, order: 'partition', concurrency: 2, from: 'earliest' },
      async (delivery) => void written.push(valueOf(delivery)),
    );
    await history.ended;
    expect(written.toSorted()).toEqual(acknowledged.toSorted());
    const valuesOfKeyA = written.filter((value) => !value.startsWith('b')).map(Number);
    expect(valuesOfKeyA).toEqual(valuesOfKeyA.toSorted((left, right) => left - right));
  }, 180_000);

  it('redelivers only the unfinished messages of a crashed member, within one lease period', async () => {
    const survivor = await startEngine();
    const channel = await createChannel(survivor, 4);
    const seen: Delivery[] = [];
    const first = await read(survivor, channel, async (delivery) => void seen.push(delivery));
    const victim = await startProcess(MEMBER, [server.url, channel, 'g', String(LEASE_MS)]);
    const printed = (word: string): string[] =>
      victim.lines.filter((line) => line.startsWith(`${word} `)).map((line) => line.slice(word.length + 1));
    try {
      await until('both members have partitions', () => first.status().assigned.length === 2, WAIT_MS);
      const jobs = Array.from({ length: 12 }, (_, at) => [
        message(channel, `slow${at}`),
        message(channel, `quick${at}`),
      ]);
      await survivor.publish(jobs.flat());
      await until(
        'every job has started',
        () => new Set([...seen.map(valueOf), ...printed('started')]).size === 24,
        WAIT_MS,
      );
      expect(printed('finished').length).toBeGreaterThan(0);
      const open = (): number => 24 - seen.length - printed('finished').length;
      await until(
        'the finished jobs are committed',
        async () => (await survivor.capabilities.lag(channel, 'g')) === open(),
        WAIT_MS,
      );
    } finally {
      await victim.kill();
    }
    const killedMs = Date.now();
    const isDone = (): boolean => new Set([...seen.map(valueOf), ...printed('finished')]).size === 24;
    const elapsed = await waitWithoutStalls('all jobs are done', isDone);
    expect(elapsed(killedMs, Date.now())).toBeLessThan(LEASE_MS + 1_000);
    expect(first.status()).toMatchObject({ state: 'running' });
    await until('the survivor has all partitions', () => first.status().assigned.length === 4, WAIT_MS);
    expect(new Set(seen.map(valueOf)).size).toBe(seen.length);
    const repeated = seen.filter(({ repeatReason }) => repeatReason === 'lease-expired').map(valueOf);
    expect(new Set(repeated)).toEqual(new Set(printed('started').filter((value) => value.startsWith('slow'))));
  }, 120_000);

  it('consumes a partition that it took over before it could subscribe to its notifications', async () => {
    const [engine, other] = [await startEngine(), await startEngine()];
    const channel = await createChannel(engine, 4);
    const seen: string[] = [];
    const first = await read(engine, channel, async (delivery) => void seen.push(valueOf(delivery)));
    const second = await read(other, channel, async () => {});
    await until(
      'each member has two partitions',
      () => [first, second].every((each) => each.status().assigned.length === 2),
      WAIT_MS,
    );
    server.cli('acl', 'setuser', 'default', '-subscribe'); // Simulates that only one of the two connections is back.
    try {
      await second.close(0);
      await until(
        'the subscription reports the error',
        () => first.status().reason?.includes('subscribe') === true,
        WAIT_MS,
      );
    } finally {
      server.cli('acl', 'setuser', 'default', '+subscribe');
    }
    const values = ['0', '1', '2', '3'];
    await engine.publish(values.map((value, partition) => ({ ...message(channel, value), partition })));
    await until('all messages have arrived', () => seen.length === 4, WAIT_MS);
    expect(seen.toSorted()).toEqual(values);
  }, 120_000);

  it('fences a suspended member, so that its late acknowledgement is ignored', async () => {
    const engine = await startEngine();
    const channel = await createChannel(engine, 1);
    const paused = await startProcess(MEMBER, [server.url, channel, 'g', String(LEASE_MS)]);
    const startedJobs: string[] = [];
    try {
      await engine.publish([message(channel, 'job')]);
      await until('the job has started', () => paused.lines.includes('started job'), WAIT_MS);
      process.kill(paused.child.pid!, 'SIGSTOP');
      const next = await read(engine, channel, async (delivery) => {
        startedJobs.push(valueOf(delivery));
        await new Promise(() => {});
      });
      await until('another member has the job', () => startedJobs.length === 1, WAIT_MS);
      process.kill(paused.child.pid!, 'SIGUSR2');
      process.kill(paused.child.pid!, 'SIGCONT');
      await until('the resumed member finishes the job', () => paused.lines.includes('finished job'), WAIT_MS);
      await until(
        'the resumed member notices that it lost the partition',
        () => paused.lines.includes('lost all partitions'),
        WAIT_MS,
      );
      await paused.kill();
      await next.close(0);
    } finally {
      await paused.kill();
    }
    await read(engine, channel, async (delivery) => void startedJobs.push(valueOf(delivery)));
    await until('the job is redelivered', () => startedJobs.length === 2, WAIT_MS);
  }, 120_000);

  it('rejects the acknowledgement of a member that has not noticed that its lease expired', async () => {
    const clock = new StoppableClock();
    const proxy = new Proxy(await freePort(), server.port);
    await proxy.start();
    proxies.push(proxy);
    const engine = await startEngine({ clock, url: `redis://127.0.0.1:${proxy.port}` });
    const channel = await createChannel(engine, 1);
    const startedJobs: string[] = [];
    let finish = (): void => {};
    const held = new Promise<void>((resolve) => (finish = resolve));
    const first = await read(engine, channel, async () => {
      startedJobs.push('first');
      await held;
    });
    await engine.publish([message(channel, 'job')]);
    await until('the job has started', () => startedJobs.length === 1, WAIT_MS);
    clock.stop();
    // A suspended process reads nothing. A notification of the second member would make the first renew its lease.
    proxy.set('client', { to: { kind: 'pass' }, back: { kind: 'hold' } });
    const other = await startEngine();
    const second = await read(other, channel, async () => {
      startedJobs.push('second');
      await new Promise(() => {});
    });
    await until('another member has the job', () => startedJobs.length === 2, WAIT_MS);
    finish();
    proxy.set('client', { to: { kind: 'pass' }, back: { kind: 'pass' } });
    clock.resume();
    await until(
      'the first member notices that it lost the partition',
      () => first.status().assigned.length === 0,
      WAIT_MS,
    );
    await first.close(0);
    await second.close(0);
    await read(other, channel, async () => void startedJobs.push('third'));
    await until('the job is redelivered', () => startedJobs.length === 3, WAIT_MS);
  }, 60_000);

  it('rejects a publish within its deadline, whether the server is down or unresponsive', async () => {
    const engine = await startEngine({ requestTimeoutMs: 500, deliveryTimeoutMs: 1_500 });
    const channel = await createChannel(engine, 1);
    const subscription = await read(engine, channel, async () => {});
    const publishError = async (): Promise<TrunklineError> => {
      const startedMs = Date.now();
      const rejection = engine.publish([message(channel, 'x')]).then(
        () => undefined,
        (reason: unknown) => (reason instanceof TrunklineError ? reason : undefined),
      );
      const elapsed = await withoutStalls(rejection);
      const error = await rejection;
      expect(elapsed(startedMs, Date.now())).toBeLessThan(2_500);
      expect(error).toMatchObject({ code: 'ENGINE_UNAVAILABLE' });
      return error!;
    };
    process.kill(server.pid, 'SIGSTOP');
    try {
      expect((await publishError()).message).toContain(`127.0.0.1:${server.port}`);
      await until('the subscription reports the failure', () => subscription.status().state === 'failed', WAIT_MS);
    } finally {
      process.kill(server.pid, 'SIGCONT');
    }
    await until('the subscription has recovered', () => subscription.status().state === 'running', WAIT_MS);
    await server.kill();
    expect((await publishError()).message).toContain('ECONNREFUSED');
    await server.start();
    await until('publishing works again', () => engine.publish([message(channel, 'y')]).then(() => true), WAIT_MS);
  }, 120_000);

  it('delivers delayed messages on time across a server crash', async () => {
    const engine = await startEngine();
    const channel = await createChannel(engine, 2);
    const arrivals: { readonly dueMs: number; readonly atMs: number }[] = [];
    await read(
      engine,
      channel,
      async (delivery) => void arrivals.push({ dueMs: Number(valueOf(delivery)), atMs: Date.now() }),
    );
    const now = Date.now();
    const times = Array.from({ length: 500 }, (_, at) => now + 3_000 + 4 * at);
    await engine.publish(times.map((at) => ({ ...message(channel, String(at)), notBeforeMs: at })));
    await server.kill();
    await server.start();
    const restartedMs = Date.now();
    const elapsed = await waitWithoutStalls('all messages have arrived', () => arrivals.length >= 500);
    expect(arrivals.length).toBe(500);
    expect(arrivals.filter(({ dueMs, atMs }) => atMs < dueMs)).toEqual([]);
    const onTime = arrivals.filter(({ dueMs, atMs }) => elapsed(Math.max(dueMs, restartedMs), atMs) <= 150);
    expect(onTime.length).toBeGreaterThan(450); // The rest may have been due while the machine was busy.
  }, 120_000);

  it('trims only the messages that every group has consumed', async () => {
    const engine = await startEngine({ replayMs: 0, maxReplayMessages: 0 });
    const channel = await createChannel(engine, 1);
    const seen: string[] = [];
    const length = (): number => Number(server.cli('xlen', `tl:{${channel}/0}:log`));
    const slow = await engine.subscribe(
      { channels: [channel], mode: { kind: 'group', group: 'slow' }, order: 'key', concurrency: 1, from: 'earliest' },
      async () => {},
    );
    await slow.close(1_000);
    await read(engine, channel, async (delivery) => void seen.push(valueOf(delivery)));
    const publish = async (count: number): Promise<void> => {
      for (let at = 0; at < count; at += 500) {
        await engine.publish(Array.from({ length: 500 }, (_, part) => message(channel, String(at + part))));
      }
    };
    await publish(12_000);
    await until('all messages have arrived', () => seen.length === 12_000, WAIT_MS);
    expect(length()).toBe(12_000);
    server.cli('xgroup', 'destroy', `tl:{${channel}/0}:log`, 'slow');
    await until('the stream is trimmed', () => length() === 0, WAIT_MS);
  }, 120_000);

  it('trims a channel of short-lived messages to its memory budget', async () => {
    const engine = await startEngine();
    const channel = `parts-${Date.now()}`;
    await engine.ensure([{ channel, partitions: 1, flush: 'os' }]);
    let seen = 0;
    await engine.subscribe(
      { channels: [channel], mode: { kind: 'broadcast' }, order: 'partition', concurrency: 1, from: 'latest' },
      async ({ offset }) => void (seen += offset === seen ? 1 : 0),
    );
    const part = { channel, value: new Uint8Array(1_000_000), headers: new Map() };
    for (let round = 0; round < 25; round++) await engine.publish(Array.from({ length: 20 }, () => part));
    await until('all messages have arrived in order', () => seen === 500, WAIT_MS);
    const length = (): number => Number(server.cli('xlen', `tl:{${channel}/0}:log`));
    await until('the oldest messages are trimmed', () => length() <= 268 + 32, WAIT_MS);
    expect(length()).toBeGreaterThan(200);
  }, 120_000);
});
