import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { Bus, type BusEngine, type BusOptions, Reject, json, queue, topic, topicPattern } from '@trunkline/bus';
import { wrapEngine } from '@trunkline/bus/engine';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { MemoryStore, memory } from '@trunkline/engine-memory';
import { redis } from '@trunkline/engine-redis';
import { silentLogger } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';

interface Server {
  engine(): BusEngine;
  close(): Promise<unknown>;
}

const WAIT_MS = 30_000;
const COUNT = 40;

async function startBroker(jobStore: boolean): Promise<Server> {
  const broker = await EmbeddedBroker.start({ memory: true });
  return { engine: () => kafka({ brokers: [broker.bootstrap], jobStore }), close: () => broker.close() };
}

const SERVERS: Record<string, () => Promise<Server>> = {
  async memory() {
    const store = new MemoryStore();
    return { engine: () => memory({ store, clock: nodeClock }), close: async () => {} };
  },
  broker: () => startBroker(true),
  'broker without a job store': () => startBroker(false),
  async Redis() {
    const redisServer = await startRedis();
    return { engine: () => redis({ url: redisServer.url }), close: () => redisServer.close() };
  },
};

let server: Server;
let handled = 0;
const handle = (): void => void (handled += 1);
const buses: Bus[] = [];
const warnings: string[] = [];

async function start(service: string, register: (bus: Bus) => unknown, options?: Partial<BusOptions>): Promise<Bus> {
  const logger = { ...silentLogger, warn: (text: string) => void warnings.push(text) };
  const bus = new Bus({ service, engine: server.engine(), logger, clock: nodeClock, random: nodeRandom, ...options });
  buses.push(bus);
  register(bus);
  await bus.start();
  return bus;
}

/** The options of a bus that starts this much later than now. */
function later(minutes: number): Partial<BusOptions> {
  return { clock: { ...nodeClock, nowMs: () => Date.now() + minutes * 60_000 } };
}

async function sendAll(send: (id: number, options: { key: string }) => Promise<unknown>): Promise<void> {
  await Promise.all(Array.from({ length: COUNT }, (_, id) => send(id, { key: `key-${id}` })));
  const sentMs = Date.now();
  await until('the messages are in the past', () => Date.now() > sentMs);
}

/** A topic whose events the service `shop` has handled before it stopped. */
async function handledTopic(name: string) {
  const contract = topic(name, json<number>());
  const shop = await start('shop', (bus) => bus.subscribe(contract, handle));
  await sendAll((id, options) => shop.publish(contract, id, options));
  await until('the events are handled', () => handled === COUNT, WAIT_MS);
  await shop.drain();
  handled = 0;
  return contract;
}

/** Waits for the runs and the expected warnings. A further start then gives unexpected ones the time to appear. */
async function warningsAfter(runs: number, expected: number): Promise<string[]> {
  const about = (): string[] => warnings.filter((text) => text.includes(' earlier '));
  await until(`${runs} runs and ${expected} warnings`, () => handled === runs && about().length >= expected, WAIT_MS);
  await start('idle', (bus) => bus.subscribe(topic('idle', json()), handle));
  return about();
}

