import { expect, it } from '@jest/globals';
import { Bus, call, queue, text, topic } from '@trunkline/bus';
import { embedded } from '@trunkline/engine-embedded';
import { KafkaClient } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';

const Placed = topic('orders.placed', text());
const Send = queue('email.send', text(), { priorities: true });
const Price = call('price.of', { request: text(), reply: text() });
const Rows = call.stream('rows.of', { request: text(), item: text() });
const Sum = call.upload('sum.of', { request: text(), part: text(), reply: text() });

const LOG_BASED = {
  'email.send.high': 'group-commit',
  'email.send.tl-delays': 'group-commit',
};

it.each([true, false])('only call topics use the flush policy `os` (jobStore: %s)', async (jobStore) => {
  const engine = embedded({ memory: true, client: { jobStore } });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, announcements: false });
  try {
    bus.subscribe(Placed, () => {});
    bus.work(Send, () => {});
    bus.respond(Price, (product) => product);
    bus.respondStream(Rows, (table) => [table]);
    bus.respondUpload(Sum, (unit) => unit);
    await bus.start();
    expect(await bus.request(Price, 'anvil')).toBe('anvil');
    await bus.enqueue(Send, 'later', { delayMs: 60_000 });

    const admin = bus.native(KafkaClient).admin();
    const names = (await admin.topics.list())
      .map(({ name }) => name)
      .filter((name) => !/^__|tl-checkpoints$/.test(name));
    const configs = await admin.configs.describe(
      names.map((name) => ({ type: 'topic', name }) as const),
      { names: ['trunkline.flush'] },
    );
    const flushPolicies = names.map(
      (name) => [name, configs.value({ type: 'topic', name }).get('trunkline.flush')?.value] as const,
    );
    expect(Object.fromEntries(flushPolicies)).toEqual({
      'price.of': 'os',
      'price.of.control': 'os',
      'rows.of': 'os',
      'rows.of.control': 'os',
      'sum.of': 'os',
      'sum.of.control': 'os',
      'shop.inbox': 'os',
      'orders.placed': 'group-commit',
      'orders.placed.shop.dead': 'group-commit',
      'email.send': 'group-commit',
      'email.send.workers.dead': 'group-commit',
      ...(!jobStore && LOG_BASED),
      'trunkline.pauses': 'group-commit',
    });
  } finally {
    await bus.close();
  }
});
