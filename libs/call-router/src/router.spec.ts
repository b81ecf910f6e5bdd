import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import type { PeerFrame, RequestFrame, RouterFrame } from './frames.js';
import { CALL_LIMITS } from './limits.js';
import { QueueBudget } from './queue-budget.js';
import { CallRouter } from './router.js';

const call = 'price';
const body = new Uint8Array(8);

function setUp(budget = new QueueBudget()) {
  const router = new CallRouter(call, { absentSinceMs: 0, budget });
  let nowMs = 0;
  const peer = (id: string, owner = '') => {
    const frames: RouterFrame[] = [];
    const self = { id, owner, isBackedUp: false, send: (frame: RouterFrame) => void frames.push(frame) };
    const send = (frame: object) => router.receive(self, { call, ...frame } as PeerFrame, nowMs);
    return {
      frames,
      send,
      /** The frames since the last use, without the answers to `attach`. */
      take: () =>
        frames
          .splice(0)
          .flatMap((frame) => ('id' in frame ? `${'reason' in frame ? frame.reason : frame.kind} ${frame.id}` : [])),
      request: (requestId: string, options: Partial<RequestFrame> = {}) =>
        send({
          kind: 'request',
          id: requestId,
          key: null,
          remainingMs: 5_000,
          parent: '',
          isResent: false,
          body,
          ...options,
        }),
      attach: (slots: number, options: object = {}) =>
        send({ kind: 'attach', slots, state: 'active', running: [], isResumed: false, ...options }),
      reply: (requestId: string) => send({ kind: 'reply', id: requestId, body }),
      disconnect: () => router.disconnect(self, nowMs),
      setBackedUp: (isBackedUp: boolean) => {
        self.isBackedUp = isBackedUp;
        if (!isBackedUp) router.drained(self, nowMs);
      },
      setSilent: (isSilent: boolean) => router.setSilent(self, isSilent, nowMs),
    };
  };
  const pass = (ms: number) => {
    for (const endMs = nowMs + ms; nowMs < endMs;) {
      nowMs = Math.min(endMs, nowMs + CALL_LIMITS.tickMs);
      if (router.needsTicks) router.tick(nowMs);
    }
  };
  return { router, peer, pass, caller: peer('caller') };
}

