import { expect } from '@jest/globals';
import { Bus, call, json, queue, topic } from '@trunkline/bus';
import type { BusEngine } from '@trunkline/bus/engine';
import { utf8 } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import type { CallDetail } from '../src/calls/api-types.js';
import type { ServiceDetail, ServiceMap } from '../src/map/api-types.js';
import type { Overview } from '../src/overview/api-types.js';
import { type TestConsole, startBus, startTestConsole } from './console-client.js';

export const WAIT_MS = 90_000;

const Orders = topic('orders', json<number>(), { partitions: 1 });
const Audit = topic('audit', json<number>(), { partitions: 1 });
const Clicks = topic('clicks', json<number>(), { partitions: 1 });
const Emails = queue('emails', json<number>(), { partitions: 1 });
const Exports = queue('exports', json<number>(), { partitions: 1 });
const Price = call('price', { request: json<string>(), reply: json<number>(), partitions: 1 });
const Stock = call('stock', { request: json<string>(), reply: json<number>(), partitions: 1 });

/** Closes what a test has opened, the latest first. */
export class Resources {
  readonly #open: { close(): Promise<unknown> }[] = [];

  add<T extends { close(): Promise<unknown> }>(resource: T): T {
    this.#open.push(resource);
    return resource;
  }

  async close() {
    for (const resource of this.#open.splice(0).toReversed()) await resource.close();
  }

  /** A console whose own bus does not announce itself. `nowMs` replaces its wall clock. */
  async console(engine: BusEngine, nowMs = Date.now) {
    const bus = this.add(await startBus(engine, { announcements: false }));
    const clock = { nowMs, monotonicMs: () => nodeClock.monotonicMs(), after: nodeClock.after.bind(nodeClock) };
    return this.add(await startTestConsole({ bus, engine, clock }));
  }

  /** A bus that has not started. */
  service(service: string, engine: BusEngine) {
    return this.add(
      new Bus({ service, engine, clock: nodeClock, random: nodeRandom, announcements: { intervalMs: 400 } }),
    );
  }
}

/** Requests `path` until the assertions of `check` hold. */
export function eventually<T>(server: TestConsole, path: string, check: (body: T) => void): Promise<void> {
  return retried(path, async () => check(await server.get<T>(path)));
}

/** The console samples only every two seconds, so polling faster would waste processor time. */
async function retried(what: string, check: () => Promise<void>): Promise<void> {
  const rejectLater = (reason: unknown) => new Promise<never>((_, reject) => setTimeout(reject, 400, reason));
  await until(what, () => check().then(() => true, rejectLater), WAIT_MS);
}

export const titles = ({ problems }: Overview) => problems.map(({ title }) => title);

/** Takes a system from empty over healthy to broken, and checks the three screens. Each engine must share one store. */
export async function runOverviewScenario(createEngine: () => BusEngine, resources: Resources): Promise<void> {
  const server = await resources.console(createEngine());
  const before = await server.engine.capabilities.listChannels();
  expect(await server.get<Overview>('/overview')).toMatchObject({ status: 'unknown', problems: [], queues: [] });
  expect(await server.engine.capabilities.listChannels()).toEqual(before);

  const billing = resources.service('billing', createEngine());
  billing.subscribe(Orders, () => {});
  billing.work(Emails, () => Promise.reject(new Error('no such mailbox')), { retry: { attempts: 1 } });
  billing.respond(Price, async (item) => {
    if (item === 'slow') await new Promise((resolve) => setTimeout(resolve, 300));
    if (item === 'unknown') throw new Error('no such item');
    return 5;
  });
  const shop = resources.service('shop', createEngine());
  await Promise.all([billing.start(), shop.start()]);
  await eventually<Overview>(server, '/overview', (overview) => {
    expect(overview).toMatchObject({ status: 'healthy', unchecked: [], totals: { services: 2, instances: 2 } });
  });

  await sendTraffic(shop, resources.add(createEngine()), resources);
  await checkOverview(server);
  await retried('the calls', () => checkCalls(server));
  await retried('the map', () => checkMap(server));

  await billing.close();
  await eventually<Overview>(server, '/overview', (overview) => {
    expect(titles(overview)).toEqual(
      expect.arrayContaining([
        'The queue emails has no workers',
        'The call price has no responders',
        'The group orders.billing is not consuming',
      ]),
    );
  });
  await eventually<ServiceMap>(server, '/map', ({ nodes, edges }) => {
    expect(nodes.find(({ name }) => name === 'billing')).toMatchObject({ status: 'stopped' });
    const edge = edges.find(({ source }) => source === 'contract:orders');
    expect(edge).toMatchObject({ target: 'service:billing', state: 'inactive' });
    expect(edge?.lag).toBeGreaterThan(0);
  });
}

/** `foreign` writes and reads like a client that is not Trunkline. */
async function sendTraffic(shop: Bus, foreign: BusEngine, resources: Resources): Promise<void> {
  await foreign.start();
  await foreign.ensure(['legacy', 'clicks'].map((channel) => ({ channel, partitions: 1 })));
  const mode = { kind: 'group', group: 'warehouse' } as const;
  await foreign.subscribe(
    { channels: ['clicks'], mode, order: 'key', concurrency: 1, from: 'earliest' },
    async () => {},
  );
  await Promise.all([shop.enqueue(Emails, 1), shop.enqueue(Exports, 1), shop.enqueue(Exports, 2)]);
  for (let count = 0; count < 8; count++) await shop.request(Price, 'anvil', { timeoutMs: WAIT_MS });
  await expect(shop.request(Price, 'unknown', { timeoutMs: WAIT_MS })).rejects.toThrow();
  await expect(shop.request(Price, 'slow', { timeoutMs: 150 })).rejects.toMatchObject({ code: 'TIMED_OUT' });
  await expect(shop.request(Stock, 'anvil', { timeoutMs: 150 })).rejects.toThrow();
  const legacy = { channel: 'legacy', value: utf8('x'), headers: new Map() };
  const send = () =>
    Promise.all([...[Orders, Audit, Clicks].map((each) => shop.publish(each, 1)), foreign.publish([legacy])]);
  let sending = send();
  const timer = setInterval(() => (sending = sending.then(send)), 300);
  resources.add({ close: () => (clearInterval(timer), sending) });
}

async function checkOverview(server: TestConsole): Promise<void> {
  await eventually<Overview>(server, '/overview', ({ status, problems, topics, queues }) => {
    expect(status).toBe('problems');
    expect(problems[0]).toMatchObject({ severity: 'critical', detail: expect.stringContaining('2 jobs are waiting') });
    expect(problems.map(({ title, action }) => [title, action.href])).toEqual([
      ['The queue exports has no workers', '/queues/exports'],
      ['The call stock has no responders', '/calls/stock'],
      ['1 dead letter in emails.workers', '/dead-letters?group=emails.workers'],
    ]);
    const visible = topics.filter(({ isInternal }) => !isInternal);
    expect(
      visible.map(({ name, readers, isUnread, perSecond = 0 }) => [name, readers, isUnread, perSecond > 0]),
    ).toEqual([
      ['audit', 0, true, true],
      ['clicks', 1, false, true],
      ['legacy', 0, true, true],
      ['orders', 1, false, true],
    ]);
    expect(queues).toMatchObject([
      { name: 'emails', workers: 1, waiting: 0 },
      { name: 'exports', workers: 0, waiting: 2, oldestWaitingMs: expect.any(Number) },
    ]);
  });
}

async function checkCalls(server: TestConsole): Promise<void> {
  const price = await server.get<CallDetail>('/call/price');
  expect(price).toMatchObject({
    responders: 1,
    measuredBy: 'callers',
    outcomes: { requests: 10, timeouts: 1, errors: 1 },
  });
  expect(price.outcomes?.latency?.p99Ms).toBeGreaterThan(100);
  expect(price.histogram.counts.reduce((sum, count) => sum + count)).toBe(10);
  expect(price.services.map(({ service, role }) => `${role} ${service}`)).toEqual(['caller shop', 'responder billing']);
  await expect(server.get('/call/orders')).rejects.toMatchObject({ status: 404 });
}

async function checkMap(server: TestConsole): Promise<void> {
  const { nodes, edges } = await server.get<ServiceMap>('/map');
  expect(nodes.flatMap((node) => ('isUnread' in node && node.isUnread ? node.name : []))).toEqual([
    'audit',
    'exports',
    'stock',
  ]);
  expect(
    edges.filter(({ source }) => source !== 'service:shop').map(({ source, target }) => `${source} ${target}`),
  ).toEqual([
    'contract:clicks group:warehouse',
    'contract:emails service:billing',
    'contract:orders service:billing',
    'contract:price service:billing',
  ]);
  expect(edges.filter(({ source }) => source === 'service:shop')).toHaveLength(7);
  expect(await server.get<ServiceDetail>('/services/billing')).toMatchObject({
    instances: [{ status: 'up', settings: { concurrency: expect.any(Number) } }],
    handlers: [
      { group: 'price.responders' },
      { group: 'orders.billing' },
      { group: 'emails.workers', deadLettered: 1 },
    ],
  });
  await expect(server.get('/services/nobody')).rejects.toMatchObject({ status: 404 });
}
