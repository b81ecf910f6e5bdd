import { describe, expect, it } from '@jest/globals';
import { call, callError, json } from '@trunkline/bus';
import { type Kit, PATIENT, WAIT_MS, rejection, turns } from './engine-conformance-kit.js';
import { until } from './until.js';

/** A caller that does not wait until a group would have found its members again. */
const HASTY = { limits: { responderAbsenceMs: 1_000 } };

const NoFunds = callError<{ readonly missing: number }>('NO_FUNDS');

export function describeBusAnswers(kit: Kit): void {
  const ask = (everyone = false) =>
    call(kit.name('ask'), {
      request: json<number>(),
      reply: json<number>(),
      timeoutMs: 20_000,
      errors: [NoFunds],
      everyone,
      ...(everyone && { partitions: 1 }),
    });

  describe('answers', () => {
    if (kit.tested.features.countsMembers) {
      it('do not keep a caller waiting when nobody gives any', async () => {
        const bus = kit.bus('caller', HASTY);
        await bus.start();
        expect(await rejection(bus.request(ask(), 1))).toMatchObject({ code: 'NO_RESPONDER', retriable: true });
        expect(bus.health().pendingRequests).toBe(0);
      });

      it('come from whoever starts in time, and never to who gave up before', async () => {
        const [patient, hasty] = [ask(), ask()];
        const [caller, other] = [kit.bus('caller', PATIENT), kit.bus('other', HASTY)];
        await Promise.all([caller.start(), other.start()]);
        expect(await rejection(other.request(hasty, 1))).toMatchObject({ code: 'NO_RESPONDER' });
        await other.close(); // That it gave up is written by then.
        const answer = caller.request(patient, 2);
        const seen: number[] = [];
        const responder = kit.bus('responder');
        for (const each of [patient, hasty])
          responder.respond(each, (question) => (seen.push(question), question * 10));
        await responder.start();
        expect(await answer).toBe(20);
        expect(await caller.request(hasty, 3)).toBe(30);
        expect(seen).toEqual([2, 3]);
      });

      it('in a stream do not keep a caller waiting either, nor come to him later', async () => {
        const count = call.stream(kit.name('count'), {
          request: json<number>(),
          item: json<number>(),
          timeoutMs: 20_000,
        });
        const bus = kit.bus('caller', HASTY);
        await bus.start();
        expect(await rejection(bus.requestStream(count, 1).next())).toMatchObject({ code: 'NO_RESPONDER' });
        expect(bus.health().openStreams).toBe(0);
        const seen: number[] = [];
        const responder = kit.bus('responder');
        responder.respondStream(count, async function* (from) {
          seen.push(from);
          yield from;
          const untilMs = Date.now() + 1_800; // Whoever has begun may take his time.
          while (Date.now() < untilMs) await turns(1);
          yield from + 1;
        });
        await responder.start();
        const items: number[] = [];
        for await (const item of bus.requestStream(count, 2)) items.push(item);
        expect(items).toEqual([2, 3]);
        expect(seen).toEqual([2]);
      });

      it('may take longer than it takes to see that nobody is there', async () => {
        const slow = ask();
        const bus = kit.bus('slow');
        bus.respond(slow, async (question) => {
          const untilMs = Date.now() + 1_800;
          while (Date.now() < untilMs) await turns(1);
          return question;
        });
        await bus.start();
        expect(await bus.request(slow, 7)).toBe(7);
      });
    }

    it('may be errors of the contract, with typed details', async () => {
      const pay = ask();
      const bus = kit.bus('bank');
      bus.respond(pay, (amount) => {
        throw NoFunds({ missing: amount - 1 }, 'not enough');
      });
      await bus.start();
      const reason = await rejection(bus.request(pay, 4));
      if (!NoFunds.is(reason)) throw new Error(`it is another error: ${String(reason)}`);
      expect(reason.details.missing).toBe(3);
      expect(callError('OTHER').is(reason)).toBe(false);
    });

    it('of everybody are gathered: enough of them, or those that come in time', async () => {
      const health = ask(true);
      const clock = kit.clock();
      const buses = [1, 2, 3].map((factor) => {
        const bus = kit.bus(`part${factor}`, { clock });
        bus.respond(health, (question) => {
          if (question === 0 && factor === 2) throw NoFunds({ missing: 1 });
          return question * factor;
        });
        return bus;
      });
      await Promise.all(buses.map((bus) => bus.start()));
      const [first] = buses;
      if (first === undefined) throw new Error('there are three');
      const all = await first.gather(health, 5, { replies: 3 });
      expect(new Set(all.replies)).toEqual(new Set([5, 10, 15]));
      expect((await first.gather(health, 5, { replies: 1 })).replies).toHaveLength(1);
      const some = await first.gather(health, 0, { replies: 3 });
      expect([some.replies.length, some.failures.length]).toEqual([2, 1]);
      const inTime = first.gather(health, 5, { timeoutMs: 1_500 });
      await first.gather(health, 5, { replies: 3 }); // In one partition: these answers come behind the others.
      clock.advance(1_500);
      expect((await inTime).replies).toHaveLength(3);
      expect(await rejection(first.gather(ask(), 1))).toMatchObject({ code: 'MISUSE' });
      await until('nothing is left', () => first.health().pendingRequests === 0, WAIT_MS);
    });
  });
}
