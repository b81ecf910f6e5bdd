import { describe, expect, it } from '@jest/globals';
import { call, callError, json } from '@trunkline/bus';
import { type Kit, PATIENT, WAIT_MS, rejection, ticks } from '../kit.js';
import { until } from '../../until.js';

/** A caller that does not wait for an empty responder group to re-form. */
const IMPATIENT = { limits: { responderAbsenceMs: 1_000 } };

const NoFunds = callError<{ readonly missing: number }>('NO_FUNDS');

export function describeBusReplies(kit: Kit): void {
  const rpc = (broadcast = false) =>
    call(kit.name('ask'), {
      request: json<number>(),
      reply: json<number>(),
      timeoutMs: 20_000,
      errors: [NoFunds],
      broadcast,
      ...(broadcast && { partitions: 1 }),
      ...kit.callOptions,
    });

  describe('replies', () => {
    it('fail fast when there is no responder', async () => {
      const bus = kit.bus('caller', IMPATIENT);
      await bus.start();
      expect(await rejection(bus.request(rpc(), 1))).toMatchObject({ code: 'NO_RESPONDER', retriable: true });
      expect(bus.health().pendingRequests).toBe(0);
    });

    it('come from a responder that starts in time, but not for a request that was given up', async () => {
      const [patient, abandoned] = [rpc(), rpc()];
      const [caller, other] = [kit.bus('caller', PATIENT), kit.bus('other', IMPATIENT)];
      await Promise.all([caller.start(), other.start()]);
      expect(await rejection(other.request(abandoned, 1))).toMatchObject({ code: 'NO_RESPONDER' });
      await other.close(); // Its cancellation is written by then.
      const reply = caller.request(patient, 2);
      const seen: number[] = [];
      const responder = kit.bus('responder');
      for (const each of [patient, abandoned]) responder.respond(each, (input) => (seen.push(input), input * 10));
      await responder.start();
      expect(await reply).toBe(20);
      expect(await caller.request(abandoned, 3)).toBe(30);
      expect(seen).toEqual([2, 3]);
    });

    it('in a stream fail fast too, and the request is not handled later', async () => {
      const count = call.stream(kit.name('count'), {
        request: json<number>(),
        item: json<number>(),
        timeoutMs: 20_000,
        ...kit.callOptions,
      });
      const bus = kit.bus('caller', IMPATIENT);
      await bus.start();
      expect(await rejection(bus.requestStream(count, 1).next())).toMatchObject({ code: 'NO_RESPONDER' });
      expect(bus.health().openStreams).toBe(0);
      const seen: number[] = [];
      const responder = kit.bus('responder');
      responder.respondStream(count, async function* (from) {
        seen.push(from);
        yield from;
        const untilMs = Date.now() + 1_800; // A responder that has started may be slow.
        while (Date.now() < untilMs) await ticks(1);
        yield from + 1;
      });
      await responder.start();
      const items: number[] = [];
      for await (const item of bus.requestStream(count, 2)) items.push(item);
      expect(items).toEqual([2, 3]);
      expect(seen).toEqual([2]);
    });

    it('may take longer than the detection of a missing responder', async () => {
      const slow = rpc();
      const bus = kit.bus('slow');
      bus.respond(slow, async (input) => {
        const untilMs = Date.now() + 1_800;
        while (Date.now() < untilMs) await ticks(1);
        return input;
      });
      await bus.start();
      expect(await bus.request(slow, 7)).toBe(7);
    });

    it('may be errors of the contract, with typed details', async () => {
      const pay = rpc();
      const bus = kit.bus('bank');
      bus.respond(pay, (amount) => {
        throw NoFunds({ missing: amount - 1 }, 'not enough');
      });
      await bus.start();
      const reason = await rejection(bus.request(pay, 4));
      if (!NoFunds.is(reason)) throw new Error(`unexpected error: ${String(reason)}`);
      expect(reason.details.missing).toBe(3);
      expect(callError('OTHER').is(reason)).toBe(false);
    });

    it('to a broadcast call are gathered until there are enough or the timeout expires', async () => {
      const health = rpc(true);
      const clock = kit.clock();
      const buses = [1, 2, 3].map((factor) => {
        const bus = kit.bus(`part${factor}`, { clock });
        bus.respond(health, (input) => {
          if (input === 0 && factor === 2) throw NoFunds({ missing: 1 });
          return input * factor;
        });
        return bus;
      });
      await Promise.all(buses.map((bus) => bus.start()));
      const [first] = buses;
      if (first === undefined) throw new Error('three buses were expected');
      const all = await first.gather(health, 5, { replies: 3 });
      expect(new Set(all.replies)).toEqual(new Set([5, 10, 15]));
      expect((await first.gather(health, 5, { replies: 1 })).replies).toHaveLength(1);
      const some = await first.gather(health, 0, { replies: 3 });
      expect([some.replies.length, some.failures.length]).toEqual([2, 1]);
      const inTime = first.gather(health, 5, { timeoutMs: 1_500 });
      await first.gather(health, 5, { replies: 3 }); // In one partition, these replies follow the earlier ones.
      clock.advance(1_500);
      expect((await inTime).replies).toHaveLength(3);
      expect(await rejection(first.gather(rpc(), 1))).toMatchObject({ code: 'MISUSE' });
      await until('no request is pending', () => first.health().pendingRequests === 0, WAIT_MS);
    });
  });
}
