import { type Socket, connect, createServer } from 'node:net';
import { expect, it } from '@jest/globals';
import { call, queue, text, topic } from '@trunkline/bus';
import { type RedisServer, describeUnless, freePort, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture, collect, numbered, publish } from '../redis-fixture.js';

const GROUP = { kind: 'group', group: 'billing' } as const;
const BROADCAST = { kind: 'broadcast' } as const;
const LOG = 'tl:{orders/0}:log';

describeUnless(whyLeftOut('redis-server'), 'a Redis that loses data', () => {
  const fixture = new RedisFixture();

  /** Restarts from the last snapshot, which is the state that a lagging replica has after a failover. */
  const rollBack = async (server: RedisServer): Promise<void> => {
    await server.kill();
    await server.start();
  };

  /** Forwards to a server. While `held` is set, it collects what Redis sends to the subscriber of the log instead. */
  async function startRelay(server: RedisServer) {
    const port = await freePort();
    const relay = { url: `redis://127.0.0.1:${port}` } as { url: string; subscriber?: Socket; held?: Buffer[] };
    const listener = createServer((client) => {
      const upstream = connect(server.port, '127.0.0.1');
      client.on('error', () => {}).on('close', () => upstream.destroy());
      upstream.on('error', () => {}).on('close', () => client.destroy());
      client.on('data', (data: Buffer) => {
        if (data.includes('\nsubscribe\r') && data.includes(LOG)) relay.subscriber = client;
        upstream.write(data);
      });
      upstream.on('data', (data: Buffer) => {
        if (client === relay.subscriber && relay.held !== undefined) relay.held.push(data);
        else client.write(data);
      });
    });
    await new Promise<void>((resolve) => listener.listen(port, '127.0.0.1', resolve));
    fixture.defer(() => void listener.close());
    return relay;
  }

  it.each([
    ['a group', GROUP],
    ['a broadcast reader', BROADCAST],
  ])('gives %s the message at a reused offset if the next one arrives with its new subscription', async (_, mode) => {
    const server = await fixture.server();
    const relay = await startRelay(server);
    const [sender, engine] = [await fixture.engine({ url: server.url }), await fixture.engine({ url: relay.url })];
    await sender.ensure([{ channel: 'orders' }]);
    const { values } = await collect(engine, 'orders', mode);
    const handle = async (value: string) => {
      await publish(sender, 'orders', [value]);
      const isCommitted = async () =>
        mode.kind !== 'group' || (await sender.capabilities.lag('orders', mode.group)) === 0;
      await until(`${value} is handled`, async () => values.includes(value) && (await isCommitted()));
    };
    // A restart would take long enough for a poll to fail, which also starts a check.
    const forEachKey = (lua: string) =>
      server.cli('eval', `for _, key in ipairs(KEYS) do ${lua} end`, '2', LOG, 'tl:{orders/0}:end');
    await handle('kept');
    forEachKey(`redis.call('COPY', key, 'copy:' .. key)`);
    await handle('lost');
    relay.held = [];
    forEachKey(`redis.call('RENAME', 'copy:' .. key, key)`);
    await publish(sender, 'orders', ['first']);
    const hasHeld = (value: string) => Buffer.concat(relay.held!).includes(value);
    await until('its notification is withheld', () => hasHeld('first'));
    relay.held = [];
    relay.subscriber!.destroy();
    await until('the reader has subscribed again', () => hasHeld(LOG));
    await publish(sender, 'orders', ['second']);
    // A group that has detected the loss gives the partition up.
    await until('its notification is withheld', () => hasHeld('second') || hasHeld('unsubscribe'));
    relay.subscriber!.write(Buffer.concat(relay.held));
    delete relay.held;
    await until('the last message arrives', () => values.includes('second'));
    expect(values).toEqual(['kept', 'lost', 'first', 'second']);
  });

  it.each([
    ['a group', 5, GROUP],
    ['a group', 25, GROUP],
    ['a broadcast reader', 5, BROADCAST],
    ['a broadcast reader', 25, BROADCAST],
  ])('still gives %s the %i messages that replace a lost tail of 20', async (_name, count, mode) => {
    const server = await fixture.server();
    const engine = await fixture.engine({ url: server.url });
    await engine.ensure([{ channel: 'orders' }]);
    const { values } = await collect(engine, 'orders', mode);
    const [kept, lost, later] = [numbered('kept', 10), numbered('lost', 20), numbered('later', count)];
    const isCommitted = async () =>
      mode.kind !== 'group' || (await engine.capabilities.lag('orders', mode.group)) === 0;
    await publish(engine, 'orders', kept);
    await until('the first messages are handled', async () => values.length === 10 && (await isCommitted()));
    server.cli('save');
    await publish(engine, 'orders', lost);
    await until('the tail is handled', () => values.length === 30);
    await rollBack(server);
    await publish(engine, 'orders', later);
    await until('the last message arrives', () => values.includes(later.at(-1)!));
    expect(values).toEqual([...kept, ...lost, ...later]);
    expect(fixture.warnings).toContain('orders/0 was truncated or replaced');
  });

  it.each([
    ['inside the notification', 1],
    ['by a separate read', 10_000],
  ])('is detected without a reconnect when the new messages arrive %s', async (_name, padding) => {
    const server = await fixture.server();
    const engine = await fixture.engine({ url: server.url });
    await engine.ensure([{ channel: 'orders' }]);
    const readers = [await collect(engine, 'orders', GROUP), await collect(engine, 'orders', BROADCAST)];
    const [lost, later] = [numbered('lost', 20), numbered('x'.repeat(padding), 25)];
    await publish(engine, 'orders', lost);
    await until('they are handled', () => readers.every(({ values }) => values.length === 20));
    server.cli('flushall');
    await publish(engine, 'orders', later);
    await until('the last message arrives', () => readers.every(({ values }) => values.includes(later.at(-1)!)));
    for (const { values } of readers) expect(values.length).toBe(45);
    await until('the channel is listed again', async () => (await engine.overview()).length === 1);
  });

  it('keeps tables, group pauses and calls working after a restart without data', async () => {
    const server = await fixture.server();
    const Prices = topic('prices', text(), { compact: true });
    const Echo = call('echo', { request: text(), reply: text() });
    const bus = fixture.bus({ url: server.url });
    const prices = bus.table(Prices);
    bus.respond(Echo, (request) => request);
    const Jobs = queue('jobs', text());
    const handler = bus.work(Jobs, () => {});
    await bus.start();
    await prices.ready();
    for (const price of numbered('old', 5)) {
      await bus.publish(Prices, price, { key: 'tea' });
      await bus.request(Echo, price);
    }
    await bus.group(Jobs).pause();
    await until('both are applied', () => prices.get('tea') === 'old 4' && handler.health().state === 'paused');
    await rollBack(server);
    await bus.publish(Prices, 'new', { key: 'tea' });
    await bus.group(Jobs).resume();
    await until('the table has the new value', () => prices.get('tea') === 'new');
    await until('the group runs again', () => handler.health().state === 'running');
    expect(await bus.request(Echo, 'again', { timeoutMs: 20_000 })).toBe('again');
  });
});
