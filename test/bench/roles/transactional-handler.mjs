// A transactional handler forwards a backlog. The rate counts the messages that a subscriber of the output receives.
import { Bus, json, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { args, nowMs, sendToParent, timeOperations } from '../lib/measure.mjs';

const { port, name, backlog, warmMs, measureMs } = args();
const Ordered = topic(`${name}.ordered`, json(), { partitions: 4 });
const Booked = topic(`${name}.booked`, json(), { partitions: 4 });
const createBus = (service) =>
  new Bus({ service, engine: kafka({ brokers: [`127.0.0.1:${port}`] }), clock: nodeClock, random: nodeRandom });

let received = 0;
let [first, last] = [];
let finish;
const finished = new Promise((resolve) => (finish = resolve));
function count() {
  last = { received: ++received, atMs: nowMs() };
  first ??= last;
  // A fast handler finishes the backlog early, so its warm-up is a share of the messages.
  if (received <= backlog / 5 && last.atMs - (first.startedMs ?? first.atMs) < warmMs) {
    first = { ...last, startedMs: first.startedMs ?? first.atMs };
  } else if (received === backlog || last.atMs - first.atMs >= measureMs) finish(last);
}

const shop = createBus('shop');
shop.subscribe(Booked, count, { broadcast: true });
await shop.start();
await timeOperations(backlog, 1_000, (id) =>
  shop.publish(Ordered, { id, item: 'anvil' }, { key: `account-${id % 100}` }),
);

const bank = createBus('bank');
const book = (order, message) => bank.publish(Booked, order, { key: message.key, cause: message });
bank.subscribe(Ordered, book, { transactional: true });
await bank.start();
const end = await finished;
await Promise.all([bank.close(), shop.close()]);
sendToParent({ perSecond: ((end.received - first.received) / (end.atMs - first.atMs)) * 1e3 });
