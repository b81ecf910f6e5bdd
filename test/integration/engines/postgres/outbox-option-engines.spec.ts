import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type BusEngine, combined, json, queue } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { embedded } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { memory } from '@trunkline/engine-memory';
import { redis } from '@trunkline/engine-redis';
import { PostgresOutbox } from '@trunkline/postgres';
import {
  type RedisServer,
  apacheKafkaVersion,
  describeUnless,
  freePorts,
  startApacheKafka,
  startRedis,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { RESULT_GRACE_MS } from '../../../../libs/bus/src/queues/tracked/job-retention.js';
import { sharedEngine } from '../../../../libs/nest/src/module/shared-engine.js';
import { withCapabilitiesOf } from '../../../../libs/nest/src/testing/production-capabilities.js';
import { Database, Echo, Events, WAIT_MS } from './outbox-option-fixture.js';

const tracked = { tracked: true, result: json<string>() } as const;
let prefixes = 0;

function describeEngine(db: Database, create: () => BusEngine, hasJobStore = true) {
  /** Only the second bus relays, and it knows no contract. */
  async function startWithOtherRelay() {
    const [engine, channelNames] = [create(), { prefix: `test${prefixes++}.` }];
    const bus = await db.startBus({ engine: sharedEngine(engine), channelNames });
    await busInternals(bus)
      .outboxProviders.find((each) => each instanceof PostgresOutbox)!
      .close();
    await db.startBus({ engine: sharedEngine(engine), channelNames, outbox: db.option({ pollMs: 50 }) });
    return bus;
  }

  it('keeps the order of a key across commits, rollbacks and direct sends', async () => {
    const bus = await db.startBus({ engine: create() });
    const expected: string[] = [];
    for (let at = 0; at < 10; at++) {
      await db.rollBack(() => bus.publish(Events, 'rolled back', { key: 'a' }));
      await db.commit(() => bus.publish(Events, `row ${at}`, { key: 'a' }));
      await bus.publish(Events, `direct ${at}`, { key: 'a' });
      expected.push(`row ${at}`, `direct ${at}`);
    }
    expect({ events: await db.events(bus), logged: db.logged }).toEqual({ events: expected, logged: [] });
  });

  it('finds a job after its commit without a worker, and never the earlier job of its id', async () => {
    const bus = await startWithOtherRelay();
    const job = bus.job(Echo, 'a');
    for (const options of [{ delayMs: 60_000 }, { at: new Date(Date.now() + 60_000) }]) {
      await db.commit(() => bus.enqueue(Echo, 'cancelled', { id: 'a', ...options }));
      expect(await job.status()).toMatchObject({ state: 'delayed' });
      await job.cancel();
    }
    await db.commit(() => bus.enqueue(Echo, 'cancelled', { id: 'a' }));
    expect(await job.cancel()).toBe(true);
    const seen: string[] = [];
    await bus.work(Echo, (payload) => (seen.push(payload), payload)).ready();
    for (const payload of ['first', 'second']) {
      await db.commit(() => bus.enqueue(Echo, payload, { id: 'a' }));
      expect(await job.result()).toBe(payload);
    }
    expect(seen).toEqual(['first', 'second']);
  });

  it.each(hasJobStore ? [0, 1] : [1])('returns a result despite keepFinishedCount: %i', async (keepFinishedCount) => {
    const Brief = queue('brief', json<string>(), { ...tracked, keepFinishedCount });
    const bus = await startWithOtherRelay();
    await bus.work(Brief, (payload) => payload).ready();
    const job = bus.job(Brief, (await db.commit(() => bus.enqueue(Brief, 'done'))).id);
    await job.status();
    await bus.enqueue(Brief, 'next');
    await until('the job is removed', async () => (await job.status()) === undefined, WAIT_MS);
    expect(await job.result()).toBe('done');
  });

  it('applies priority, retry, expiresAt and ifExists: skip', async () => {
    const Ranked = queue('ranked', json<string>(), { ...tracked, priorities: true });
    const bus = await startWithOtherRelay();
    await db.commit(async () => {
      await bus.enqueue(Ranked, 'expired', { key: 'k', expiresAt: new Date(1) });
      await bus.enqueue(Ranked, 'fails', { key: 'k', id: 'a', retry: { attempts: 1 } });
      await bus.enqueue(Ranked, 'skipped', { key: 'k', id: 'a' });
      await bus.enqueue(Ranked, 'high', { id: 'b', priority: 'high' });
    });
    expect(await bus.job(Ranked, 'b').status()).toMatchObject({ state: 'waiting' });
    const seen: string[] = [];
    bus.work(
      Ranked,
      (payload) => {
        seen.push(payload);
        if (payload === 'fails') throw new Error('failed');
        return payload;
      },
      { concurrency: 1 },
    );
    await expect(bus.job(Ranked, 'a').result()).rejects.toThrow('failed');
    await bus.job(Ranked, 'b').result();
    // The two channels of a log-based queue may be assigned one after the other.
    expect(hasJobStore ? seen : seen.toSorted().toReversed()).toEqual(['high', 'fails']);
  });

  if (!hasJobStore) {
    it('rejects a job that needs the job store, which would block its queue', async () => {
      const bus = await startWithOtherRelay();
      await db.commit(() => expect(bus.enqueue(Echo, '', { tenant: 't' })).rejects.toThrow('log-based'));
      expect(await db.count()).toBe(0);
    });
    return;
  }

  it('applies a kind, a tenant and dedupeMs', async () => {
    const Media = queue('media', json<string>(), tracked);
    const Resize = Media.jobKind('resize', json<string>());
    const bus = await startWithOtherRelay();
    for (const id of ['a', 'b'])
      await db.commit(() => bus.enqueue(Resize, '', { id, tenant: 't', dedupeId: 'd', dedupeMs: 60_000 }));
    expect(await bus.job(Media, 'a').status()).toMatchObject({ kind: 'resize', tenant: 't' });
    expect(await bus.job(Media, 'b').status()).toBeUndefined();
  });
}

describeUnless(whyLeftOut('postgresql'), 'the outbox option', () => {
  const db = new Database();
  describe('in memory', () => describeEngine(db, () => memory()));
  describe('with log-based queues', () =>
    describeEngine(db, () => withCapabilitiesOf('apache-kafka', memory(), memory), false));
  describe('on the broker', () => describeEngine(db, () => embedded({ memory: true })));

  it('returns the result of a removed job after a long transaction, on both stores', async () => {
    const Brief = queue('brief', json<string>(), { ...tracked, keepFinishedCount: 1 });
    const buses = [];
    for (const [at, engine] of [memory(), withCapabilitiesOf('apache-kafka', memory(), memory)].entries()) {
      const outbox = db.option({ table: `outbox_${at}` });
      await db.pool.query(outbox.definition);
      buses.push(await db.startBus({ engine, outbox }));
    }
    const results = buses.map(async (bus) => {
      const job = bus.job(Brief, 'a');
      await bus.work(Brief, (payload) => payload).ready();
      await db.commit(() => bus.enqueue(Brief, 'done', { id: 'a', key: 'k' }).then(() => sleep(RESULT_GRACE_MS)));
      await bus.enqueue(Brief, 'next', { key: 'k' });
      await until('the job is removed', async () => (await job.status()) === undefined, WAIT_MS);
      return await job.result().catch(String);
    });
    expect(await Promise.all(results)).toEqual(['done', 'done']);
  });

  describeUnless(whyLeftOut('redis-server'), 'with Redis', () => {
    let server: RedisServer;
    beforeAll(async () => void (server = await startRedis()));
    afterAll(() => server?.close());
    const rest = () => redis({ url: server.url, prefix: `test${prefixes++}` });
    describe('alone', () => describeEngine(db, rest));
    describe('combined', () =>
      describeEngine(db, () => combined({ topics: embedded({ memory: true }), rest: rest() })));
  });

  describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'on Apache Kafka', () => {
    let server: Awaited<ReturnType<typeof startApacheKafka>>;
    beforeAll(async () => void (server = await startApacheKafka({ port: await freePorts(2) })), 180_000);
    afterAll(() => server?.close());
    describeEngine(db, () => kafka({ brokers: [server.bootstrap] }), false);
  });
});
