// `importBullMq` beside the real BullMQ, while an application is being deployed.
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Bus, json, queue } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { importBullMq, redis } from '@trunkline/engine-redis';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { startBus } from '../../../../libs/console/test/console-client.js';

const WAIT_MS = 90_000;
const numbers = (length: number) => Array.from({ length }, (_, at) => at);
const notices = (bus: Bus) => bus.health().notices?.join() ?? '';

describeUnless(whyLeftOut('redis-server'), 'importBullMq in a deploy', () => {
  describe.each(['the broker', 'Redis'])('into %s', deploys);
});

function deploys(target: string) {
  const opened: { close(): unknown }[] = [];
  const keep = <T extends (typeof opened)[number]>(each: T) => (opened.push(each), each);
  let url: string;

  beforeAll(async () => {
    url =
      target === 'Redis' ? keep(await startRedis()).url : keep(await EmbeddedBroker.start({ memory: true })).bootstrap;
  });
  afterAll(async () => {
    for (const each of opened.toReversed()) await each.close();
  });

  /** BullMQ on a Redis of its own, and a queue that forgets finished jobs, so that a second copy would run. */
  async function setUp(name: string) {
    const { port, url: from } = keep(await startRedis());
    const connection = { host: '127.0.0.1', port };
    const client = new Redis(from);
    keep({ close: () => client.disconnect() });
    const source = keep(new Queue(name, { connection }));
    const Jobs = queue(name, json<number>(), { tracked: true, keepFinishedCount: 0 });
    const runs: number[] = [];
    const calls = async (command: string) => {
      const lines = (await client.info('commandstats')).matchAll(new RegExp(`cmdstat_${command}:calls=(\\d+)`, 'g'));
      return [...lines].reduce((sum, [, count]) => sum + Number(count), 0);
    };
    return {
      client,
      source,
      runs,
      calls,
      from,
      Jobs,
      add: (all: number[], opts = {}) => source.addBulk(all.map((data) => ({ name: 'job', data, opts }))),
      oldWorker: (more = {}) =>
        keep(new Worker(name, null, { connection, skipStalledCheck: true, ...more })).on('error', () => {}),
      watch: (bus: Bus, more = {}) => importBullMq(bus, Jobs, { from, watch: true, ...more }),
      instance: async () => {
        const bus = keep(
          await startBus(target === 'Redis' ? redis({ url }) : kafka({ brokers: [url] }), { service: 'shop' }),
        );
        await bus.work(Jobs, (number) => void runs.push(number)).ready();
        return bus;
      },
      polls: async (count: number) => {
        const before = await calls('xrevrange');
        await until('it has polled', async () => (await calls('xrevrange')) >= before + count, WAIT_MS);
      },
      ran: async (count: number) => {
        await until(`${count} jobs have run`, () => new Set(runs).size >= count, WAIT_MS);
        return runs.toSorted((a, b) => a - b);
      },
    };
  }

  it.concurrent('waits for the old worker, and then copies the rest, its interrupted job and later ones', async () => {
    const { add, oldWorker, instance, watch, polls, runs, ran, client } = await setUp('rolling');
    await add(numbers(4));
    const worker = oldWorker({ lockDuration: 600_000 });
    await worker.waitUntilReady();
    const buses = [await instance(), await instance()];
    for (const bus of buses) expect(await watch(bus)).toBeUndefined();
    await (await worker.getNextJob('a')).moveToCompleted(null, 'a', false);
    const interrupted = await worker.getNextJob('b');
    await polls(4);
    expect(runs).toEqual([]);
    expect(buses[0].health()).toMatchObject({ status: 'up', notices: [expect.stringContaining('connected workers')] });
    await worker.close(true);
    expect(await ran(2)).toEqual([2, 3]);
    await until('no instance waits', () => buses.every((bus) => notices(bus) === ''), WAIT_MS);
    await client.pexpire(`bull:rolling:${interrupted.id}:lock`, 1);
    expect(await ran(3)).toEqual([1, 2, 3]);
    await add([4]);
    expect(await ran(4)).toEqual([1, 2, 3, 4]);
  });

  it.concurrent('does not mistake a reconnect for a stop, and copies once the queue is paused', async () => {
    const { add, oldWorker, instance, watch, polls, runs, ran, source } = await setUp('reconnect');
    await add([0]);
    const worker = oldWorker();
    await worker.waitUntilReady();
    await watch(await instance());
    await worker.close();
    await polls(1);
    await sleep(1_000); // BullMQ's shortest delay before a reconnect
    await oldWorker().waitUntilReady();
    await polls(2);
    expect(runs).toEqual([]);
    await source.pause();
    expect(await ran(1)).toEqual([0]);
  });

  it.concurrent('waits while it cannot connect, and while it cannot count the workers', async () => {
    const { add, instance, watch, runs, ran, client, from } = await setUp('denied');
    await add([0]);
    const bus = await instance();
    await watch(bus, { from: { url: from, username: 'importer', password: 'secret' } });
    expect(notices(bus)).toContain('cannot connect');
    await client.acl('SETUSER', 'importer', 'on', '>secret', '~*', '+@all', '-@write', '-client|list');
    await until('it has connected', () => notices(bus).includes('allow CLIENT LIST'), WAIT_MS);
    expect(runs).toEqual([]);
    await client.acl('SETUSER', 'importer', '+client|list');
    expect(await ran(1)).toEqual([0]);
  });

  it.concurrent('stops when a worker connects or its bus closes, and the next instance repeats nothing', async () => {
    const { add, instance, watch, ran, client, Jobs, from, oldWorker } = await setUp('interrupted');
    await add(numbers(700));
    const [first, second] = [await instance(), await instance()];
    const afterBatch = (bus: Bus, action: () => unknown) => {
      const { engine } = busInternals(bus).connection;
      const publish = engine.publish.bind(engine);
      engine.publish = async (messages) => {
        await publish(messages);
        if (messages[0].channel !== Jobs.name) return;
        engine.publish = publish;
        await action();
      };
    };
    let worker: Worker;
    afterBatch(first, () => (worker = oldWorker()).waitUntilReady());
    await expect(importBullMq(first, Jobs, { from })).rejects.toThrow('has connected workers');
    expect(await ran(200)).toEqual(numbers(200));
    await worker.close();

    let closed: Promise<void>;
    afterBatch(first, () => ((closed = first.drain()), ran(400)));
    await watch(first);
    await until('it closes', () => closed !== undefined, WAIT_MS);
    await closed;
    await until(
      'it has disconnected',
      async () => !String(await client.client('LIST')).includes('trunkline-import'),
      WAIT_MS,
    );
    expect(await watch(second)).toMatchObject({ imported: 300, alreadyImported: 400 });
    expect(await ran(700)).toEqual(numbers(700));
  });

  it.concurrent('reads an unchanged queue with a constant number of commands, and notices a replaced job', async () => {
    const { add, instance, calls, Jobs, from, source, watch } = await setUp('unchanged');
    const [first, later] = [await instance(), await instance()];
    const costs = [];
    for (const [added, total] of [
      [1, 1],
      [300, 301],
    ]) {
      await add(numbers(added), { delay: 3_600_000 });
      const report = await importBullMq(first, Jobs, { from });
      const before = await calls('\\S+');
      expect(await importBullMq(later, Jobs, { from })).toEqual({
        ...report,
        imported: 0,
        delayed: 0,
        alreadyImported: total,
      });
      costs.push((await calls('\\S+')) - before);
    }
    expect(costs[1]).toBe(costs[0]);
    await source.remove('1');
    await add([0], { delay: 3_600_000, jobId: 'own' });
    await later.enqueue(Jobs, 0, { id: 'own', delayMs: 3_600_000 });
    expect(await watch(later)).toMatchObject({ rejected: [{ id: 'own' }] });
    expect(notices(later)).toContain('1 job(s) cannot be imported');
    expect(await watch(first, { idPrefix: 'old-' })).toMatchObject({ imported: 1 });
  });

  it.concurrent('rejects what waiting cannot solve', async () => {
    const { instance, watch } = await setUp('invalid');
    const bus = await instance();
    await expect(watch(bus, { dryRun: true })).rejects.toThrow('watch and dryRun cannot be combined');
    await expect(watch(bus, { from: { nodes: [] } })).rejects.toThrow('MISUSE');
    await bus.close();
    await expect(watch(bus)).rejects.toThrow('CLOSED');
  });
}
