import { describe, expect, it } from '@jest/globals';
import { type Bus, Reject, type RegisteredHandler, fixed, json, queue, topic } from '@trunkline/bus';
import { type Kit, WAIT_MS, atLeast } from '../kit.js';
import { until } from '../../until.js';

const OPTIONS = { retry: { attempts: 3, backoff: fixed(10) }, breaker: { backoff: fixed(40) } };

type Handle = (payload: number) => void;

/** A worker or subscriber that can be registered on several buses. */
interface Target {
  consume(bus: Bus, handle: Handle): RegisteredHandler;
  send(bus: Bus, payload: number, key?: string): Promise<unknown>;
}

export function describeCircuitBreaker(kit: Kit): void {
  const targets: Record<string, () => Target> = {
    worker: () => {
      const jobs = queue(kit.name('jobs'), json<number>());
      return {
        consume: (bus, handle) => bus.work(jobs, handle, OPTIONS),
        send: (bus, payload, key) => bus.enqueue(jobs, payload, key === undefined ? {} : { key }),
      };
    },
    subscriber: () => {
      const events = topic(kit.name('events'), json<number>(), { partitions: 2 });
      return {
        consume: (bus, handle) => bus.subscribe(events, handle, OPTIONS),
        send: (bus, payload, key) => bus.publish(events, payload, key === undefined ? {} : { key }),
      };
    },
  };

  describe.each(Object.keys(targets))('the circuit breaker of a %s', (kind) => {
    const start = async (instances: number, handle: Handle) => {
      const target = targets[kind]!();
      const buses = Array.from({ length: instances }, () => kit.bus('shop'));
      const handlers = buses.map((bus) => target.consume(bus, handle));
      await Promise.all(buses.map((bus) => bus.start()));
      const send = (payload: number, key?: string): Promise<unknown> => target.send(buses[0]!, payload, key);
      const deadLettered = (): number => handlers.reduce((sum, each) => sum + each.health().deadLettered, 0);
      return { buses, handlers, send, deadLettered };
    };

    it.each([1, 24])('takes %i messages through an outage in key order, without a dead letter', async (count) => {
      const [failed, handled]: [number[], number[]] = [[], []];
      let isDown = true;
      const { buses, send, deadLettered } = await start(2, (payload) => {
        (isDown ? failed : handled).push(payload);
        if (isDown) throw new Error('connection refused');
      });
      const payloads = Array.from({ length: count }, (_, payload) => payload);
      await Promise.all(payloads.map((payload) => send(payload, `key${payload % 3}`)));
      await until('20 failures', () => failed.length >= 20 || deadLettered() > 0, WAIT_MS);
      expect(buses.map((bus) => bus.health().status)).toContain('down');
      isDown = false;
      await until('all are finished', () => new Set(handled).size + deadLettered() === count, WAIT_MS);
      const byKey = (all: number[]): number[][] => [0, 1, 2].map((key) => all.filter((each) => each % 3 === key));
      expect({ order: byKey([...new Set(handled)]), dead: deadLettered() }).toEqual({
        order: byKey(payloads),
        dead: 0,
      });
    });

    it('dead-letters the poison messages that opened it, once another message succeeds', async () => {
      const handled: number[] = [];
      const { handlers, send, deadLettered } = await start(1, (payload) => {
        if (payload === -1) throw new Error('always fails');
        if (payload === -2) throw new Reject('invalid');
        handled.push(payload);
      });
      await send(-1, 'poison');
      await until('it has opened', () => handlers[0]!.health().breaker !== 'closed', WAIT_MS);
      await Promise.all([send(2, 'poison'), send(-2, 'other'), send(1, 'other')]);
      await atLeast(2, handled);
      expect({ handled, dead: deadLettered() }).toEqual({ handled: [1, 2], dead: 2 });
      expect(handlers[0]!.health()).toMatchObject({ state: 'running', breaker: 'closed' });
    });

    it('leaves its messages to the next process when it closes while open', async () => {
      const target = targets[kind]!();
      const [first, second] = [kit.bus('shop'), kit.bus('shop')];
      const failing = target.consume(first, () => {
        throw new Error('connection refused');
      });
      await first.start();
      await Promise.all(Array.from({ length: 20 }, (_, payload) => target.send(first, payload)));
      await until('it has opened', () => failing.health().breaker !== 'closed', WAIT_MS);
      await first.close();
      const handled = new Set<number>();
      target.consume(second, (payload) => void handled.add(payload));
      await second.start();
      await until('all are handled', () => handled.size === 20, WAIT_MS);
      expect(failing.health().deadLettered).toBe(0);
    });
  });
}
