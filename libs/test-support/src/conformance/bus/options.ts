import { describe, expect, it } from '@jest/globals';
import { type Message, bytes, call, fixed, json, queue, topic } from '@trunkline/bus';
import { Gate, type Kit, WAIT_MS, atLeast, rejection } from '../kit.js';
import { until } from '../../until.js';

/** Options of senders and handlers whose behaviour depends on the engine. */
export function describeBusOptions(kit: Kit): void {
  describe('options', () => {
    it('of senders: keys and headers may be any bytes', async () => {
      const raw = topic(kit.name('raw'), bytes(), { partitions: 4 });
      const bus = kit.bus('shop');
      const seen: Message[] = [];
      bus.subscribe(raw, (_, message) => void seen.push(message));
      await bus.start();
      const key = Uint8Array.of(0, 255, 128, 10, 13);
      const header = Uint8Array.of(254, 0, 195, 40);
      for (const value of [1, 2, 3]) await bus.publish(raw, Uint8Array.of(value, 0, 255), { key, headers: { header } });
      await atLeast(3, seen);
      expect(seen.map(({ raw: value }) => [...(value ?? [])])).toEqual([1, 2, 3].map((value) => [value, 0, 255]));
      for (const { keyBytes, headers } of seen) {
        expect([...(keyBytes ?? [])]).toEqual([...key]);
        expect([...(headers.get('header') ?? [])]).toEqual([...header]);
      }
    });

    it('of delayed jobs: they keep their key and headers, and may expire before they are due', async () => {
      const jobs = queue(kit.name('jobs'), json<number>(), { partitions: 4 });
      const bus = kit.bus('shop');
      const seen: (readonly [number, string | null, string | undefined])[] = [];
      const handler = bus.work(jobs, (job, message) => void seen.push([job, message.key, message.header('x-tenant')]));
      await bus.start();
      const at = new Date(Date.now() + 400);
      const more = { key: 'k', headers: { 'x-tenant': 'a' } };
      await bus.enqueue(jobs, 1, { ...more, at, expiresAt: new Date(at.getTime() - 100) });
      await bus.enqueue(jobs, 2, { ...more, at });
      await atLeast(1, seen);
      await until('the other has expired', () => handler.health().expired === 1, WAIT_MS);
      expect(seen).toEqual([[2, 'k', 'a']]);
      expect(Date.now()).toBeGreaterThanOrEqual(at.getTime());
    });

    it('of handlers: with partition order, all messages wait for a retry', async () => {
      const retry = { attempts: 3, backoff: fixed(30) };
      const jobs = queue(kit.name('jobs'), json<number>(), { partitions: 1, retry });
      const bus = kit.bus('shop');
      const seen: string[] = [];
      bus.work(
        jobs,
        (job, { attempt }) => {
          seen.push(`${job} ${attempt}`);
          if (job === 1) throw new Error('never');
        },
        { order: 'partition' },
      );
      await bus.start();
      for (const job of [0, 1, 2, 3]) await bus.enqueue(jobs, job, { key: `key ${job}` });
      await atLeast(6, seen);
      expect(seen).toEqual(['0 1', '1 1', '1 2', '1 3', '2 1', '3 1']);
    });

    if (!kit.tested.features.transactions) {
      it('of handlers: transactional ones fail to start, with the reason', async () => {
        const bus = kit.bus('shop');
        bus.work(queue(kit.name('jobs'), json<number>()), () => {}, { transactional: true });
        const reason = await rejection(bus.start());
        expect(reason).toMatchObject({
          code: 'UNSUPPORTED',
          detail: expect.stringContaining('transactional: true needs transactions'),
        });
        expect(bus.health()).toMatchObject({ status: 'down' });
      });
    }

    if (kit.tested.features.replay) {
      it('of history: one partition, up to an offset', async () => {
        const placed = topic(kit.name('placed'), json<number>(), { partitions: 2 });
        const bus = kit.bus('shop');
        await bus.start();
        for (let order = 0; order < 20; order++) await bus.publish(placed, order, { key: String(order) });
        const read = async (options: Parameters<typeof bus.history>[1]) => {
          const found: (readonly [number, number, number])[] = [];
          for await (const { payload, message } of bus.history(placed, options))
            found.push([message.partition, message.offset, payload]);
          return found;
        };
        const all = await read({});
        expect(all.map(([, , order]) => order).toSorted((left, right) => left - right)).toEqual(
          Array.from({ length: 20 }, (_, order) => order),
        );
        const wanted = all.filter(([partition, offset]) => partition === 1 && offset >= 1 && offset < 4);
        expect(wanted).toHaveLength(3);
        expect(await read({ partition: 1, since: { offset: 1 }, until: { offset: 4 } })).toEqual(wanted);
      });
    }

    if (!kit.tested.features.partitionedBroadcast) return;

    it('of requests: the responder sees the key, headers and trace context', async () => {
      const rpc = call(kit.name('ask'), {
        request: json<number>(),
        reply: json<number>(),
        partitions: 2,
        ...kit.callOptions,
      });
      const placed = topic(kit.name('placed'), json<number>(), { partitions: 1 });
      const bus = kit.bus('shop');
      const replies: number[] = [];
      const seen: (readonly (string | null | undefined)[])[] = [];
      const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
      bus.respond(rpc, (input, message) => {
        seen.push([message.key, message.header('x-tenant'), message.header('traceparent')]);
        return input;
      });
      bus.subscribe(placed, async (order, cause) => {
        replies.push(await bus.request(rpc, order, { key: 'k', headers: { 'x-tenant': 'a' }, cause }));
      });
      await bus.start();
      await bus.publish(placed, 7, { headers: { traceparent } });
      await atLeast(1, replies);
      expect(seen).toEqual([['k', 'a', traceparent]]);
    });

    it('of gather: replies beyond the requested number are counted as late', async () => {
      const health = call(kit.name('health'), { request: json<null>(), reply: json<number>(), broadcast: true });
      const gate = new Gate();
      const buses = [1, 2, 3].map((number) => {
        const bus = kit.bus(`part${number}`);
        bus.respond(health, async () => {
          if (number > 1) await gate.passed;
          return number;
        });
        return bus;
      });
      await Promise.all(buses.map((bus) => bus.start()));
      const { replies } = await buses[0]!.gather(health, null, { replies: 1 });
      expect(replies).toEqual([1]);
      gate.open();
      await until('the others are counted', () => buses[0]!.health().lateReplies === 2, WAIT_MS);
    });
  });
}
