import { setTimeout } from 'node:timers/promises';
import { afterAll, expect, it } from '@jest/globals';
import { Bus, type BusEngine, Reject, RetryLater, combined, every, json, queue, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresOutbox, pgTransactions } from '@trunkline/postgres';
import {
  apacheKafkaVersion,
  describeUnless,
  freePorts,
  startApacheKafka,
  startPostgres,
  startRedis,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import pg from 'pg';
import { TestCli } from '../../../../apps/cli/src/in-process.js';

const Orders = topic('orders', json<string>());
const Receipts = queue('receipts', json<string>(), { tracked: true });
const WAIT_MS = 90_000;
const missing =
  whyLeftOut('Apache Kafka', apacheKafkaVersion()) ?? whyLeftOut('redis-server') ?? whyLeftOut('postgresql');

describeUnless(missing, 'the steps of docs/engines/combined.md', () => {
  const open: { close(): Promise<unknown> }[] = [];
  afterAll(async () => {
    for (const each of open.toReversed()) await each.close();
  });
  const kept = <T extends (typeof open)[number]>(resource: T): T => (open.push(resource), resource);

  it('move an installation from Apache Kafka, and run every job once', async () => {
    const { bootstrap } = kept(await startApacheKafka({ port: await freePorts(2) }));
    const { url } = kept(await startRedis());
    const pool = new pg.Pool({ connectionString: kept(await startPostgres()).url });
    kept({ close: () => pool.end() });
    const transaction = pgTransactions<pg.PoolClient>(pool);
    const [onKafka, onBoth] = [new TestCli(() => bootstrap), new TestCli(() => `${bootstrap},${url}`)];
    const alone = () => kafka({ brokers: [bootstrap], connectTimeoutMs: WAIT_MS });
    const both = () => combined({ topics: alone(), rest: redis({ url }) });
    const done: string[] = [];
    const ticks: number[] = [];
    let isRepaired = false;
    const start = async (engine: BusEngine, ...handlers: ('subscriber' | 'schedule')[]) => {
      const bus = kept(new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom }));
      const side = engine.name === 'kafka' ? 'old' : 'new';
      bus.work(Receipts, (name) => {
        if (name === 'dead' && !isRepaired) throw new Reject('broken');
        if (name === 'retrying' && !isRepaired) throw new RetryLater(1_000);
        done.push(`${side} ${name}`);
      });
      if (handlers.includes('subscriber'))
        bus.subscribe(Orders, async (name) => void (await bus.enqueue(Receipts, name)));
      if (handlers.includes('schedule')) bus.schedule('report', every(1_000), ({ atMs }) => void ticks.push(atMs));
      await bus.start();
      return { bus, outbox: kept(new PostgresOutbox({ bus, transaction })) };
    };
    const backlog = async () => {
      await setTimeout(500);
      return ((await onKafka.json('queues', 'list')).flat() as Record<'open' | 'delayed' | 'dead', number>[])[0]!;
    };

    const old = await start(alone(), 'subscriber', 'schedule');
    await pool.query(old.outbox.definition);
    await old.bus.publish(Orders, 'first event');
    await old.bus.enqueue(Receipts, 'dead');
    for (const name of ['retrying', 'waiting']) await old.bus.enqueue(Receipts, name, { key: 'ada' });
    await until(
      'it is in use',
      async () => done.length > 0 && ticks.length > 0 && (await backlog()).dead === 1,
      WAIT_MS,
    );
    await old.bus.enqueue(Receipts, 'delayed', { delayMs: 30_000 });
    await transaction((sql) => old.outbox.publish(sql, Receipts, 'outbox row'));
    expect((await backlog()).delayed).toBe(1);

    const first = await start(both(), 'subscriber');
    first.outbox.start();
    await until(
      'the old jobs are reported',
      () => first.bus.health().notices?.some((text) => text.includes('receipts')),
      WAIT_MS,
    );
    expect((await onBoth.run(['dead', 'list'])).stderr).toContain('receipts.workers has dead letters on the brokers');

    await old.bus.close();
    const draining = await start(alone());
    const ticksBefore = ticks.length;
    const moved = await start(both(), 'subscriber', 'schedule');
    await moved.bus.publish(Orders, 'second event');

    expect((await backlog()).open).toBeGreaterThanOrEqual(2);
    isRepaired = true;
    await onKafka.output('dead', 'redrive', 'receipts', '--yes');
    const isEmpty = () => backlog().then((counts) => counts.open + counts.delayed + counts.dead === 0);
    await until('the old queue is empty', async () => (await isEmpty()) && (await isEmpty()), WAIT_MS);
    await draining.bus.close();

    const names = ((await onKafka.json('topics', 'list')).flat() as { topic: string }[]).map((each) => each.topic);
    await onKafka.output(
      'topics',
      'delete',
      '--yes',
      ...names.filter((name) => /^(receipts|shop\.report\.schedule)/.test(name)),
    );
    await onBoth.output('produce', 'receipts', '"last job"');
    await until('the new side works', () => done.length >= 8 && ticks.length > ticksBefore, WAIT_MS);
    expect(done.toSorted()).toEqual([
      ...['last job', 'outbox row', 'second event'].map((name) => `new ${name}`),
      ...['dead', 'delayed', 'first event', 'retrying', 'waiting'].map((name) => `old ${name}`),
    ]);
    expect(ticks).toEqual([...new Set(ticks)]);
    expect(moved.bus.health().status).toBe('up');
  }, 400_000);
});
