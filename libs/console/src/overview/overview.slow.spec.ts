import { afterEach, expect, it } from '@jest/globals';
import { json, queue } from '@trunkline/bus';
import { MemoryStore, memory } from '@trunkline/engine-memory';
import { announce, announcedHandler, announcement } from '../../test/announcements.js';
import { runFailingHandlers } from '../../test/failing-handlers.js';
import { Resources, WAIT_MS, eventually, runOverviewScenario, titles } from '../../test/overview-scenario.js';
import type { Overview } from './api-types.js';

const resources = new Resources();
afterEach(() => resources.close());

it(
  'shows problems, rates, calls and the map on the memory engine',
  async () => {
    const store = new MemoryStore();
    await runOverviewScenario(() => memory({ store }), resources);
  },
  WAIT_MS,
);

it(
  'reports the failing handlers of every pattern',
  async () => {
    const store = new MemoryStore();
    await runFailingHandlers(() => memory({ store }), resources);
  },
  2 * WAIT_MS,
);

it('streams the problems that processes announce, critical ones first', async () => {
  const server = await resources.console(memory());
  const live = { intervalMs: 60_000 };
  const reading = (channel: string, changes: object) => ({ ...live, handlers: [announcedHandler(channel, changes)] });
  await announce(
    server.engine,
    announcement('audit', reading('logins', { state: 'paused' })),
    announcement('billing', { status: 'down', ...reading('orders', { state: 'failed', reason: 'access denied' }) }),
    announcement('billing', { instance: 'healthy', ...reading('orders', {}) }),
    announcement('mail', reading('users', { stalledMs: 45_000 })),
    announcement('busy', reading('users', { stalledMs: 2_000 })),
    announcement('outbox', { ...live, status: 'down', reason: 'the relay is stalled' }),
    announcement('crashed \ud800', { sentAtMs: Date.now() - 60_000 }),
    announcement('retired', { status: 'closed' }),
  );
  for await (const { problems, unchecked } of server.events<Overview>('/overview/live')) {
    if (unchecked.length > 0) continue;
    expect(problems.map(({ severity, kind, detail, action }) => [severity, kind, detail, action.href])).toEqual([
      ['critical', 'service-down', 'In 1 of 1 instance: the relay is stalled', '/map?node=service%3Aoutbox'],
      [
        'critical',
        'handler-not-consuming',
        'In 1 of 2 instances of billing: access denied',
        '/map?node=service%3Abilling',
      ],
      ['critical', 'handler-stalled', expect.stringContaining('for 45 seconds'), '/map?node=service%3Amail'],
      ['warning', 'handler-paused', expect.any(String), '/map?node=service%3Aaudit'],
      ['warning', 'service-silent', expect.any(String), '/map?node=service%3Acrashed+%EF%BF%BD'],
    ]);
    break;
  }
  expect.assertions(1);
});

it(
  'reports an old job of a log-based queue only if jobs are waiting behind the running ones',
  async () => {
    const store = new MemoryStore();
    const Reports = queue('reports', json<number>(), { sharing: 'partitions' });
    const worker = resources.service('worker', memory({ store }));
    let finish = () => {};
    const finished = new Promise<void>((resolve) => (finish = resolve));
    resources.add({ close: async () => finish() });
    worker.work(Reports, () => finished, { concurrency: 1 });
    await worker.start();
    await worker.enqueue(Reports, 1);
    const server = await resources.console(memory({ store }), () => Date.now() + 130_000);
    await eventually<Overview>(server, '/overview', (overview) => {
      expect(overview).toMatchObject({ status: 'healthy', queues: [{ waiting: 0, workers: 1 }] });
    });
    await worker.enqueue(Reports, 2);
    await eventually<Overview>(server, '/overview', (overview) => {
      expect(titles(overview)).toContainEqual(expect.stringMatching(/^The oldest job in reports is \d minutes old$/));
    });
  },
  WAIT_MS,
);

it('does not report health if the engine cannot be inspected', async () => {
  const engine = memory();
  const state = () => Promise.reject(new Error('permission denied'));
  Object.assign(engine.capabilities.admin, { inspector: () => ({ state }) });
  const server = await resources.console(engine);
  await announce(engine, announcement('shop', { intervalMs: 60_000 }));
  const { status, problems, unchecked, totals } = await server.get<Overview>('/overview');
  expect({ status, problems }).toEqual({ status: 'unknown', problems: [] });
  expect(unchecked).toEqual(
    ['Topics and groups', 'Queues', 'Dead letters'].map((area) => ({ area, reason: 'permission denied' })),
  );
  expect(totals).toEqual({ services: 1, instances: 1 });
});