for (const [name, startServer] of Object.entries(SERVERS)) {
  describeUnless(name === 'Redis' ? whyLeftOut('redis-server') : undefined, `on ${name}`, () => {
    beforeAll(async () => void (server = await startServer()));
    afterAll(() => server.close());
    afterEach(async () => {
      await Promise.all(buses.splice(0).map((bus) => bus.close()));
      handled = warnings.length = 0;
    });

    it('no instance of a renamed service starts, and its error names the remedies', async () => {
      const Orders = await handledTopic('renamed');
      const deploy = () => start('store', (bus) => bus.subscribe(Orders, handle), later(16)).catch(String);
      const errors = [...(await Promise.all([deploy(), deploy()])), await deploy()];
      expect(errors).toEqual(
        Array(3).fill(expect.stringMatching(/renamed.store has no.*groupService.*from: 'latest'/)),
      );
      expect(handled).toBe(0);
    });

    it('a subscriber that first starts a few minutes after its publisher gets every event', async () => {
      const Orders = await handledTopic('recent');
      await start('store', (bus) => bus.subscribe(Orders, handle), later(13));
      expect(await warningsAfter(COUNT, 1)).toEqual([expect.stringMatching(/recent.store is new.* 40 earlier event/)]);
    });

    it('three instances of a renamed service with a pattern start, and log one warning', async () => {
      await handledTopic('matched');
      const Matched = topicPattern(/^matched$/, json<number>());
      await Promise.all([1, 2, 3].map(() => start('store', (bus) => bus.subscribe(Matched, handle), later(16))));
      expect(await warningsAfter(COUNT, 1)).toEqual([
        expect.stringMatching(/matched.store is new.* 40 earlier event.*groupService.*from: 'latest'/),
      ]);
    });

    it('an explicit from, groupService and a broadcast subscriber log nothing', async () => {
      const Orders = await handledTopic('explicit');
      await start(
        'store',
        (bus) => {
          bus.subscribe(Orders, handle, { from: 'earliest' });
          bus.subscribe(Orders, handle, { from: 'latest', group: 'late' });
          bus.subscribe(Orders, handle, { groupService: 'shop' });
          bus.subscribe(Orders, handle, { broadcast: true });
        },
        later(16),
      );
      await warningsAfter(COUNT, 0);
      expect(warnings).toEqual([]);
    });

    it('a group that has never had an event logs nothing when it returns to a backlog', async () => {
      const Orders = topic('returning', json<number>());
      const register = (bus: Bus): void => {
        bus.subscribe(Orders, handle);
        bus.subscribe(Orders, handle, { group: 'ledger', transactional: name.startsWith('broker') });
      };
      await (await start('shop', register)).drain();
      const web = await start('web', () => {});
      await sendAll((id, options) => web.publish(Orders, id, options));
      await start('shop', register, later(16));
      await warningsAfter(2 * COUNT, 0);
      expect(warnings).toEqual([]);
    });

    it('instances that publish during their first start log nothing, also for a pattern', async () => {
      const [Orders, Tenant] = [topic('first', json<number>()), topic('tenant.a', json<number>())];
      const Tenants = topicPattern(/^tenant\.\w$/, json<number>(), { refreshMs: 200 });
      const instances = [1, 2, 3].map(async () => {
        const bus = await start('shop', (each) => [each.subscribe(Orders, handle), each.subscribe(Tenants, handle)]);
        await sendAll((id, options) => bus.publish(id % 2 === 0 ? Orders : Tenant, id, options));
      });
      await Promise.all(instances);
      await warningsAfter(3 * COUNT, 0);
      expect(warnings).toEqual([]);
    });

    it('a topic that becomes a queue logs one warning', async () => {
      await handledTopic('converted');
      await start('shop', (bus) => bus.work(queue('converted', json<number>()), handle));
      expect(await warningsAfter(COUNT, 1)).toEqual([expect.stringMatching(/been a topic.* 40 earlier.*new name/)]);
    });

    it("jobs that wait for their first worker log nothing, but a new hook's stored failures do", async () => {
      const Mail = queue('mail', json<number>());
      const web = await start('web', () => {});
      await sendAll((id, options) => web.enqueue(Mail, id, options));
      const shop = await start('shop', (bus) =>
        bus.work(Mail, (id) => (id === 0 ? Promise.reject(new Reject('no address')) : handle())),
      );
      await until('a job has failed', () => shop.health().lanes[0]?.deadLettered === 1, WAIT_MS);
      expect(await warningsAfter(COUNT - 1, 0)).toEqual([]);
      await sendAll(async () => {});
      await start('alerts', (bus) => bus.onJobFailed(Mail, handle), later(16));
      expect(await warningsAfter(COUNT, 1)).toEqual([expect.stringContaining('up to 1 earlier failure')]);
    });

    it.each([
      ['fails', () => Promise.reject(new Error('denied'))],
      ['hangs', () => new Promise<never>(() => {})],
    ])('a new group of a pattern starts although the count %s', async (label, offsetRanges) => {
      await handledTopic(label);
      const Orders = topicPattern(new RegExp(`^${label}$`), json<number>());
      const inner = server.engine();
      const engine = wrapEngine(inner, {
        get capabilities() {
          return { ...inner.capabilities, admin: { ...inner.capabilities.admin, offsetRanges } };
        },
      });
      await start('store', (bus) => bus.subscribe(Orders, handle), { engine });
      expect(await warningsAfter(COUNT, 0)).toEqual([]);
    });
  });
}
