import { expect, it } from '@jest/globals';
import { call, json } from '@trunkline/bus';
import { utf8 } from '@trunkline/kernel';
import { type RedisServer, describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture, publish } from '../../redis-fixture.js';

const MIB = 1024 * 1024;
const INBOX = { channel: 'web.inbox', partitions: 1, retentionMs: 600_000, flush: 'os' } as const;
const COPY = {
  channel: INBOX.channel,
  value: new Uint8Array(MIB / 8),
  headers: new Map([['tl-recorded', utf8('')]]),
  isBestEffort: true,
};

const usedBytes = (server: RedisServer) => Number(/used_memory:(\d+)/.exec(server.cli('info', 'memory'))![1]);
const lengthOf = (server: RedisServer, channel: string) =>
  server
    .cli('keys', `*${channel}*:log`)
    .split('\n')
    .filter(Boolean)
    .reduce((sum, key) => sum + Number(server.cli('xlen', key)), 0);

describeUnless(whyLeftOut('redis-server'), 'the copies of calls on Redis', () => {
  const fixture = new RedisFixture();

  it('have a budget, in which large ones leave space for small ones', async () => {
    const server = await fixture.server();
    const List = call('list', { request: json<number>(), reply: json<string>(), record: 'payloads' });
    const bus = fixture.bus({ url: server.url });
    bus.respond(List, (length) => 'x'.repeat(length));
    await bus.start();
    for (let at = 0; at < 60; at++) await bus.request(List, MIB / 2);
    await until('every request is recorded', () => lengthOf(server, 'list') === 60, 15_000);
    await bus.close();
    expect(lengthOf(server, 'shop.inbox')).toBeGreaterThan(0);
    expect(lengthOf(server, 'shop.inbox')).toBeLessThan(25);
  });

  it('omit the reply with its request, which handlers do not notice', async () => {
    const server = await fixture.server();
    const Store = call('store', { request: json<string>(), reply: json<boolean>(), record: 'payloads' });
    const [responder, caller] = [fixture.bus({ url: server.url }), fixture.bus({ url: server.url })];
    responder.respond(Store, (_, { headers }) => headers.has('tl-record'));
    await Promise.all([responder.start(), caller.start()]);
    const seen = new Set<boolean>();
    for (let at = 0; at < 30; at++) seen.add(await caller.request(Store, 'x'.repeat(MIB / 2)));
    await until('a request is recorded', () => lengthOf(server, 'store') > 0);
    await Promise.all([responder.close(), caller.close()]);
    const requests = lengthOf(server, 'store');
    expect(requests).toBeLessThan(25);
    expect({ replies: lengthOf(server, 'shop.inbox'), seen }).toEqual({ replies: requests, seen: new Set([false]) });
  });

  it('share one partition for each write, which then costs one script', async () => {
    const server = await fixture.server();
    const engine = await fixture.engine({ url: server.url });
    await engine.ensure([{ ...INBOX, partitions: 4 }]);
    const copies = Array.from({ length: 8 }, () => ({ ...COPY, value: utf8('small') }));
    const lengths = () => [0, 1, 2, 3].map((index) => Number(server.cli('xlen', `tl:{web.inbox/${index}}:log`)));
    await engine.publish(copies);
    expect(lengths().toSorted((a, b) => a - b)).toEqual([0, 0, 0, 8]);
    for (let write = 0; write < 3; write++) await engine.publish(copies);
    expect(lengths()).toEqual([8, 8, 8, 8]);
  });

  it('leave memory for other writes', async () => {
    const server = await fixture.server('--maxmemory', '16mb');
    const engine = await fixture.engine({ url: server.url });
    await engine.ensure([INBOX]);
    for (let at = 0; at < 160; at++) await engine.publish([COPY]);
    expect(lengthOf(server, INBOX.channel)).toBeGreaterThan(10);
    expect(usedBytes(server)).toBeLessThan(13 * MIB);
  });

  it('are deleted from a full Redis, unlike the frames beside them', async () => {
    const server = await fixture.server();
    const engine = await fixture.engine({ url: server.url });
    await engine.ensure([INBOX, { channel: 'orders', flush: 'default' }]);
    for (let at = 0; at < 70; at++) await engine.publish([COPY]);
    await publish(engine, INBOX.channel, ['an item of a stream']);
    server.cli('config', 'set', 'maxmemory', String(usedBytes(server) - 2 * MIB));
    await publish(engine, 'orders', ['placed']);
    await until('only the frame is left', () => lengthOf(server, INBOX.channel) === 1, 15_000);
  });
});