describe('a router', () => {
  it('reports for how long it has had no responder', () => {
    const { peer, pass, caller } = setUp();
    const responder = peer('a');
    pass(300);
    caller.send({ kind: 'check' });
    responder.attach(1);
    caller.send({ kind: 'check' });
    responder.send({ kind: 'detach' });
    pass(50);
    caller.send({ kind: 'check' });
    expect(caller.frames).toMatchObject([{ absentMs: 300 }, { absentMs: -1 }, { absentMs: 50 }]);
  });

  it('stops choosing a responder that does not answer', () => {
    const { peer, caller } = setUp();
    const [frozen, live] = [peer('a'), peer('b')];
    for (const each of [frozen, live]) each.attach(64);
    for (let at = 0; at < 20; at++) {
      caller.request(`${at}`);
      live.reply(`${at}`);
    }
    expect([frozen.take().length, live.take().length]).toEqual([1, 19]);
  });

  it('accepts a reply only from the responder that holds the request', () => {
    const { peer, caller } = setUp();
    const [holder, other] = [peer('a'), peer('b')];
    holder.attach(1);
    caller.request('1');
    other.attach(1);
    other.send({ kind: 'claim', id: '1' });
    other.reply('1');
    expect(caller.take()).toEqual([]);
    holder.reply('1');
    expect(caller.take()).toEqual(['reply 1']);
  });

  it('lets no other login find, cancel or replace a request', () => {
    const { peer } = setUp();
    const [responder, ada, eve] = [peer('a'), peer('ada', 'User:ada'), peer('eve', 'User:eve')];
    responder.attach(1);
    ada.request('1');
    eve.send({ kind: 'find', id: '1', remainingMs: 1_000 });
    eve.send({ kind: 'cancel', id: '1' });
    eve.request('1');
    responder.reply('1');
    expect([ada.take(), eve.take(), responder.take()]).toEqual([['reply 1'], ['lost 1', 'denied 1'], ['deliver 1']]);
  });

  it('keeps the request of a responder that reconnects in time, and loses that of one that does not', () => {
    const { peer, pass, caller } = setUp();
    const first = peer('a');
    first.attach(2);
    for (const id of ['1', '2']) caller.request(id);
    first.disconnect();
    pass(CALL_LIMITS.reattachMs / 2);
    const second = peer('a');
    second.attach(2, { running: ['1', '2'], isResumed: true });
    expect(second.take()).toEqual(['probe 1', 'probe 2']);
    for (const id of ['1', '2']) second.send({ kind: 'claim', id });
    pass(2 * CALL_LIMITS.reattachMs);
    second.reply('1');
    second.disconnect();
    pass(CALL_LIMITS.reattachMs);
    expect(caller.take()).toEqual(['reply 1', 'lost 2']);
  });

  it('waits for the responders of an earlier router, however little time a request has left', () => {
    const { peer, pass, caller } = setUp();
    caller.send({ kind: 'find', id: '1', remainingMs: 400 });
    pass(300);
    const responder = peer('a');
    responder.attach(1, { running: ['1'], isResumed: true });
    responder.send({ kind: 'claim', id: '1' });
    responder.reply('1');
    expect(caller.take()).toEqual(['reply 1']);
  });

  it('holds keys while the responders of an earlier router attach', () => {
    const owners = [
      ['a', 'b', 'c'],
      ['c', 'b', 'a'],
    ].map((order) => {
      const { peer, pass, caller } = setUp();
      const fleet = order.map((id) => peer(id));
      fleet[0]!.attach(64, { isResumed: true });
      for (let at = 0; at < 30; at++) caller.request(`${at}`, { key: Uint8Array.of(at) });
      for (const each of fleet.slice(1)) each.attach(64, { isResumed: true });
      pass(CALL_LIMITS.reattachMs);
      return Object.fromEntries(order.map((id, at) => [id, fleet[at]!.take()]));
    });
    expect(owners[0]).toEqual(owners[1]);
    expect(Object.values(owners[0]!).flat()).toHaveLength(30);
  });

  it('moves the keys of a silent responder', () => {
    const { peer, caller } = setUp();
    const fleet = [peer('a'), peer('b')];
    for (const each of fleet) each.attach(1);
    for (const id of ['1', '2']) caller.request(id, { key: body });
    const at = fleet.findIndex((each) => each.take().length > 0);
    fleet[at]!.setSilent(true);
    expect(fleet[1 - at]!.take()).toEqual(['deliver 2']);
  });

  it("lends a parent's slot to one child at a time, and only for a responder", () => {
    const { peer, caller } = setUp();
    const responder = peer('a');
    responder.attach(1);
    caller.request('parent');
    caller.request('forged', { parent: 'parent' });
    for (const id of ['1', '2']) responder.request(id, { parent: 'parent' });
    expect(responder.take()).toEqual(['deliver parent', 'deliver 1']);
    responder.reply('1');
    expect(responder.take()).toEqual(['reply 1', 'deliver 2']);
  });

  it('uses its whole capacity at twice the load, and rejects the excess on arrival', () => {
    const { peer, pass, caller } = setUp();
    const responder = peer('a');
    responder.attach(10);
    const sentAt = new Map<string, number>();
    const running: { id: string; endMs: number }[] = [];
    const outcomes = { inTime: 0, late: 0, refusedEarly: 0, refusedLate: 0 };
    for (let nowMs = 0; nowMs < 60_000; nowMs += 25) {
      caller.request(`${nowMs}`, { remainingMs: 2_000 });
      sentAt.set(`${nowMs}`, nowMs);
      while (running[0] !== undefined && running[0].endMs <= nowMs) responder.reply(running.shift()!.id);
      for (const line of responder.take()) running.push({ id: line.split(' ')[1]!, endMs: nowMs + 500 });
      for (const [kind, id] of caller.take().map((line) => line.split(' '))) {
        const tookMs = nowMs - sentAt.get(id!)!;
        if (kind === 'reply') outcomes[tookMs <= 2_000 ? 'inTime' : 'late'] += 1;
        else outcomes[tookMs === 0 ? 'refusedEarly' : 'refusedLate'] += 1;
      }
      pass(25);
    }
    expect(outcomes).toMatchObject({ inTime: 1_190, late: 0, refusedLate: 0 });
  });

  it.each([
    ['one slow run', 1, 0],
    ['many slow runs and a quiet time', 40, 2_000],
  ])('admits a burst after %s', (_, count, quietMs) => {
    const { router, peer, pass, caller } = setUp();
    const responder = peer('a');
    responder.attach(64);
    for (let at = 0; at < count; at++) caller.request(`slow ${at}`);
    pass(2_000);
    for (let at = 0; at < count; at++) responder.reply(`slow ${at}`);
    pass(quietMs);
    for (let at = 0; at < 500; at++) caller.request(`${at}`);
    expect(router.stats.unanswered).toBe(500);
  });

  it('starts a request that has waited for a slow first run', () => {
    const { peer, pass, caller } = setUp();
    const responder = peer('a');
    responder.attach(1);
    for (const id of ['1', '2']) caller.request(id);
    pass(4_000);
    responder.reply('1');
    expect(responder.take()).toEqual(['deliver 1', 'deliver 2']);
  });

  it('holds the requests of a caller that does not read, until it reads or reconnects', () => {
    const { peer, caller } = setUp();
    const responder = peer('a');
    responder.attach(1);
    for (const id of ['1', '2', '3', '4']) caller.request(id);
    peer('other').request('5');
    caller.setBackedUp(true);
    for (const id of ['1', '5']) responder.reply(id);
    expect(responder.take()).toEqual(['deliver 1', 'deliver 5']);
    caller.setBackedUp(false);
    caller.setBackedUp(true);
    responder.reply('2');
    const reconnected = peer('caller');
    reconnected.send({ kind: 'find', id: '3', remainingMs: 1_000 });
    expect([responder.take(), reconnected.take()]).toEqual([['deliver 2'], ['returned 3']]);
  });

  it('bounds the bytes that wait', () => {
    const budget = new QueueBudget(3_000);
    const { router, peer, caller } = setUp(budget);
    peer('a').attach(1, { state: 'paused' });
    for (const id of ['1', '2']) caller.request(id, { body: new Uint8Array(2_000) });
    router.close();
    expect([caller.take(), budget.usedBytes]).toEqual([['overloaded 2', 'returned 1'], 0]);
  });

  it('lets the requests of one call wait while another call has filled its queue', () => {
    const budget = new QueueBudget(100_000);
    const [paused, busy] = [setUp(budget), setUp(budget)];
    paused.peer('a').attach(1, { state: 'paused' });
    for (let at = 0; at < 200; at++) paused.caller.request(`${at}`, { body: new Uint8Array(488) });
    expect(paused.caller.take().at(-1)).toBe('overloaded 199');
    busy.peer('b').attach(1);
    for (const id of ['1', '2', '3']) busy.caller.request(id);
    expect({ refusals: busy.caller.take(), queued: busy.router.stats.queued }).toEqual({ refusals: [], queued: 2 });
  });

  it('delivers a request at most once, never after refusing it, within the slots, and leaks nothing', async () => {
    const action = fc.tuple(fc.integer({ min: 0, max: 11 }), fc.nat(2), fc.nat(40));
    const run = (actions: [number, number, number][]): void => {
      const budget = new QueueBudget();
      const { router, peer, pass, caller } = setUp(budget);
      const fleet = ['a', 'b', 'c'].map((id) => ({ id, link: peer(id), held: [] as string[] }));
      const [delivered, answers] = [[] as string[], [] as string[]];
      const collect = (): void => {
        for (const { link, held } of fleet) {
          const ids = link.take().flatMap((line) => (line.startsWith('deliver') ? line.split(' ')[1]! : []));
          held.push(...ids);
          delivered.push(...ids);
          expect(held.length).toBeLessThanOrEqual(2);
        }
        answers.push(...caller.take());
      };
      actions.forEach(([kind, index, value], at) => {
        const one = fleet[index]!;
        if (kind <= 3) caller.request(`${at}`, { key: kind === 0 ? Uint8Array.of(value) : null });
        else if (kind <= 5) one.link.attach(2, { state: ['active', 'paused', 'leaving'][kind === 4 ? 0 : value % 3] });
        else if (kind <= 7) one.link.reply(one.held.shift() ?? 'none');
        else if (kind === 8) caller.send({ kind: 'cancel', id: `${value}` });
        else if (kind === 9) pass(value * 50);
        else if (kind === 10) one.link.setSilent(value % 2 === 0);
        else {
          one.link.disconnect();
          Object.assign(one, { link: peer(one.id), held: [] });
        }
        collect();
      });
      for (const { link } of fleet) link.disconnect();
      pass(6_000);
      collect();
      const notRun = answers.flatMap((line) => (/^(absent|overloaded)/.test(line) ? line.split(' ')[1]! : []));
      expect(notRun.filter((id) => delivered.includes(id))).toEqual([]);
      expect(new Set(delivered).size).toBe(delivered.length);
      expect(new Set(answers.map((line) => line.split(' ')[1])).size).toBe(answers.length);
      expect({ ...router.stats, bytes: budget.usedBytes }).toEqual({
        responders: 0,
        queued: 0,
        unanswered: 0,
        bytes: 0,
      });
    };
    await fc.assert(fc.property(fc.array(action, { maxLength: 80, size: 'max' }), run), { seed: 1, numRuns: 300 });
  });
});
