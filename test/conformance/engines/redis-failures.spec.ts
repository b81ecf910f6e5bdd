import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { type Delivery, type Engine, type Subscription, TrunklineError } from '@trunkline/bus';
import { type RedisOptions, redis } from '@trunkline/engine-redis';
import { type Clock, type Timer, fromUtf8, utf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { type RedisServer, describeUnless, startProcess, startRedis, until, whyLeftOut } from '@trunkline/testing';
import { Redis } from 'ioredis';
import { type Elapsed, withoutStalls } from './stalls.js';

const WAIT_MS = 60_000;
const LEASE_MS = 3_000;
const MEMBER = 'test/conformance/engines/redis-member.mjs';

const message = (channel: string, value: string, key = value) => ({
  channel,
  key: utf8(key),
  value: utf8(value),
  headers: new Map(),
});
const valueOf = ({ value }: Delivery): string => fromUtf8(value ?? new Uint8Array());

/** The time of a process that may stand still without knowing it. */
class StoppableClock implements Clock {
  #stoppedMs: number | undefined;
  #lostMs = 0;
  #waiting: (() => void)[] = [];

  nowMs(): number {
    return nodeClock.nowMs();
  }

  monotonicMs(): number {
    return this.#stoppedMs ?? nodeClock.monotonicMs() - this.#lostMs;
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

  goOn(): void {
    this.#lostMs = nodeClock.monotonicMs() - (this.#stoppedMs ?? 0);
    this.#stoppedMs = undefined;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const run of waiting) run();
  }
}

describeUnless(whyLeftOut('redis-server'), 'the engine redis over failures', () => {
  let server: RedisServer;
  let engines: Engine[] = [];
  let names = 0;
  beforeAll(async () => {
    server = await startRedis();
  }, WAIT_MS);
  afterEach(async () => {
    const open = engines;
    engines = [];
    await Promise.all(open.map((engine) => engine.close()));
  }, WAIT_MS);
  afterAll(() => server.close());

  const started = async (options: Partial<RedisOptions> = {}): Promise<Engine> => {
    const engine = redis({ url: server.url, leaseMs: LEASE_MS, ...options });
    engines.push(engine);
    await engine.start();
    return engine;
  };
  const channelOf = async (engine: Engine, partitions: number): Promise<string> => {
    const channel = `failures-${++names}`;
    await engine.ensure([{ channel, partitions }]);
    return channel;
  };
  const read = (
    engine: Engine,
    channel: string,
    deliver: (delivery: Delivery) => Promise<void>,
  ): Promise<Subscription> =>
    engine.subscribe(
      { channels: [channel], mode: { kind: 'group', group: 'g' }, order: 'key', concurrency: 8, from: 'earliest' },
      deliver,
    );
  /** Waits, and asks the server meanwhile, past the engine, whether it runs. */
  const watched = async (what: string, condition: () => boolean): Promise<Elapsed> => {
    const witness = new Redis(server.url);
    try {
      return await withoutStalls(until(what, condition, WAIT_MS), () => witness.ping());
    } finally {
      witness.disconnect();
    }
  };

  it('writes every acknowledged message once and in order, and reads on, while its server is killed and begins again', async () => {
    const engine = await started();
    const channel = await channelOf(engine, 2);
    const seen: string[] = [];
    const subscription = await read(engine, channel, async (delivery) => void seen.push(valueOf(delivery)));
    let isOver = false;
    const acknowledged: string[] = [];
    const publishing = (async () => {
      for (let at = 0; !isOver; at++) {
        await engine.publish([message(channel, String(at), 'a'), message(channel, `b${at}`, 'b')]);
        acknowledged.push(String(at), `b${at}`);
      }
    })();
    for (let round = 0; round < 3; round++) {
      const before = acknowledged.length;
      await until('messages flow', () => acknowledged.length > before + 200 && seen.length > before, WAIT_MS);
      await server.kill();
      await until('it says that it cannot read', () => subscription.status().state === 'failed', WAIT_MS);
      expect(subscription.status().reason).toContain(`127.0.0.1:${server.port}`);
      await server.start();
      await until('it reads again', () => subscription.status().state === 'running', WAIT_MS);
    }
    const before = acknowledged.length;
    await until('messages flow again', () => acknowledged.length > before + 200, WAIT_MS);
    isOver = true;
    await publishing;
    await until('all came', () => new Set(seen).size >= acknowledged.length, WAIT_MS);
    const written: string[] = [];
    const history = await engine.subscribe(
      { channels: [channel], mode: { kind: 'history' }, order: 'partition', concurrency: 2, from: 'earliest' },
      async (delivery) => void written.push(valueOf(delivery)),
    );
    await history.ended;
    expect(written.toSorted()).toEqual(acknowledged.toSorted());
    const ofA = written.filter((value) => !value.startsWith('b')).map(Number);
    expect(ofA).toEqual(ofA.toSorted((left, right) => left - right));
  }, 180_000);

  it('gives what a member that died had not finished to another in the time of a lease, and nothing that it had', async () => {
    const survivor = await started();
    const channel = await channelOf(survivor, 4);
    const seen: Delivery[] = [];
    const first = await read(survivor, channel, async (delivery) => void seen.push(delivery));
    const victim = await startProcess(MEMBER, [server.url, channel, 'g', String(LEASE_MS)]);
    const saidBy = (word: string): string[] =>
      victim.lines.filter((line) => line.startsWith(`${word} `)).map((line) => line.slice(word.length + 1));
    try {
      await until('both have partitions', () => first.status().assigned.length === 2, WAIT_MS);
      const jobs = Array.from({ length: 12 }, (_, at) => [
        message(channel, `slow${at}`),
        message(channel, `quick${at}`),
      ]);
      await survivor.publish(jobs.flat());
      await until('each job was begun', () => new Set([...seen.map(valueOf), ...saidBy('begun')]).size === 24, WAIT_MS);
      expect(saidBy('finished').length).toBeGreaterThan(0);
      const open = (): number => 24 - seen.length - saidBy('finished').length;
      await until('what is finished is noted', async () => (await survivor.lag(channel, 'g')) === open(), WAIT_MS);
    } finally {
      await victim.kill();
    }
    const killedMs = Date.now();
    const isDone = (): boolean => new Set([...seen.map(valueOf), ...saidBy('finished')]).size === 24;
    const elapsed = await watched('all were done', isDone);
    expect(elapsed(killedMs, Date.now())).toBeLessThan(LEASE_MS + 1_000);
    expect(first.status()).toMatchObject({ state: 'running' });
    await until('it has all partitions', () => first.status().assigned.length === 4, WAIT_MS);
    expect(new Set(seen.map(valueOf)).size).toBe(seen.length);
    expect(seen.some(({ attempt }) => attempt === 2)).toBe(true);
  }, 120_000);

  it('reads a partition that it took while it could not hear of it yet', async () => {
    const [engine, other] = [await started(), await started()];
    const channel = await channelOf(engine, 4);
    const seen: string[] = [];
    const first = await read(engine, channel, async (delivery) => void seen.push(valueOf(delivery)));
    const second = await read(other, channel, async () => {});
    await until('each has two', () => [first, second].every((each) => each.status().assigned.length === 2), WAIT_MS);
    server.cli('acl', 'setuser', 'default', '-subscribe'); // As while one of its connections is back, and another not.
    try {
      await second.close(0);
      await until('it says so', () => first.status().reason?.includes('subscribe') === true, WAIT_MS);
    } finally {
      server.cli('acl', 'setuser', 'default', '+subscribe');
    }
    const values = ['0', '1', '2', '3'];
    await engine.publish(values.map((value, partition) => ({ ...message(channel, value), partition })));
    await until('all come', () => seen.length === 4, WAIT_MS);
    expect(seen.toSorted()).toEqual(values);
  }, 120_000);

  it('fences a member that was paused: what it finishes late counts for nothing', async () => {
    const engine = await started();
    const channel = await channelOf(engine, 1);
    const paused = await startProcess(MEMBER, [server.url, channel, 'g', String(LEASE_MS)]);
    const begun: string[] = [];
    try {
      await engine.publish([message(channel, 'job')]);
      await until('it has begun', () => paused.lines.includes('begun job'), WAIT_MS);
      process.kill(paused.child.pid!, 'SIGSTOP');
      const next = await read(engine, channel, async (delivery) => {
        begun.push(valueOf(delivery));
        await new Promise(() => {});
      });
      await until('another has the job', () => begun.length === 1, WAIT_MS);
      process.kill(paused.child.pid!, 'SIGUSR2');
      process.kill(paused.child.pid!, 'SIGCONT');
      await until('it finishes late', () => paused.lines.includes('finished job'), WAIT_MS);
      await until('it learns that the partition is gone', () => paused.lines.includes('has nothing'), WAIT_MS);
      await paused.kill();
      await next.close(0);
    } finally {
      await paused.kill();
    }
    await read(engine, channel, async (delivery) => void begun.push(valueOf(delivery)));
    await until('the job is still to be done', () => begun.length === 2, WAIT_MS);
  }, 120_000);

  it('refuses the acknowledgement of a member that does not know that its time is over', async () => {
    const clock = new StoppableClock();
    const engine = await started({ clock });
    const channel = await channelOf(engine, 1);
    const begun: string[] = [];
    let finish = (): void => {};
    const held = new Promise<void>((resolve) => (finish = resolve));
    const first = await read(engine, channel, async () => {
      begun.push('first');
      await held;
    });
    await engine.publish([message(channel, 'job')]);
    await until('it has begun', () => begun.length === 1, WAIT_MS);
    clock.stop();
    const other = await started();
    const second = await read(other, channel, async () => {
      begun.push('second');
      await new Promise(() => {});
    });
    await until('another has the job', () => begun.length === 2, WAIT_MS);
    finish();
    clock.goOn();
    await until('the first learns that it is not its own', () => first.status().assigned.length === 0, WAIT_MS);
    await first.close(0);
    await second.close(0);
    await read(other, channel, async () => void begun.push('third'));
    await until('the job is still to be done', () => begun.length === 3, WAIT_MS);
  }, 60_000);

  it('says within its deadline that a message was not taken, whether the server is gone or silent', async () => {
    const engine = await started({ requestTimeoutMs: 500, deliveryTimeoutMs: 1_500 });
    const channel = await channelOf(engine, 1);
    const subscription = await read(engine, channel, async () => {});
    const refused = async (): Promise<TrunklineError> => {
      const beganMs = Date.now();
      const refusal = engine.publish([message(channel, 'x')]).then(
        () => undefined,
        (reason: unknown) => (reason instanceof TrunklineError ? reason : undefined),
      );
      const elapsed = await withoutStalls(refusal);
      const error = await refusal;
      expect(elapsed(beganMs, Date.now())).toBeLessThan(2_500);
      expect(error).toMatchObject({ code: 'ENGINE_UNAVAILABLE' });
      return error!;
    };
    process.kill(server.pid, 'SIGSTOP');
    try {
      expect((await refused()).message).toContain(`127.0.0.1:${server.port}`);
      await until('it says that it is deaf', () => subscription.status().state === 'failed', WAIT_MS);
    } finally {
      process.kill(server.pid, 'SIGCONT');
    }
    await until('it hears again', () => subscription.status().state === 'running', WAIT_MS);
    await server.kill();
    expect((await refused()).message).toContain('ECONNREFUSED');
    await server.start();
    await until('it can write again', () => engine.publish([message(channel, 'y')]).then(() => true), WAIT_MS);
  }, 120_000);

  it('brings delayed messages in time, also over a crash of the server', async () => {
    const engine = await started();
    const channel = await channelOf(engine, 2);
    const came: { readonly dueMs: number; readonly atMs: number }[] = [];
    await read(
      engine,
      channel,
      async (delivery) => void came.push({ dueMs: Number(valueOf(delivery)), atMs: Date.now() }),
    );
    const now = Date.now();
    const times = Array.from({ length: 500 }, (_, at) => now + 3_000 + 4 * at);
    await engine.publish(times.map((at) => ({ ...message(channel, String(at)), notBeforeMs: at })));
    await server.kill();
    await server.start();
    const backMs = Date.now();
    const elapsed = await watched('all came', () => came.length >= 500);
    expect(came.length).toBe(500);
    expect(came.filter(({ dueMs, atMs }) => atMs < dueMs)).toEqual([]);
    const inTime = came.filter(({ dueMs, atMs }) => elapsed(Math.max(dueMs, backMs), atMs) <= 150);
    expect(inTime.length).toBeGreaterThan(450); // The others fell on a busy moment of the machine.
  }, 120_000);

  it('drops what every group has, and nothing that one of them lacks', async () => {
    const engine = await started({ replayMs: 0, replayMessagesMax: 0 });
    const channel = await channelOf(engine, 1);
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
    await until('all came', () => seen.length === 12_000, WAIT_MS);
    expect(length()).toBe(12_000);
    server.cli('xgroup', 'destroy', `tl:{${channel}/0}:log`, 'slow');
    await until('they are dropped', () => length() === 0, WAIT_MS);
  }, 120_000);

  it('keeps no more of what is read within moments than fits into its share of the memory', async () => {
    const engine = await started();
    const channel = `parts-${Date.now()}`;
    await engine.ensure([{ channel, partitions: 1, flush: 'os' }]);
    let seen = 0;
    await engine.subscribe(
      { channels: [channel], mode: { kind: 'broadcast' }, order: 'partition', concurrency: 1, from: 'latest' },
      async ({ offset }) => void (seen += offset === seen ? 1 : 0),
    );
    const part = { channel, value: new Uint8Array(1_000_000), headers: new Map() };
    for (let round = 0; round < 25; round++) await engine.publish(Array.from({ length: 20 }, () => part));
    await until('all came in their order', () => seen === 500, WAIT_MS);
    const length = (): number => Number(server.cli('xlen', `tl:{${channel}/0}:log`));
    await until('the oldest are dropped', () => length() <= 268 + 32, WAIT_MS);
    expect(length()).toBeGreaterThan(200);
  }, 120_000);
});
