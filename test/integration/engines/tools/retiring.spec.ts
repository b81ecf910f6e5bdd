// Retires subscribers and schedules as docs/changing.md says, and rolls that back.
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import {
  type Bus,
  type BusOptions,
  Reject,
  type SubscribeOptions,
  every,
  fixed,
  json,
  queue,
  topic,
  topicPattern,
} from '@trunkline/bus';
import { readHistory } from '@trunkline/bus/engine';
import { busInternals } from '@trunkline/bus/internal';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaClient, kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock } from '@trunkline/platform';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import type { Overview } from '../../../../libs/console/src/overview/api-types.js';
import type { QueueList } from '../../../../libs/console/src/queues/api-types.js';
import { type TestConsole, startBus, startTestConsole } from '../../../../libs/console/test/console-client.js';

const WAIT_MS = 30_000;
const TEST_MS = 90_000;
const YEARLY = every(365 * 86_400_000);

async function startBroker() {
  const broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
  return { url: broker.bootstrap, close: () => broker.close() };
}

describe('retiring on the broker', () => retiring(startBroker, true));
describeUnless(whyLeftOut('redis-server'), 'retiring on Redis', () => retiring(startRedis, false));

function retiring(startServer: typeof startBroker, isBroker: boolean) {
  let server: Awaited<ReturnType<typeof startServer>>;
  let api: TestConsole;
  const buses: Bus[] = [];
  const cli = new TestCli(() => server.url);
  const connect = () => (isBroker ? kafka({ brokers: [server.url] }) : redis({ url: server.url }));
  const deploy = async (service: string, options: Partial<BusOptions> = {}) => {
    buses.push(await startBus(connect(), { service, announcements: { intervalMs: 500 }, ...options }));
    return buses.at(-1)!;
  };
  const eventually = (check: () => Promise<void>) => until('it holds', async () => (await check(), true), WAIT_MS);
  const problemsOf = async (subject: string) =>
    (await api.get<Overview>('/overview')).problems.filter((each) => each.subject === subject).map(({ kind }) => kind);
  const schedulesOf = async (service: string) => {
    const { schedules } = await api.get<QueueList>('/queues');
    const own = schedules.filter(({ title }) => title.startsWith(`${service}.`));
    return Object.fromEntries(own.map(({ title, workers }) => [title, workers]));
  };
  const refusal = (text: string | RegExp) => ({ code: 1, stderr: expect.stringMatching(text) });

  beforeAll(async () => {
    server = await startServer();
    api = await startTestConsole({ engine: connect() });
  }, WAIT_MS);

  afterEach(() => Promise.all(buses.splice(0).map((bus) => bus.close())), WAIT_MS);

  afterAll(async () => {
    await api?.close();
    await server?.close();
  }, WAIT_MS);

  it(
    'deletes only the group of a removed subscriber, which then returns as a new one',
    async () => {
      const Orders = topic('orders', json<string>());
      const [shop, other] = [await deploy('shop'), await deploy('shop-eu')];
      const seen: string[] = [];
      const handle = (order: string) => {
        seen.push(order);
        if (order === 'invalid') throw new Reject('invalid');
      };
      await Promise.all([shop.subscribe(Orders, handle).ready(), other.subscribe(Orders, () => {}).ready()]);
      await shop.publish(Orders, 'invalid');
      await eventually(async () => expect(await problemsOf('orders.shop')).toEqual(['new-dead-letters']));
      const command = ['groups', 'delete', 'orders.shop'];
      expect(await cli.run([...command, '--yes'])).toMatchObject(refusal(/has members|NON_EMPTY_GROUP/));
      await Promise.all([shop.close(), other.close()]);
      const next = await deploy('shop');
      await next.publish(Orders, 'unread');
      await eventually(async () => expect(await problemsOf('orders.shop')).toContain('group-without-members'));

      expect(await cli.run(command)).toMatchObject(refusal('pass --yes'));
      const { code, stderr } = await cli.run([...command, '--yes']);
      expect({ code, stderr }).toEqual({
        code: 0,
        stderr: expect.stringMatching(/^[^\n]*dead discard orders.shop.*\n$/),
      });
      await eventually(async () => expect(await problemsOf('orders.shop')).toEqual(['new-dead-letters']));
      expect(await problemsOf('orders.shop-eu')).toEqual(['group-without-members']);
      expect(await cli.run([...command, '--yes'])).toMatchObject(refusal(/no group|NOT_FOUND/));

      await next.subscribe(Orders, handle, { from: 'latest' }).ready();
      await next.publish(Orders, 'new');
      await until('the new event is handled', () => seen.includes('new'), WAIT_MS);
      await cli.output('dead', 'discard', 'orders.shop', '0', '--yes');
      await eventually(async () => expect(await problemsOf('orders.shop')).toEqual([]));
      expect({ seen, missed: next.health().lanes[0]?.missed ?? 0 }).toEqual({ seen: ['invalid', 'new'], missed: 0 });
    },
    TEST_MS,
  );

  describe('a pattern whose groups are deleted', () => {
    /** Runs a pattern until it has handled an event in each of the topics `<family>.eu` and `<family>.us`. */
    async function retired(family: string, options: SubscribeOptions, busOptions: Partial<BusOptions> = {}) {
      const [shop, seen] = [await deploy('shop', busOptions), [] as string[]];
      const publish = (region: string, text: string) =>
        shop.publish(topic(`${family}.${region}`, json<string>(), { partitions: 1 }), `${region} ${text}`);
      const subscribe = (bus: Bus, given: SubscribeOptions) =>
        bus.subscribe(topicPattern(new RegExp(`^${family}\\.`), json<string>()), (text) => void seen.push(text), given);
      const run = async (given: SubscribeOptions, text: string, regions = ['eu', 'us']) => {
        const bus = await deploy('mail', busOptions);
        await subscribe(bus, given).ready();
        for (const region of regions) await publish(region, text);
        const isDone = () => regions.every((region) => seen.includes(`${region} ${text}`));
        await until('the events are handled', isDone, WAIT_MS);
        await bus.drain(WAIT_MS);
        return seen.splice(0).toSorted();
      };
      for (const region of ['eu', 'us']) await publish(region, 'early');
      await run(options, 'handled');
      return { publish, subscribe, run };
    }

    it.each([
      { family: 'sales', options: {}, prefix: '' },
      { family: 'visits', options: { from: 'latest', group: 'audit' }, prefix: '' },
      { family: 'likes', options: {}, prefix: 'staging.' },
    ] as const)(
      "skips all history when it returns with from: 'latest': %j",
      async ({ family, options, prefix }) => {
        const { publish, run } = await retired(family, options, { channelNames: { prefix } });
        const group = 'group' in options ? `mail.${options.group}` : 'mail';
        for (const region of ['eu', 'us'])
          await cli.output('groups', 'delete', `${prefix}${family}.${region}.${prefix}${group}`, '--yes');
        await publish('asia', 'early');
        const seen = await run({ ...options, from: 'latest' }, 'new', ['asia', 'eu', 'us']);
        expect(seen).toEqual(['asia new', 'eu new', 'us new']);
      },
      TEST_MS,
    );

    it.each([
      { family: 'loans', hasNeighbour: false },
      { family: 'rents', hasNeighbour: true },
    ])(
      'must state from when it returns: %j',
      async ({ family, hasNeighbour }) => {
        const { subscribe } = await retired(family, {});
        const clock = { ...nodeClock, nowMs: () => Date.now() + 3_600_000 };
        const later = await deploy('mail', { clock });
        if (hasNeighbour) await later.subscribe(topic(`${family}.vip`, json<string>()), () => {}).ready();
        await cli.output('groups', 'delete', `${family}.eu.mail`, `${family}.us.mail`, '--yes');
        await expect(subscribe(later, {}).ready()).rejects.toThrow('has no position');
      },
      TEST_MS,
    );

    it(
      'still reads a new topic from its start if one of its groups remains',
      async () => {
        const { publish, run } = await retired('bids', { from: 'latest' });
        await cli.output('groups', 'delete', 'bids.eu.mail', '--yes');
        for (const region of ['asia', 'us']) await publish(region, 'waiting');
        const seen = await run({ from: 'latest' }, 'new', ['asia', 'eu', 'us']);
        expect(seen).toEqual(['asia new', 'asia waiting', 'eu new', 'us new', 'us waiting']);
      },
      TEST_MS,
    );
  });

  (isBroker ? it : it.skip)(
    'deletes the checkpoints of a group that the server has already forgotten',
    async () => {
      const [old, next] = [await deploy('audit'), await deploy('audit')];
      await old.subscribe(topic('logins', json<string>(), { partitions: 1 }), () => {}).ready();
      await old.drain(WAIT_MS);
      (await next.native(KafkaClient).admin().groups.delete(['logins.audit'])).check();
      const command = ['groups', 'delete', 'logins.audit', '--yes'];
      expect(await cli.run(command)).toMatchObject({ code: 0 });
      expect(await cli.run(command)).toMatchObject(refusal('NOT_FOUND'));
    },
    TEST_MS,
  );

  it(
    'forgets the kinds that a deleted group has skipped',
    async () => {
      const Opened = topic('tickets', json<string>()).eventKind('opened', json<string>());
      const Closed = topic('tickets', json<string>()).eventKind('closed', json<string>());
      const [old, next] = [await deploy('desk'), await deploy('desk')];
      const handler = old.subscribe(Opened, () => {});
      await handler.ready();
      await next.publish(Closed, 'skipped');
      await until('the event is skipped', () => handler.health().skippedKinds !== undefined, WAIT_MS);
      await old.drain(WAIT_MS);
      await cli.output('groups', 'delete', 'tickets.desk', '--yes');
      const stored = new Map<string, unknown>();
      const { engine } = busInternals(next).connection;
      for await (const { key, value } of readHistory({ engine, clock: nodeClock }, 'trunkline.tl-checkpoints'))
        stored.set(Buffer.from(key!).toString(), value);
      const ranges = [...stored].filter(([key]) => /^tickets.desk.*skipped:/.test(key));
      expect(ranges).toEqual([[expect.any(String), null]]);
    },
    TEST_MS,
  );

  it(
    'quotes the name of a group in the command that `consume --group` suggests',
    async () => {
      await (await deploy('web')).publish(topic('views', json<number>()), 1);
      const { stderr } = await cli.run(['consume', 'views', '--group', 'audit test']);
      expect(stderr).toContain('trunkline groups delete "audit test"');
      await cli.output('groups', 'delete', 'audit test', '--yes');
    },
    TEST_MS,
  );

  it(
    'deletes the group that `consume --group` leaves, as its output says',
    async () => {
      const [bus, Clicks] = [await deploy('web'), topic('clicks', json<number>())];
      await bus.publish(Clicks, 1);
      expect((await cli.run(['consume', 'clicks', '--group', 'peek'])).stderr).toContain(
        'trunkline groups delete peek',
      );
      await bus.publish(Clicks, 2);
      await eventually(async () => expect(await problemsOf('peek')).toEqual(['group-without-members']));
      // An unknown group does not keep the others from being deleted.
      expect(await cli.run(['groups', 'delete', 'typo', 'peek', '--yes'])).toMatchObject(refusal('group typo'));
      await eventually(async () => expect(await problemsOf('peek')).toEqual([]));
    },
    TEST_MS,
  );

  if (!isBroker) {
    it(
      'deletes a group whose streams have expired, and keeps the group of a log-based queue',
      async () => {
        const engine = redis({ url: server.url, jobStore: false });
        const [Rare, Mail] = [topic('rare', json<number>()), queue('mail', json<number>())];
        const bus = await startBus(engine, { service: 'audit' });
        await Promise.all([bus.subscribe(Rare, () => {}).ready(), bus.work(Mail, () => {}).ready()]);
        await bus.close();
        const client = (api.engine as ReturnType<typeof redis>).native();
        await client.del(await client.keys('tl:{rare/*}:log'));
        await cli.output('groups', 'delete', 'rare.audit', '--yes');
        expect(await client.keys('tl:{rare/*}:[gl]*')).toEqual([]);
        expect(await cli.run(['groups', 'delete', 'mail.workers', '--yes'])).toMatchObject(
          refusal('belongs to the queue'),
        );
      },
      TEST_MS,
    );
  }

  it(
    'reports a schedule that a deploy has dropped, until it is purged',
    async () => {
      const name = 'billing.invoices.schedule';
      const before = await deploy('billing');
      await before.schedule('invoices', every(1_000), () => {}).ready();
      await before.schedule('cleanup', YEARLY, () => {}).ready();
      await (await deploy('billing')).schedule('cleanup', YEARLY, () => {}).ready();
      const workers = { 'billing.cleanup': 2, 'billing.invoices': 1 };
      await eventually(async () => expect(await schedulesOf('billing')).toEqual(workers));
      expect(await cli.run(['queues', 'purge', name, '--yes'])).toMatchObject(refusal('a live process'));
      await before.close();
      await eventually(async () => expect(await problemsOf(name)).toEqual(['queue-without-workers']));
      expect((await cli.json('schedules'))[0]).toMatchObject([{ workers: 1 }, { workers: 0 }]);

      expect(await cli.run(['queues', 'purge', name])).toMatchObject(refusal('pass --yes'));
      expect(await cli.json('queues', 'purge', name, '--yes')).toEqual([{ queue: name, cancelled: 1 }]);
      await eventually(async () => expect(await problemsOf(name)).toEqual([]));
      expect(await schedulesOf('billing')).toEqual({ 'billing.cleanup': 1 });
      expect(await cli.run(['queues', 'purge', 'billing.typo.schedule', '--yes'])).toMatchObject(
        refusal('has no runs'),
      );
    },
    TEST_MS,
  );

  it(
    'purges the last schedule of a service, and a later deploy runs it at the cancelled time',
    async () => {
      const before = await deploy('reports');
      await before.schedule('yearly', YEARLY, () => {}).ready();
      await before.close();
      await cli.output('queues', 'purge', 'reports.yearly.schedule', '--yes');
      await eventually(async () => expect(await schedulesOf('reports')).toEqual({}));
      await (await deploy('reports')).schedule('yearly', YEARLY, () => {}).ready();
      const next = { schedule: 'reports.yearly', nextMs: YEARLY.next(Date.now()) };
      expect((await cli.json('schedules'))[0]).toContainEqual(expect.objectContaining(next));
    },
    TEST_MS,
  );

  it(
    'purges the retry of a failed run once it is due',
    async () => {
      const name = 'sync.broken.schedule';
      const bus = await deploy('sync');
      let failures = 0;
      const retry = { attempts: 2, backoff: fixed(10_000) };
      await bus
        .schedule('broken', every(1_000), () => Promise.reject(new Error(`failure ${++failures}`)), { retry })
        .ready();
      await until('two runs have failed', () => failures >= 2, WAIT_MS);
      await bus.close();
      expect(await cli.run(['queues', 'purge', name, '--yes', '--timeout', '1s'])).toMatchObject(
        refusal('repeat this'),
      );
      await cli.output('queues', 'purge', name, '--yes');
      await eventually(async () => expect(await schedulesOf('sync')).toEqual({}));
    },
    TEST_MS,
  );

  it(
    'counts the workers of a service that does not announce itself',
    async () => {
      const bus = await deploy('quiet', { announcements: false });
      await Promise.all(['a', 'b'].map((name) => bus.schedule(name, YEARLY, () => {}).ready()));
      await eventually(async () => expect(await schedulesOf('quiet')).toEqual({ 'quiet.a': 1, 'quiet.b': 1 }));
    },
    TEST_MS,
  );

  it(
    'counts the buses of one process as one instance',
    async () => {
      await Promise.all([deploy('hybrid'), deploy('hybrid')]);
      await eventually(async () => expect(await api.get('/services/hybrid')).toHaveProperty('instances.length', 2));
      const { totals } = await api.get<Overview>('/overview');
      expect(totals.instances).toBe(totals.services);
      expect(await api.get('/map')).toHaveProperty(
        'nodes',
        expect.arrayContaining([expect.objectContaining({ name: 'hybrid', instances: 1 })]),
      );
    },
    TEST_MS,
  );
}
