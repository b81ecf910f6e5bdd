import { describe, expect, it } from '@jest/globals';
import { type Message, MemoryDedupeStore, call, idempotent, json, topic } from '@trunkline/bus';
import { silentLogger, utf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, atLeast, message } from '../kit.js';

const IDEMPOTENT = { idempotent: { ttlMs: 600_000 } };

/** Other clients of a log do not follow the conventions of the bus. */
export function describeOtherProducers(kit: Kit): void {
  const numbers = (name: string) => topic(kit.name(name), json<number>(), { partitions: 1 });

  describe('duplicates', () => {
    it('are not assumed if content-type, ce_id and ce_source are empty', async () => {
      const [orders, bus] = [numbers('orders'), kit.bus('shop')];
      const seen: unknown[] = [];
      const handler = bus.subscribe(orders, (_, each) => void seen.push([each.id, each.header('note')]), IDEMPOTENT);
      await bus.start();
      const headers = new Map(['content-type', 'ce_id', 'ce_source', 'note'].map((name) => [name, utf8('')]));
      const engine = await kit.engine();
      await engine.publish(['1', '2'].map((value) => message(orders.name, value, { keyText: 'k', headers })));
      await until('both are finished', () => handler.health().handled + handler.health().deadLettered === 2, WAIT_MS);
      expect(seen).toEqual([0, 1].map((offset) => [`${orders.name}/0/${offset}`, '']));
    });

    it('without a ce_id are identified by their position', async () => {
      const [orders, bus] = [numbers('orders'), kit.bus('shop')];
      const seen: number[] = [];
      const handler = bus.subscribe(orders, (order) => void seen.push(order), {
        ...IDEMPOTENT,
        retry: { backoff: () => 1 },
        interceptors: [
          (next) => async (exchange) => {
            await next(exchange);
            if (exchange.message.attempt === 1) throw new Error('the acknowledgement is lost');
          },
        ],
      });
      await bus.start();
      await (await kit.engine()).publish([message(orders.name, '7'), message(orders.name, '7')]);
      await until('both are finished', () => handler.health().handled === 2, WAIT_MS);
      expect({ seen, duplicates: handler.health().duplicates }).toEqual({ seen: [7, 7], duplicates: 2 });
    });

    it.each([
      { hasKind: false, isDerived: true },
      { hasKind: true, isDerived: true },
      { hasKind: false, isDerived: false },
      { hasKind: true, isDerived: false },
    ])('cause one warning only if their ce_id is inherited: %j', async ({ hasKind, isDerived }) => {
      const [orders, lines] = [numbers('orders'), numbers('lines')];
      const warnings: string[] = [];
      const logger = { ...silentLogger, warn: (text: string) => void warnings.push(text), child: () => logger };
      const bus = kit.bus('stock', { logger });
      const originals: Message[] = [];
      const ofOrders = bus.subscribe(orders, (_, each) => void originals.push(each), IDEMPOTENT);
      const ofLines = bus.subscribe(lines, () => {}, IDEMPOTENT);
      await bus.start();
      await bus.publish(hasKind ? orders.eventKind('placed', json<number>()) : orders, 7);
      await atLeast(1, originals);
      const copy = { keyText: 'k', headers: originals[0]!.headers };
      const copies = isDerived
        ? ['1', '2', '3'].map((line) => message(lines.name, line, copy))
        : ['7', '7'].map((order) => message(orders.name, order, copy));
      await (await kit.engine()).publish(copies);
      const handler = isDerived ? ofLines : ofOrders;
      await until('all are finished', () => handler.health().handled === 3, WAIT_MS);
      expect(handler.health().duplicates).toBe(2);
      expect(warnings.filter((text) => text.includes('ce_id'))).toHaveLength(isDerived ? 1 : 0);
    });

    if (!kit.tested.features.partitionedBroadcast) return;

    it('are not assumed among requests, which have no ce_id', async () => {
      const echo = call(kit.name('echo'), { request: json<number>(), reply: json<number>(), ...kit.callOptions });
      const store = new MemoryDedupeStore(nodeClock);
      const bus = kit.bus('shop', { interceptors: [idempotent({ ttlMs: 600_000, store })] });
      bus.respond(echo, (number) => number);
      await bus.start();
      const sent = [...Array(20).keys()];
      expect(await Promise.all(sent.map((number) => bus.request(echo, number)))).toEqual(sent);
    });
  });
}
