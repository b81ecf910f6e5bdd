import { describe, expect, it } from '@jest/globals';
import { type Timer, silentLogger } from '@trunkline/kernel';
import { VirtualClock } from '@trunkline/platform';
import { BusWorld } from '@trunkline/testing';
import { json } from '../core/codec.js';
import { queue } from '../core/contract.js';
import type { RedeliverAfter } from '../core/engine-errors.js';
import type { RatePlace } from '../core/engine.js';
import { type Message, DeliveredMessage } from '../core/message.js';
import { fixed } from '../core/retry.js';
import { SlidingWindowRates } from '../engine-kit/sliding-window-rates.js';
import { RateLimiter } from './rate-limiter.js';

const LIMIT = { group: 'g', name: '', count: 2, perMs: 1_000 };

/** A rate whose places others take as well, and messages that come again when they are woken. */
function setUp() {
  const clock = new VirtualClock();
  const places = new SlidingWindowRates();
  const world = { asked: 0, isAway: false, othersAreFaster: false };
  const take = async (): Promise<RatePlace> => {
    world.asked += 1;
    if (world.isAway) throw new Error('out of reach');
    if (world.othersAreFaster) for (let at = 0; at < LIMIT.count; at++) places.take(LIMIT, clock.monotonicMs());
    world.othersAreFaster = false;
    return places.take(LIMIT, clock.monotonicMs());
  };
  const rate = new RateLimiter(LIMIT, { handlerName: 'work jobs', clock, logger: silentLogger, acquire: take });
  const admitted: { readonly name: string; readonly atMs: number }[] = [];
  const timers = new Map<string, Timer>();
  const beganMs = clock.monotonicMs();
  const send = async (name: string, hasWaited = false): Promise<void> => {
    const later: RedeliverAfter | undefined = await rate.admit(MESSAGE, hasWaited, undefined);
    if (later === undefined) admitted.push({ name, atMs: clock.monotonicMs() - beganMs });
    else
      timers.set(
        name,
        later.until!(() => void send(name, true)),
      );
  };
  return { clock, world, rate, admitted, timers, send };
}

const MESSAGE = new DeliveredMessage({
  channel: 'jobs',
  partition: 0,
  offset: 0,
  key: null,
  value: null,
  headers: new Map(),
  timestampMs: 0,
  attempt: 1,
});

describe('a rate', () => {
  it('lets messages pass in their order, and only the first of those that wait ask', async () => {
    const { clock, world, admitted, send } = setUp();
    for (let at = 0; at < 500; at++) await send(String(at));
    await clock.pass(9_999);
    expect(admitted).toEqual(
      Array.from({ length: 20 }, (_, at) => ({ name: String(at), atMs: Math.floor(at / 2) * 1_000 })),
    );
    expect(world.asked).toBeLessThan(3 * admitted.length);
  });

  it('lets who was woken and found no place go before the others', async () => {
    const { clock, world, admitted, send } = setUp();
    for (const name of ['a', 'b', 'c', 'd', 'e']) await send(name);
    world.othersAreFaster = true;
    await clock.pass(2_500);
    expect(admitted.slice(2)).toEqual([
      { name: 'c', atMs: 2_000 },
      { name: 'd', atMs: 2_000 },
    ]);
  });

  it('keeps no place for messages that have gone', async () => {
    const { clock, admitted, timers, send } = setUp();
    for (const name of ['a', 'b', 'c', 'd', 'e']) await send(name);
    for (const name of ['c', 'd']) timers.get(name)?.cancel();
    await clock.pass(1_000);
    expect(admitted.map(({ name }) => name)).toEqual(['a', 'b', 'e']);
    expect(clock.pending).toBe(0);
  });

  it('goes on when who was woken never came', async () => {
    const { clock, rate, admitted, send } = setUp();
    for (const name of ['a', 'b']) await send(name);
    (await rate.admit(MESSAGE, false, undefined))?.until?.(() => {});
    await send('d');
    await clock.pass(3_000);
    expect(admitted.map(({ name }) => name)).toEqual(['a', 'b', 'd']);
  });

  it('lets messages wait while its places cannot be asked for, and loses none', async () => {
    const { clock, world, admitted, send } = setUp();
    world.isAway = true;
    for (const name of ['a', 'b', 'c']) await send(name);
    await clock.pass(60_000);
    expect(admitted).toEqual([]);
    expect(world.asked).toBeLessThan(100);
    world.isAway = false;
    await clock.pass(3_000);
    expect(admitted.map(({ name }) => name)).toEqual(['a', 'b', 'c']);
  });

  it('whose text cannot be told is an error of the handler, and holds up nobody', async () => {
    const world = new BusWorld();
    const Mails = queue('mails', json<number>(), { partitions: 1, retry: { attempts: 2, backoff: fixed(10) } });
    const bus = world.bus();
    const sent: number[] = [];
    const by = ({ key }: Message): string => key!.split('@')[1]!;
    const lane = bus.work(Mails, (mail) => void sent.push(mail), { rate: { ...LIMIT, by }, order: 'partition' });
    await bus.start();
    await bus.enqueue(Mails, 1);
    await bus.enqueue(Mails, 2, { key: 'ada@a.example' });
    await world.pass(1_000);
    expect(sent).toEqual([2]);
    expect(lane.health()).toMatchObject({ retried: 1, deadLettered: 1 });
    await world.close();
  });
});
