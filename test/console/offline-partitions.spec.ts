// What the console cannot read is unknown. No page shows it as zero or as empty.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Reject, call, json, queue, topic } from '@trunkline/bus';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { until } from '@trunkline/test-support';
import { Resources, WAIT_MS } from '../../libs/console/test/overview-scenario.js';
import { PHONE, openConsole, screenshot } from './harness.js';

const Mail = queue('mail', json<number>(), { tracked: true });
const Exports = queue('exports', json<number>(), { partitions: 1 });
const Orders = topic('orders', json<number>(), { partitions: 1 });
const Price = call('price', { request: json<number>(), reply: json<number>() });

const resources = new Resources();
let loginUrl: string;
let eventId: string;
let crashSecond: () => Promise<unknown>;
afterAll(() => resources.close(), WAIT_MS);

// Both queues have a dead letter. Those, the pauses, `exports` and `orders` are on a broker that is stopped.
beforeAll(async () => {
  const cluster = resources.add(await EmbeddedCluster.start({ nodes: 3, memory: true }));
  const [first, second] = cluster.nodes.filter((id) => id !== cluster.controller) as [number, number];
  const engine = cluster.kafka();
  const bus = resources.service('shop', engine);
  await bus.start();
  const lost = ['trunkline.pauses', 'mail.workers.dead', 'exports', 'exports.workers.dead', 'orders'];
  (
    await engine
      .native()
      .admin()
      .topics.create(lost.map((name) => ({ name, assignments: [[first]] })))
  ).check();
  const reject = () => Promise.reject(new Reject('invalid'));
  const handlers = [
    bus.work(Mail, reject),
    bus.work(Exports, reject, { order: 'partition' }),
    bus.subscribe(Orders, (_, { id }) => void (eventId = id)),
    bus.respond(Price, () => 5),
  ];
  await Promise.all(handlers.map((handler) => handler.ready()));
  await Promise.all([bus.enqueue(Mail, 1, { id: 'm1' }), bus.enqueue(Exports, 1), bus.publish(Orders, 1)]);
  const failed = () => bus.health().lanes.filter(({ deadLettered }) => deadLettered === 1).length;
  await until('all are handled', () => failed() === 2 && eventId !== undefined, WAIT_MS);
  await bus.close();
  await cluster.stop(first);
  crashSecond = () => cluster.crash(second);
  ({ loginUrl } = await resources.console(cluster.kafka()));
}, 2 * WAIT_MS);

const FALSE_CLAIMS =
  /No (open )?dead letters|No (calls are|services are|problems|messages|unfinished jobs|schedules|queues yet)|There is no|search complete|\b0 (waiting|failed|workers)|Dead letters\s+0|Idle/;

/** Opens each path at a phone's width, waits for its explanation, and expects no claim that nothing is there. */
async function expectUnknown(explanations: Record<string, RegExp>) {
  const page = await openConsole('/', loginUrl);
  await page.setViewportSize(PHONE);
  for (const [path, explanation] of Object.entries(explanations)) {
    await page.goto(new URL(path, loginUrl).href);
    const text = async () => (await page.locator('main, dialog').allInnerTexts()).join('\n');
    await until(`${path} is explained`, async () => (expect(await text()).toMatch(explanation), true), 40_000);
    expect({ path, claim: FALSE_CLAIMS.exec(await text())?.[0] }).toEqual({ path, claim: undefined });
  }
  return page;
}

it('says on the page of a queue why its state is unknown', async () => {
  const page = await expectUnknown({
    '/queues': /Pauses and limits are unknown.*Dead letters\s+–/s,
    '/queues/exports': /The backlog and the workers: .*offline.*Unfinished\s+–/s,
    '/cluster?group=orders.shop': /orders\/0 is offline.*Lag\s+–/s,
    '/queues/mail': /Unknown.*Pauses and limits: .*trunkline\.pauses.*Dead letters: a partition is offline/s,
  });
  await screenshot(page, 'queue-unknown');
}, 180_000);

it('shows no page as empty while two of three brokers are down', async () => {
  await crashSecond();
  const silent = /no response from broker/;
  await expectUnknown({
    '/cluster': /1 of 3.*Groups\s+–.*The groups cannot be listed/s,
    '/cluster?tab=topics&topic=orders': /orders\s+–\s+–.*The groups cannot be listed/s,
    '/': /no response from broker.*Dead letters\s+–/s,
    '/map': /no response from broker.*Only unread contracts \(–\)/s,
    '/calls': /no response from broker.*Without responders\s+–/s,
    '/calls/price': /no response from broker.*Responders\s+–/s,
    '/queues': silent,
    '/queues/mail': silent,
    '/queues/mail/jobs/m1': silent,
    '/dead-letters': /(?=.*exports\.workers\s+unknown).*mail\.workers\s+unknown/s,
    '/dead-letters?group=mail.workers': /The scan failed/,
    // On a busy machine, the search reaches its time limit before every read has timed out.
    '/messages': /(not everything could be read|stopped at the time limit).*Some channels could not be read/s,
    [`/flow/${eventId}`]: /Cannot read/,
  });
}, 360_000);
