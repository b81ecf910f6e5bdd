import { describe, expect, it } from '@jest/globals';
import { type Bus, CallFailed, Reject, RemoteError, TrunklineError, call, invalidPayload, json } from '@trunkline/bus';
import { Gate, type Kit, PATIENT, WAIT_MS, atLeast, message, rejection } from '../kit.js';
import { withoutRouters } from '../../fakes/call-links.js';
import { until } from '../../until.js';

interface Sum {
  readonly left: number;
  readonly right: number;
}

export function describeBusRequests(kit: Kit): void {
  const add = (timeoutMs = 10_000) =>
    call(kit.name('sum.add'), {
      request: json<Sum>(),
      reply: json<number>(),
      timeoutMs,
      partitions: 4,
      ...kit.callOptions,
    });
  const pair = (service = 'calculator'): [Bus, Bus] => [kit.bus('front'), kit.bus(service)];

  describe('requests', () => {
    it('get their own reply', async () => {
      const sum = add();
      const [client, server] = pair();
      server.respond(sum, ({ left, right }) => left + right);
      await Promise.all([client.start(), server.start()]);
      expect(await client.request(sum, { left: 2, right: 3 })).toBe(5);
      expect(await client.request(sum, { left: 20, right: 30 })).toBe(50);
    });

    it('get their own reply when a thousand are in flight', async () => {
      const sum = add(30_000);
      const [client, server] = pair();
      server.respond(sum, async ({ left, right }) => left + right);
      await Promise.all([client.start(), server.start()]);
      const sent = Array.from({ length: 1_000 }, (_, left) => client.request(sum, { left, right: 1 }));
      expect(await Promise.all(sent)).toEqual(Array.from({ length: 1_000 }, (_, left) => left + 1));
      expect(client.health()).toMatchObject({ pendingRequests: 0, lateReplies: 0 });
    });

    it('from several processes of one service get their reply in the calling process', async () => {
      const sum = add();
      const limits = { inboxPartitions: 1 }; // one partition for all three
      const service = kit.name('front');
      const clients = [0, 1, 2].map(() => kit.bus(service, { limits }));
      const server = kit.bus('calculator');
      server.respond(sum, ({ left, right }) => left + right);
      await Promise.all([...clients, server].map((bus) => bus.start()));
      const sent = clients.flatMap((bus, index) =>
        Array.from({ length: 20 }, (_, at) => bus.request(sum, { left: index * 100, right: at })),
      );
      const wanted = clients.flatMap((_, index) => Array.from({ length: 20 }, (__, at) => index * 100 + at));
      expect(await Promise.all(sent)).toEqual(wanted);
      expect(clients.map((bus) => bus.health().lateReplies)).toEqual([0, 0, 0]); // Another process's reply does not count as late.
    });

    it('are shared by the responders of a call', async () => {
      const sum = add();
      const [client] = pair();
      const counts = [0, 0];
      const servers = counts.map((_, index) => {
        const bus = kit.bus('calculator');
        const handler = bus.respond(sum, ({ left, right }) => {
          counts[index] = (counts[index] ?? 0) + 1;
          return left + right;
        });
        return { bus, handler };
      });
      await Promise.all([client, ...servers.map(({ bus }) => bus)].map((bus) => bus.start()));
      await until(
        'each responder has two partitions',
        () => servers.every(({ handler }) => handler.health().assigned.length === 2),
        WAIT_MS,
      );
      await Promise.all(
        Array.from({ length: 100 }, (_, left) => client.request(sum, { left, right: 0 }, { key: String(left) })),
      );
      expect(counts.every((count) => count > 0)).toBe(true);
      expect((counts[0] ?? 0) + (counts[1] ?? 0)).toBe(100);
    });

    it("that fail return the error's code, text and details", async () => {
      const sum = add();
      const [client, server] = pair();
      server.respond(sum, ({ left }) => {
        if (left === 1) throw new CallFailed('NO_FUNDS', 'not enough', { missing: 3 });
        if (left === 2) throw invalidPayload([{ path: 'left', message: 'must not be 2' }]);
        if (left === 3) throw new Reject('not today');
        throw new RangeError('too small');
      });
      await Promise.all([client.start(), server.start()]);
      const errors = await Promise.all([1, 2, 3, 4].map((left) => rejection(client.request(sum, { left, right: 0 }))));
      expect(errors.every((error) => error instanceof RemoteError && error.code === 'REMOTE')).toBe(true);
      expect(errors.map((error) => (error as RemoteError).remote)).toEqual([
        { code: 'NO_FUNDS', text: 'not enough', details: { missing: 3 } },
        { code: 'INVALID_PAYLOAD', text: 'left: must not be 2', details: [{ path: 'left', message: 'must not be 2' }] },
        { code: 'REJECTED', text: 'not today' },
        { code: 'HANDLER_FAILED', text: 'too small' },
      ]);
    });

    it('that cannot be decoded get an error reply', async () => {
      const sent = add();
      const other = call(sent.name, {
        request: json<string>(),
        reply: json<number>(),
        partitions: 4,
        ...kit.callOptions,
      });
      const [client, server] = pair();
      const strict = {
        ...json<Sum>(),
        decode: () => Promise.reject(invalidPayload([{ path: 'right', message: 'is missing' }])),
      };
      server.respond(call(sent.name, { request: strict, reply: json<number>(), partitions: 4 }), () => 0);
      await Promise.all([client.start(), server.start()]);
      const error = await rejection(client.request(other, 'text'));
      expect(error).toMatchObject({ code: 'REMOTE', remote: { code: 'INVALID_PAYLOAD', text: 'right: is missing' } });
    });

    it('whose reply is too large get an error reply', async () => {
      const big = call(kit.name('big'), {
        request: json<number>(),
        reply: json<string>(),
        partitions: 1,
        ...kit.callOptions,
      });
      const client = kit.bus('front');
      const server = kit.bus('back', { limits: { maxMessageBytes: 10_000 } });
      server.respond(big, (length) => 'x'.repeat(length));
      await Promise.all([client.start(), server.start()]);
      expect(await client.request(big, 5_000)).toHaveLength(5_000);
      const error = await rejection(client.request(big, 20_000));
      expect(error).toMatchObject({ remote: { code: 'MESSAGE_TOO_LARGE' } });
      expect((error as RemoteError).message).toMatch(/limit of 10000 bytes.*limits\.maxMessageBytes/);
    });

    it("time out, and abort the responder's signal", async () => {
      const sum = add(1_000);
      const clock = kit.clock();
      const [client, server] = [kit.bus('front', { clock }), kit.bus('back', { clock })];
      const started: string[] = [];
      const aborted: unknown[] = [];
      const gate = new Gate();
      server.respond(sum, async (_, { signal }) => {
        started.push('one');
        signal.addEventListener('abort', () => aborted.push(signal.reason));
        await gate.passed;
        return 1;
      });
      await Promise.all([client.start(), server.start()]);
      const sent = rejection(client.request(sum, { left: 1, right: 1 }));
      await atLeast(1, started);
      clock.advance(1_000);
      expect(await sent).toMatchObject({ code: 'TIMED_OUT', retriable: true });
      await atLeast(1, aborted, 'aborts');
      expect(aborted[0]).toBeInstanceOf(TrunklineError);
      gate.open();
      expect(client.health().pendingRequests).toBe(0);
    });

    it('time out while their responder is paused', async () => {
      const sum = add(100);
      const [client, server] = pair();
      server.respond(sum, ({ left, right }) => left + right).pause();
      await Promise.all([client.start(), server.start()]);
      await expect(client.request(sum, { left: 1, right: 1 })).rejects.toMatchObject({ code: 'TIMED_OUT' });
      await expect(client.request(sum, { left: 1, right: 1 }, { timeoutMs: 50 })).rejects.toThrow('within 50 ms');
    });

    it('are cancelled at the responder when their caller aborts', async () => {
      const sum = add(60_000);
      const [client, server] = pair();
      const started: string[] = [];
      const aborted: unknown[] = [];
      server.respond(sum, async (_, { signal }) => {
        started.push('one');
        await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
        aborted.push(signal.reason);
        return 1;
      });
      await Promise.all([client.start(), server.start()]);
      const controller = new AbortController();
      const sent = rejection(client.request(sum, { left: 1, right: 1 }, { signal: controller.signal }));
      await atLeast(1, started);
      controller.abort(new Error('the user left'));
      expect(await sent).toMatchObject({ code: 'ABORTED', cause: { message: 'the user left' } });
      await atLeast(1, aborted, 'aborts');
      expect(aborted[0]).toMatchObject({ code: 'ABORTED' });
    });

    it('that have expired are dropped without running the responder', async () => {
      const sum = add(80);
      // A router would not have kept it.
      const client = kit.bus('front', { ...PATIENT, engine: withoutRouters(kit.world.engine()) });
      const server = kit.bus('back');
      let runs = 0;
      const handler = server.respond(sum, () => ++runs);
      // With the inbox open and the channel created, the request is sent in time even on a busy machine.
      const warm = add();
      client.respond(warm, ({ left, right }) => left + right);
      client.declare([sum]);
      await client.start();
      await client.request(warm, { left: 1, right: 1 });
      await rejection(client.request(sum, { left: 1, right: 1 }));
      await server.start();
      expect(await client.request(sum, { left: 1, right: 1 }, { timeoutMs: 10_000 })).toBe(1);
      await until('it is counted', () => handler.health().expired === 1, WAIT_MS);
      expect(runs).toBe(1);
    });

    it('without a valid inbox are dropped, so a responder never writes to another topic', async () => {
      const sum = add();
      const [client, server] = pair();
      let runs = 0;
      const handler = server.respond(sum, () => ++runs);
      await Promise.all([client.start(), server.start()]);
      const engine = await kit.engine();
      const headers = (replyTo: string): Map<string, Uint8Array> =>
        new Map(
          Object.entries({ 'tl-correlation-id': 'x', 'tl-reply-to': replyTo }).map(([k, v]) => [k, Buffer.from(v)]),
        );
      await engine.publish([
        message(sum.name, '{}'),
        message(sum.name, '{}', { headers: headers('orders.placed:0') }),
        message(sum.name, '{}', { headers: headers('no.such.inbox') }),
      ]);
      await until('they are counted', () => handler.health().expired === 3, WAIT_MS);
      expect(await client.request(sum, { left: 1, right: 1 })).toBe(1);
      expect(runs).toBe(1);
    });

    it('get a reply while their responder drains', async () => {
      const sum = add(30_000);
      const [client, server] = pair();
      const started: string[] = [];
      const gate = new Gate();
      server.respond(sum, async ({ left, right }) => {
        started.push('one');
        await gate.passed;
        return left + right;
      });
      await Promise.all([client.start(), server.start()]);
      const sent = client.request(sum, { left: 4, right: 5 });
      await atLeast(1, started);
      const drained = server.drain(10_000);
      gate.open();
      expect(await sent).toBe(9);
      await drained;
    });

    it('may be sent from handlers', async () => {
      const sum = add();
      const twice = call(kit.name('twice'), {
        request: json<number>(),
        reply: json<number>(),
        partitions: 1,
        ...kit.callOptions,
      });
      const [client, server] = pair();
      server.respond(sum, ({ left, right }) => left + right);
      server.respond(twice, async (value) => await server.request(sum, { left: value, right: value }));
      await Promise.all([client.start(), server.start()]);
      expect(await client.request(twice, 21)).toBe(42);
    });
  });
}
