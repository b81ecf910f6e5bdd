import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { type RedisDedupeStore, redisDedupeStore } from '@trunkline/engine-redis';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, startRedis, until, whyLeftOut } from '@trunkline/testing';

/** Renewed after a third: the rest is longer than a busy machine stalls. */
const LEASE_MS = 4_500;
/** For those that are to find Redis away. */
const HASTY = { requestTimeoutMs: 1_000 };
const TTL_MS = 60_000;

describeUnless(whyLeftOut('redis-server'), 'what was handled, in Redis', () => {
  let server: RedisServer;
  let closing: { close(): Promise<void> }[] = [];
  beforeAll(async () => {
    server = await startRedis();
  });
  afterEach(async () => {
    await Promise.all(closing.map((each) => each.close()));
    closing = [];
  });
  afterAll(() => server.close());

  /** As each process of a service has one. */
  const store = (options: { leaseMs?: number; requestTimeoutMs?: number } = {}): RedisDedupeStore => {
    const made = redisDedupeStore({ url: server.url, leaseMs: LEASE_MS, ...options });
    closing.push(made);
    return made;
  };

  it('is known to all processes, for as long as it is to be', async () => {
    const [one, other] = [store(), store()];
    const claims = await Promise.all([one.claim('a', TTL_MS), other.claim('a', TTL_MS), one.claim('a', TTL_MS)]);
    expect(claims.toSorted()).toEqual(['new', 'running', 'running']);
    await (claims[0] === 'new' ? one : other).done('a', TTL_MS);
    expect([await one.claim('a', TTL_MS), await other.claim('a', TTL_MS)]).toEqual(['done', 'done']);
    await one.done('a', 400);
    await until('it is forgotten', async () => (await other.claim('a', TTL_MS)) === 'new');
    await other.release('a');
    expect(await one.claim('a', TTL_MS)).toBe('new');
  });

  it('is kept by who still handles it, and left by who died', async () => {
    const [one, other, dying] = [store(), store(), store({ leaseMs: 600 })];
    expect(await one.claim('long', TTL_MS)).toBe('new');
    const endMs = (): number => Number(server.cli('pexpiretime', 'tl:handled:long'));
    for (let beat = 0; beat < 2; beat++) {
      const beforeMs = endMs();
      await until('its lease is renewed', () => endMs() > beforeMs);
      expect(await other.claim('long', TTL_MS)).toBe('running');
    }
    expect(await dying.claim('left', TTL_MS)).toBe('new');
    await dying.close(); // Nothing is released: as if the process had ended.
    await until('it is free', async () => (await other.claim('left', TTL_MS)) === 'new');
  });

  it('is told to Redis once that is back', async () => {
    const [one, other] = [store(HASTY), store(HASTY)];
    expect(await one.claim('b', TTL_MS)).toBe('new');
    await server.kill();
    await one.done('b', TTL_MS);
    expect(await one.claim('b', TTL_MS)).toBe('done');
    await expect(other.claim('b', TTL_MS)).rejects.toMatchObject({ code: 'ENGINE_UNAVAILABLE' });
    await server.start();
    // Who asks before, and after the lease, has the key for itself.
    await until('Redis knows', () => server.cli('get', 'tl:handled:b').trim() === 'done');
    await until('others know', async () => (await other.claim('b', TTL_MS)) === 'done');
  });

  it('costs no message while Redis is away, and nobody handles one twice', async () => {
    const messages = new MemoryStore();
    const jobs = queue('jobs', json<number>(), { partitions: 4 });
    const seen: number[] = [];
    const workers = ['one', 'other'].map((service) => {
      const engine = new MemoryEngine({ store: messages });
      const bus = new Bus({ service, engine, clock: nodeClock, random: nodeRandom });
      closing.push(bus);
      return {
        bus,
        lane: bus.work(jobs, (job) => void seen.push(job), { idempotent: { ttlMs: TTL_MS, store: store(HASTY) } }),
      };
    });
    await Promise.all(workers.map(({ bus }) => bus.start()));
    await server.kill();
    const numbers = Array.from({ length: 20 }, (_, index) => index);
    // Each twice, with keys that may lead to different workers.
    const send = (job: number, key: string): Promise<void> =>
      workers[0]!.bus.enqueue(jobs, job, { key: `${key}${job}`, dedupeId: String(job) });
    await Promise.all(numbers.flatMap((job) => [send(job, 'a'), send(job, 'b')]));
    await until('they have tried', () => workers.every(({ lane }) => lane.health().retried > 10));
    await server.start();
    await until('all are through', () => workers.reduce((sum, { lane }) => sum + lane.health().handled, 0) === 40);
    expect(seen.toSorted((a, b) => a - b)).toEqual(numbers);
    expect(workers.map(({ lane }) => lane.health().deadLettered)).toEqual([0, 0]);
  });
});
