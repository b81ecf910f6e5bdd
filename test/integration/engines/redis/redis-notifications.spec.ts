import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import type { BusEngine, Delivery, OutgoingMessage } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { ManualClock, type RedisServer, describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';

describeUnless(whyLeftOut('redis-server'), 'small batches on Redis', () => {
  let server: RedisServer;
  let engine: BusEngine;
  const seen: Delivery[] = [];
  beforeAll(async () => {
    server = await startRedis();
  });
  afterEach(async () => {
    await engine.close();
    seen.splice(0);
  });
  afterAll(() => server.close());

  const startReader = async (channel: string, time: { readonly clock?: ManualClock } = {}): Promise<void> => {
    engine = redis({ url: server.url, ...time });
    await engine.start();
    await engine.ensure([{ channel, partitions: 1 }]);
    const mode = { kind: 'group', group: 'readers' } as const;
    await engine.subscribe(
      { channels: [channel], mode, order: 'partition', concurrency: 1, from: 'earliest' },
      (each) => {
        seen.push(each);
        return Promise.resolve();
      },
    );
  };
  /** The number of XRANGE commands that Redis has served. */
  const xrangeCalls = (): number =>
    Number(/cmdstat_xrange:calls=(\d+)/.exec(server.cli('info', 'commandstats'))?.[1] ?? 0);

  it('arrive inside their notification, whatever they contain', async () => {
    // A reader that polls can see a batch before its notification arrives, and then fetches it. The manual clock
    // prevents the periodic poll, and the initial poll is over once the reader has delivered a message.
    await startReader('sizes', { clock: new ManualClock() });
    await engine.publish([{ channel: 'sizes', value: null, headers: new Map() }]);
    await until('the first message has arrived', () => seen.splice(0).length === 1);
    const headers = new Map([['tl-x', Buffer.from([0, 255])]]);
    const sizes = [0, 1, 31, 32, 255, 256, 60_000];
    const messages: OutgoingMessage[] = sizes.map((size) => ({
      channel: 'sizes',
      key: Buffer.alloc(size % 300, 'k'),
      value: Buffer.alloc(size, 0xc3),
      headers: size === 1 ? new Map() : headers,
    }));
    messages.push({ channel: 'sizes', value: null, headers, dedupe: { id: 'a 1 b', windowMs: 1_000 } });
    const before = xrangeCalls();
    for (const message of messages) await engine.publish([message]);
    await engine.publish(messages.slice(0, 4));
    await until('all messages have arrived', () => seen.length === 12);
    expect(xrangeCalls()).toBe(before);
    const all = [...messages, ...messages.slice(0, 4)];
    for (const [index, { key = null, value, headers: sentHeaders }] of all.entries()) {
      expect(seen[index]).toMatchObject({ channel: 'sizes', partition: 0, offset: index + 1, attempt: 1 });
      expect([seen[index]?.key, seen[index]?.value]).toEqual([key, value]);
      expect([...(seen[index]?.headers ?? [])]).toEqual([...sentHeaders]);
      expect(Math.abs((seen[index]?.timestampMs ?? 0) - Date.now())).toBeLessThan(60_000);
    }
  });

  it('do not reach the readers of another database', async () => {
    await startReader('shared', { clock: new ManualClock() });
    const other = redis({ url: `${server.url}/1` });
    const messageOf = (value: string) => [{ channel: 'shared', value: Buffer.from(value), headers: new Map() }];
    await other.start();
    await other.ensure([{ channel: 'shared', partitions: 1 }]);
    await other.publish(messageOf('foreign'));
    await engine.publish(messageOf('first'));
    await until('one message has arrived', () => seen.length === 1);
    await other.publish(messageOf('foreign'));
    await other.close();
    await engine.publish(messageOf('second'));
    await until('another has arrived', () => seen.length === 2);
    expect(seen.map(({ value }) => String(value))).toEqual(['first', 'second']);
  });

  it('are fetched once and in order when their notification is lost', async () => {
    await startReader('lossy');
    const count = 3_000;
    const sending: Promise<void>[] = [];
    for (let number = 0; number < count; number++) {
      sending.push(engine.publish([{ channel: 'lossy', value: Buffer.from(String(number)), headers: new Map() }]));
      if (number % 300 === 150) server.cli('client', 'kill', 'type', 'pubsub');
      if (number % 10 === 0) await sending.at(-1);
    }
    await Promise.all(sending);
    await until('all messages have arrived', () => seen.length >= count);
    expect(seen.map(({ value }) => Number(String(value)))).toEqual(Array.from({ length: count }, (_, index) => index));
  });
});
