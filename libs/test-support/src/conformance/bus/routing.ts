import { describe, expect, it } from '@jest/globals';
import { type Bus, type BusOptions, type Message, type SendInterceptor, call, json, topic } from '@trunkline/bus';
import { readHistory } from '@trunkline/bus/engine';
import { nodeClock } from '@trunkline/platform';
import { CuttableLink, withoutRouters } from '../../fakes/call-links.js';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast, rejection, textOf, valueOf } from '../kit.js';

const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

/** The tests of an engine that has `capabilities.calls`. */
export function describeRouting(kit: Kit): void {
  const rpc = (options: { readonly redeliver?: boolean; readonly record?: 'payloads' } = {}) =>
    call(kit.name('routed'), { request: json<number>(), reply: json<number>(), timeoutMs: 20_000, ...options });
  type Rpc = ReturnType<typeof rpc>;

  async function caller(options: Partial<BusOptions> = {}): Promise<Bus> {
    const bus = kit.bus('caller', options);
    await bus.start();
    return bus;
  }

  /** Starts an instance whose link the test can cut. */
  async function instance(
    contract: Rpc,
    handler: (request: number, message: Message) => number | Promise<number>,
    concurrency = 64,
  ) {
    const link = new CuttableLink(kit.world.engine());
    const bus = kit.bus('responder', { engine: link.engine });
    const registered = bus.respond(contract, handler, { concurrency });
    await bus.start();
    return { bus, link, registered };
  }

  /** Starts instances that record each run as `[instance, request]`, and reply with their index once `gate` opens. */
  async function held(contract: Rpc, count: number, concurrency: number) {
    const [gate, runs] = [new Gate(), [] as [number, number][]];
    const start = (index: number) =>
      instance(contract, (request) => (runs.push([index, request]), gate.passed.then(() => index)), concurrency);
    return { gate, runs, fleet: await Promise.all(range(count).map(start)) };
  }

  describe('routed requests', () => {
    it('use every instance, although there are more instances than partitions', async () => {
      const contract = rpc();
      const { gate, runs } = await held(contract, 6, 1);
      const bus = await caller();
      const replies = Promise.all(range(8).map((request) => bus.request(contract, request)));
      await atLeast(6, runs);
      expect(new Set(runs.map(([index]) => index)).size).toBe(6);
      gate.open();
      expect([(await replies).length, runs.length]).toEqual([8, 8]);
    });

    it('reach a new instance while the slots of the first are held', async () => {
      const contract = rpc();
      const { gate, runs } = await held(contract, 1, 1);
      const bus = await caller();
      const slow = bus.request(contract, 0);
      await atLeast(1, runs);
      const waiting = bus.request(contract, 1);
      await instance(contract, () => 7);
      expect([await waiting, await bus.request(contract, 2)]).toEqual([7, 7]);
      gate.open();
      expect(await slow).toBe(0);
    });

    it('finish on an instance that stops, while the others take the new ones', async () => {
      const contract = rpc();
      const { gate, runs, fleet } = await held(contract, 1, 1);
      const bus = await caller();
      const slow = bus.request(contract, 0);
      await atLeast(1, runs);
      await instance(contract, () => 7);
      const stopped = fleet[0]!.bus.drain(WAIT_MS);
      const during = await Promise.all(range(20).map((request) => bus.request(contract, request)));
      gate.open();
      await stopped;
      const after = await Promise.all(
        range(20).map((request) => bus.request(contract, request, { key: `${request}` })),
      );
      expect({ slow: await slow, others: new Set([...during, ...after]) }).toEqual({ slow: 0, others: new Set([7]) });
    });

    it('go to one other responder after a loss with redeliver: true, and no further', async () => {
      const contract = rpc({ redeliver: true });
      const { gate, runs, fleet } = await held(contract, 3, 4);
      const failure = rejection((await caller()).request(contract, 0));
      for (const count of [1, 2]) await fleet[(await atLeast(count, runs))[count - 1]![0]]!.link.cut();
      expect(await failure).toMatchObject({ code: 'RESPONDER_LOST' });
      expect(new Set(runs.map(([index]) => index)).size).toBe(2);
      gate.open();
    });

    it.each([{}, { redeliver: false }])('never go to a second process with the options %j', async (options) => {
      const contract = rpc(options);
      const { gate, runs, fleet } = await held(contract, 2, 4);
      const failure = rejection((await caller()).request(contract, 0));
      await fleet[(await atLeast(1, runs))[0]![0]]!.link.cut();
      expect(await failure).toMatchObject({ code: 'RESPONDER_LOST' });
      expect(runs).toHaveLength(1);
      gate.open();
    });

    it('do not fail with NO_RESPONDER once they may have run', async () => {
      const contract = rpc({ redeliver: true });
      const { gate, runs, fleet } = await held(contract, 1, 4);
      const failure = rejection((await caller({ limits: { responderAbsenceMs: 200 } })).request(contract, 0));
      await atLeast(1, runs);
      await fleet[0]!.link.cut();
      expect(await failure).toMatchObject({ code: 'RESPONDER_LOST' });
      gate.open();
    });

    it('run once if their reply is lost with the connection of their caller', async () => {
      const contract = rpc();
      const { gate, runs, fleet } = await held(contract, 2, 4);
      const link = new CuttableLink(kit.world.engine());
      const reply = (await caller({ engine: link.engine })).request(contract, 0);
      const [index] = (await atLeast(1, runs))[0]!;
      link.isDroppingFrames = true;
      gate.open();
      await until('it has replied', () => fleet[index]!.registered.health().handled === 1, WAIT_MS);
      await link.cut();
      link.restore();
      expect({ reply: await reply, runs: runs.length }).toEqual({ reply: index, runs: 1 });
    });

    it('that fail with OVERLOADED have not run, and the others succeed', async () => {
      const contract = rpc();
      const ran: number[] = [];
      const work = (request: number): Promise<number> =>
        new Promise((resolve) => (ran.push(request), nodeClock.after(300, () => resolve(request))));
      await instance(contract, work, 2);
      const bus = await caller();
      await bus.request(contract, -1);
      const outcomes = await Promise.allSettled(range(60).map((at) => bus.request(contract, at, { timeoutMs: 3_000 })));
      const refused = range(60).filter((at) => {
        const outcome = outcomes[at]!;
        return outcome.status === 'rejected' && outcome.reason.code === 'OVERLOADED';
      });
      expect(outcomes[refused.at(-1)!]).toMatchObject({ reason: { retriable: true, remote: { code: 'OVERLOADED' } } });
      expect(outcomes[0]).toEqual({ status: 'fulfilled', value: 0 });
      expect(refused.length).toBeGreaterThanOrEqual(36);
      await bus.request(contract, -2);
      expect(refused.filter((at) => ran.includes(at))).toEqual([]);
    });

    it('get fewer slots for a while from an instance whose handlers block its event loop', async () => {
      const contract = rpc();
      let blockedMs = 0;
      const monotonicMs = () => nodeClock.monotonicMs() + blockedMs;
      const link = new CuttableLink(kit.world.engine());
      const responder = kit.bus('responder', { engine: link.engine, clock: { ...nodeClock, monotonicMs } });
      responder.respond(contract, async () => (await Promise.resolve(), (blockedMs += 100)));
      await responder.start();
      const bus = await caller();
      await Promise.all(range(16).map((request) => bus.request(contract, request)));
      const offered = link.offeredSlots;
      await until('it has offered fewer slots', () => offered.some((slots) => slots < 16), WAIT_MS);
      await until('it offers all slots again', () => offered.at(-1) === 64, WAIT_MS);
    });

    it.each([true, false])('borrow the slot of their parent, with flowIds: %s', async (flowIds) => {
      const contract = rpc();
      const bus = kit.bus('tree', { flowIds });
      const leaves = async (depth: number): Promise<number> => {
        if (depth === 0) return 1;
        const [left, right] = await Promise.all([bus.request(contract, depth - 1), bus.request(contract, depth - 1)]);
        return left + right;
      };
      bus.respond(contract, leaves, { concurrency: 2 });
      await bus.start();
      const front = await caller();
      expect(await Promise.all(range(5).map(() => front.request(contract, 3)))).toEqual([8, 8, 8, 8, 8]);
    });

    it('that outlive their parent keep its slot', async () => {
      const contract = rpc();
      const [gate, runs] = [new Gate(), [] as number[]];
      const children: Promise<number>[] = [];
      const handler = async (request: number): Promise<number> => {
        runs.push(request);
        if (request === 0) return await gate.passed.then(() => 0);
        if (request === 1) children.push(responder.bus.request(contract, 0));
        return await atLeast(2, runs).then(() => request);
      };
      const responder = await instance(contract, handler, 1);
      const bus = await caller();
      await bus.request(contract, 1);
      expect(await rejection(bus.request(contract, 2, { timeoutMs: 500 }))).toMatchObject({ retriable: true });
      gate.open();
      expect([await children[0], await bus.request(contract, 3), runs]).toEqual([0, 3, [1, 0, 3]]);
    });

    it('cannot borrow from a parent that ended before they were sent', async () => {
      const contract = rpc();
      const [sending, gate, runs] = [new Gate(), new Gate(), [] as number[]];
      const delayed: SendInterceptor = (next) => async (send) => (await sending.passed, await next(send));
      const bus = kit.bus('responder', { sendInterceptors: [delayed] });
      const children: Promise<unknown>[] = [];
      const handler = async (request: number): Promise<number> => {
        if (request >= 0) children.push(rejection(bus.request(contract, -1, { timeoutMs: 2_000 })));
        else await (runs.push(request), gate.passed);
        return request;
      };
      bus.respond(contract, handler, { concurrency: 1 });
      await bus.start();
      const front = await caller();
      await Promise.all(range(4).map((request) => front.request(contract, request)));
      sending.open();
      await Promise.all(children);
      expect(runs).toEqual([-1]);
      gate.open();
    });

    it('with one key reach one instance, and wait for it', async () => {
      const contract = rpc();
      const { gate, runs } = await held(contract, 3, 1);
      const bus = await caller();
      const same = Promise.all(range(3).map((request) => bus.request(contract, request, { key: 'ada' })));
      const other = bus.request(contract, 9);
      await atLeast(2, runs);
      expect(runs.map(([, request]) => request).toSorted((a, b) => a - b)).toEqual([0, 9]);
      gate.open();
      await other;
      const spread = await Promise.all(range(60).map((at) => bus.request(contract, at, { key: `key ${at}` })));
      expect({ same: new Set(await same).size, spread: new Set(spread).size }).toEqual({ same: 1, spread: 3 });
    });

    it('start in their order after waiting for a responder', async () => {
      const contract = rpc();
      const link = new CuttableLink(kit.world.engine());
      const bus = await caller({ engine: link.engine, limits: { responderAbsenceMs: WAIT_MS } });
      const replies = Promise.all(range(6).map((request) => bus.request(contract, request, { key: 'ada' })));
      await until('all are refused', () => link.received('refused') === 6, WAIT_MS);
      const { gate, runs } = await held(contract, 1, 1);
      gate.open();
      await replies;
      expect(runs.map(([, request]) => request)).toEqual(range(6));
    });

    it('reach a responder that starts while the lookup of its group hangs', async () => {
      const contract = rpc();
      const link = new CuttableLink(kit.world.engine());
      link.areLookupsHanging = true;
      const reply = (await caller({ engine: link.engine })).request(contract, 0, { timeoutMs: 10_000 });
      await until('it is refused', () => link.received('refused') === 1, WAIT_MS);
      await instance(contract, () => 7);
      expect(await reply).toBe(7);
    });

    it('wait for the next instance for as long as the only one takes to stop', async () => {
      const contract = rpc();
      const { gate, runs, fleet } = await held(contract, 1, 1);
      const bus = await caller({ limits: { responderAbsenceMs: 100 } });
      const slow = bus.request(contract, 0);
      await atLeast(1, runs);
      const stopped = fleet[0]!.bus.drain(WAIT_MS);
      expect(await rejection(bus.request(contract, 1, { timeoutMs: 1_000 }))).toMatchObject({ code: 'TIMED_OUT' });
      gate.open();
      await Promise.all([slow, stopped]);
      expect(await rejection(bus.request(contract, 2))).toMatchObject({ code: 'NO_RESPONDER' });
    });

    it('reach a handler that replaces one which is still closing', async () => {
      const contract = rpc();
      const { gate, runs, fleet } = await held(contract, 1, 4);
      const bus = await caller();
      const slow = bus.request(contract, 0);
      await atLeast(1, runs);
      const closed = fleet[0]!.registered.close(WAIT_MS);
      const next = fleet[0]!.bus.respond(contract, () => 7);
      await next.ready();
      expect(await bus.request(contract, 1)).toBe(7);
      gate.open();
      await closed;
      expect([await slow, await bus.request(contract, 2, { timeoutMs: 5_000 })]).toEqual([0, 7]);
    });

    it('do not start if their caller gave up while the responder was frozen', async () => {
      const contract = rpc();
      const { gate, runs, fleet } = await held(contract, 1, 4);
      const { link } = fleet[0]!;
      gate.open();
      const bus = await caller();
      const giveUp = new AbortController();
      link.freeze();
      const failure = rejection(bus.request(contract, 1, { signal: giveUp.signal }));
      await until('it is delivered', () => link.received('deliver') === 1, WAIT_MS);
      giveUp.abort();
      await failure;
      await until('it is aborted', () => link.received('abort') === 1, WAIT_MS);
      link.thaw();
      await bus.request(contract, 2);
      expect(runs).toEqual([[0, 2]]);
    });

    it('are cancelled after a reconnection if their caller gave up without a connection', async () => {
      const contract = rpc();
      const signals: AbortSignal[] = [];
      const gate = new Gate();
      await instance(contract, (_, { signal }) => (signals.push(signal), gate.passed.then(() => 0)));
      const link = new CuttableLink(kit.world.engine());
      const giveUp = new AbortController();
      const bus = await caller({ engine: link.engine });
      const failure = rejection(bus.request(contract, 0, { signal: giveUp.signal }));
      const [signal] = await atLeast(1, signals);
      await link.cut();
      giveUp.abort();
      await failure;
      link.restore();
      await until('the handler is aborted', () => signal!.aborted, WAIT_MS);
      expect(signal!.reason).toMatchObject({ code: 'ABORTED' });
      gate.open();
    });

    it('that outlast their deadlines in all slots make their handler stalled', async () => {
      const contract = rpc();
      const { gate, runs, fleet } = await held(contract, 1, 2);
      const stalledMs = () => fleet[0]!.registered.health().stalledMs;
      const bus = await caller();
      await rejection(bus.request(contract, 0, { timeoutMs: 1_000 }));
      await atLeast(1, runs);
      expect(stalledMs()).toBe(0);
      await rejection(bus.request(contract, 1, { timeoutMs: 1_000 }));
      await until('it is stalled', () => stalledMs() >= 1_000, WAIT_MS);
      gate.open();
      await until('it has recovered', () => stalledMs() === 0, WAIT_MS);
    });

    it('for a stream avoid an instance that has maxOpenStreams open, until one ends', async () => {
      const contract = call.stream(kit.name('routed'), { request: json<number>(), item: json<string>() });
      const start = async (name: string, maxOpenStreams: number): Promise<void> => {
        const responder = kit.bus('responder', { limits: { maxOpenStreams } });
        responder.respondStream(contract, function* () {
          while (true) yield name;
        });
        await responder.start();
      };
      const bus = await caller();
      const open = async () => {
        const stream = bus.requestStream(contract, 0, { timeoutMs: 10_000 })[Symbol.asyncIterator]();
        return { stream, from: (await stream.next()).value };
      };
      await start('first', 1);
      const first = await open();
      await start('second', 4);
      expect((await Promise.all(range(4).map(open))).map(({ from }) => from)).toEqual(Array(4).fill('second'));
      const waiting = open();
      await first.stream.return?.();
      expect((await waiting).from).toBe('first');
    });

    it('wait for a paused responder, which counts as present', async () => {
      const contract = rpc();
      const { registered } = await instance(contract, (request) => request);
      const bus = await caller({ limits: { responderAbsenceMs: 1 } });
      registered.pause();
      const reply = bus.request(contract, 2);
      expect(await rejection(bus.request(contract, 1, { timeoutMs: 500 }))).toMatchObject({ code: 'TIMED_OUT' });
      registered.resume();
      expect([await reply, registered.health().handled]).toEqual([2, 1]);
    });

    it("run although the responder's clock is ahead", async () => {
      const contract = rpc();
      const clock = {
        nowMs: () => nodeClock.nowMs() + 3_600_000,
        monotonicMs: () => nodeClock.monotonicMs(),
        after: nodeClock.after.bind(nodeClock),
      };
      const responder = kit.bus('responder', { clock });
      responder.respond(contract, async (request, { signal }) => (signal.aborted ? -1 : request));
      await responder.start();
      expect(await (await caller()).request(contract, 5)).toBe(5);
    });

    it("appear in history with record: 'payloads', and do not run again from there", async () => {
      const contract = rpc({ record: 'payloads' });
      const { gate, runs, fleet } = await held(contract, 1, 4);
      gate.open();
      const bus = await caller();
      await bus.request(contract, 5, { key: 'ada' });
      const reader = await caller();
      const first = async (channel: string) => {
        for await (const each of reader.history(topic(channel, json<number>()))) return each;
        return undefined;
      };
      const recorded = await until('the request is recorded', () => first(contract.name), WAIT_MS);
      expect(recorded).toMatchObject({ payload: 5, message: { key: 'ada' } });
      const engine = await kit.engine();
      const reply = async () => {
        for await (const each of readHistory({ engine, clock: nodeClock }, 'caller.inbox', {}))
          if (textOf(each.headers.get('tl-correlation-id')) === recorded.message.id) return each;
        return undefined;
      };
      expect(valueOf(await until('the reply is recorded', reply, WAIT_MS))).toBe('0');
      await fleet[0]!.bus.close();
      const earlier = kit.bus('responder', { engine: withoutRouters(kit.world.engine()) });
      earlier.respond(contract, (request) => (runs.push([1, request]), 1));
      await earlier.start();
      expect(await bus.request(contract, 6, { key: 'ada' })).toBe(1);
      expect(runs).toEqual([
        [0, 5],
        [1, 6],
      ]);
    });

    it("share a responder's slots with the requests in its channel", async () => {
      const contract = rpc();
      const { gate, runs } = await held(contract, 1, 2);
      const [earlier, current] = [await caller({ engine: withoutRouters(kit.world.engine()) }), await caller()];
      const replies = [earlier.request(contract, 0), earlier.request(contract, 1)];
      await atLeast(2, runs);
      expect(await rejection(current.request(contract, 2, { timeoutMs: 500 }))).toMatchObject({ retriable: true });
      replies.push(current.request(contract, 3));
      gate.open();
      await Promise.all(replies);
      expect(runs.map(([, request]) => request).toSorted((a, b) => a - b)).toEqual([0, 1, 3]);
    });
  });
}
