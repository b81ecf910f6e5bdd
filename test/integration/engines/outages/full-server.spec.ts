import { expect, it } from '@jest/globals';
import { Bus, every, queue, text, topic } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture, numbered } from '../redis-fixture.js';

const WAIT_MS = 30_000;
const Scans = queue('scans', text(), { tracked: true });
const Mail = queue('mail', text(), { tracked: true });
const Orders = topic('orders', text());
const LARGE = 'x'.repeat(100_000);
const fixture = new RedisFixture();

async function started(bus: Bus): Promise<Bus> {
  await bus.start();
  return bus;
}

function overfill(server: RedisServer, excessBytes: number): void {
  const used = Number(/used_memory:(\d+)/.exec(server.cli('info', 'memory'))![1]);
  server.cli('config', 'set', 'maxmemory', String(used - excessBytes));
}

/** A subscriber with one attempt sends to a full queue, until a service with a schedule starts and drains it. */
async function expectOutage(createBus: () => Bus, fill: (bus: Bus) => Promise<void>): Promise<void> {
  const shop = createBus();
  let filling: Promise<void> | undefined;
  const forward = async (order: string): Promise<void> => {
    await (filling ??= fill(shop));
    await shop.enqueue(Scans, order).catch((cause: unknown) => Promise.reject(new Error('cannot scan', { cause })));
  };
  const handler = shop.subscribe(Orders, forward, { retry: { attempts: 1 } });
  await shop.start();
  await shop.publish(Orders, 'order');
  await until('a failure', () => handler.health().retried + handler.health().deadLettered > 0, WAIT_MS);
  expect(shop.health()).toMatchObject({ status: 'down', isServerFull: true, lanes: [{ deadLettered: 0 }] });

  const scanner = createBus();
  const runs = { orders: 0, ticks: 0 };
  scanner.work(Scans, (scan) => void (runs.orders += Number(scan === 'order')));
  scanner.schedule('digest', every(1_000), () => void (runs.ticks += 1));
  await scanner.start();
  await until('the order and the schedule run', () => runs.orders > 0 && runs.ticks > 0, WAIT_MS);
  await until('both are up', () => [shop, scanner].every((bus) => bus.health().status === 'up'), WAIT_MS);
  expect(runs.orders).toBe(1);
}

it('a full broker is an outage that a new service can end', async () => {
  const broker = await EmbeddedBroker.start({ memory: true, set: { 'trunkline.job.store.max.bytes': '200000' } });
  fixture.defer(() => broker.close());
  const createBus = (): Bus => {
    const engine = new KafkaEngine({ brokers: [broker.bootstrap] });
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
    fixture.defer(() => bus.close());
    return bus;
  };
  await expectOutage(createBus, async (bus) => {
    for (let isFull = false; !isFull;) {
      const sends = await Promise.allSettled(numbered('scan', 200).map((scan) => bus.enqueue(Scans, scan)));
      isFull = sends.some(({ status }) => status === 'rejected');
    }
  });
});

describeUnless(whyLeftOut('redis-server'), 'a full Redis', () => {
  async function fillWithBacklog(server: RedisServer, bus: Bus): Promise<void> {
    for (const scan of numbered(LARGE, 150)) await bus.enqueue(Scans, scan);
    overfill(server, 5_000_000);
  }

  it('is an outage that a new service can end', async () => {
    const server = await fixture.server();
    const options = { url: server.url, requestTimeoutMs: 2_000, deliveryTimeoutMs: 4_000 };
    await expectOutage(
      () => fixture.bus(options),
      (bus) => fillWithBacklog(server, bus),
    );
  });

  it('lets a service start although its first tick is rejected', async () => {
    const server = await fixture.server('--maxmemory', '1');
    const bus = fixture.bus({ url: server.url, jobStore: false, requestTimeoutMs: 2_000, deliveryTimeoutMs: 4_000 });
    const digest = bus.schedule('digest', every(1_000), () => {});
    await bus.start();
    expect(bus.health()).toMatchObject({ state: 'running', isServerFull: true });
    server.cli('config', 'set', 'maxmemory', '0');
    await until('a run', () => digest.health().handled > 0 && bus.health().status === 'up', WAIT_MS);
  });

  it('runs the jobs of other queues, and shows a send that is still pending in health', async () => {
    const server = await fixture.server();
    const bus = fixture.bus({ url: server.url });
    const mailer = bus.work(Mail, () => {});
    await fillWithBacklog(server, await started(bus));
    const pending = bus.enqueue(Scans, 'pending');
    await until('health is down', () => bus.health().isServerFull === true, 10_000);
    for (const mail of numbered(LARGE, 5)) await bus.enqueue(Mail, mail);
    await until('the mail is sent', () => mailer.health().handled === 5, WAIT_MS);
    expect(await bus.jobs(Scans).purge()).toBe(150);
    await pending;
    expect(bus.health().status).toBe('up');
  });

  it("evicts another service's results and acknowledged events, and nothing unfinished", async () => {
    const server = await fixture.server();
    const Reports = queue('reports', text(), { tracked: true, result: text() });
    const earlier = fixture.bus({ url: server.url });
    const handlers = [earlier.work(Reports, () => LARGE), earlier.subscribe(Orders, () => {})];
    await earlier.start();
    for (const id of numbered('report', 80))
      await Promise.all([earlier.enqueue(Reports, id), earlier.publish(Orders, LARGE)]);
    await until('all are handled', () => handlers.every((each) => each.health().handled === 80), WAIT_MS);
    await earlier.drain(WAIT_MS);

    const bus = await started(fixture.bus({ url: server.url }));
    await Promise.all([bus.publish(Orders, 'unread'), bus.enqueue(Reports, 'waiting')]);
    overfill(server, 12_000_000); // Neither kind of finished work has this much alone.
    await bus.publish(topic('visits', text()), LARGE);
    const later = fixture.bus({ url: server.url });
    const seen: string[] = [];
    later.subscribe(Orders, (order) => void seen.push(order));
    later.work(Reports, (report) => String(seen.push(report)));
    await later.start();
    await until('the unfinished work runs', () => seen.length >= 2, WAIT_MS);
    expect(seen.toSorted()).toEqual(['unread', 'waiting']);
  });
});
