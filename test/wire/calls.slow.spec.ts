import { AsyncLocalStorage } from 'node:async_hooks';
import { describe, expect, it } from '@jest/globals';
import { fromUtf8 } from '@trunkline/kernel';
import {
  ApiVersions,
  DeleteTopics,
  IncrementalAlterConfigs,
  JoinGroup,
  OpenCalls,
  errorName,
} from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { newTopic } from './authorization/fixture.js';
import { CALL, callFixture } from './calls-fixture.js';

const { start } = callFixture();
const MIB = 1024 * 1024;

describe('negotiation', () => {
  it('offers the extension only to the Trunkline client', async () => {
    const { test } = await start();
    const offersTo = async (clientSoftwareName: string) => {
      const { apiKeys } = await test.send(ApiVersions, 3, { clientSoftwareName, clientSoftwareVersion: '1' });
      return apiKeys.some(({ apiKey }) => apiKey === OpenCalls.key);
    };
    expect({ ours: await offersTo('trunkline'), other: await offersTo('librdkafka') }).toEqual({
      ours: true,
      other: false,
    });
  });

  it('has no capability if the engine or the broker turns push off', async () => {
    expect((await (await start()).engine({ push: false })).capabilities.calls).toBeUndefined();
    const { engine, test } = await start({ 'trunkline.push.enable': 'false' });
    expect((await engine()).capabilities.calls).toBeUndefined();
    expect(errorName((await test.send(OpenCalls, 0, { linkId: 'a' })).errorCode)).toBe('UNSUPPORTED_VERSION');
  });

  it('rejects an empty, a long and a changed link id', async () => {
    const { test } = await start();
    const codes = [];
    for (const linkId of ['', 'x'.repeat(129), 'a', 'a', 'b'])
      codes.push(errorName((await test.send(OpenCalls, 0, { linkId })).errorCode));
    expect(codes).toEqual(['INVALID_REQUEST', 'INVALID_REQUEST', 'NONE', 'NONE', 'INVALID_REQUEST']);
  });

  it('closes a connection that sends a batch before OpenCalls, or a malformed one', async () => {
    const { raw, log } = await start();
    const [early, malformed] = [await raw(), await (await raw()).open()];
    early.send({ kind: 'open', call: CALL });
    malformed.link.write([Uint8Array.of(0, 0, 0, 6, 255, 255, 255, 255, 99, 0)]);
    await until('both are closed', () => early.isClosed && malformed.isClosed);
    expect(early.frames).toEqual([]);
    expect(log()).toContain('a client cannot send a frame of kind 99');
  });
});

describe('routing', () => {
  it('spreads requests over the free slots, queues the rest, and leaves the log empty', async () => {
    const { up, stats, test } = await start();
    const [caller, first, second] = [await up(), await (await up()).attach(1), await (await up()).attach(1)];
    for (const id of ['a', 'b', 'c']) caller.request(id);
    const [mine, theirs] = [await first.next('deliver'), await second.next('deliver')];
    expect([fromUtf8(mine.body), fromUtf8(theirs.body)].toSorted()).toEqual(['body of a', 'body of b']);
    expect(stats()).toMatchObject({ routers: 1, responders: 2, queued: 1, unanswered: 3, requests: 3 });
    first.reply(theirs.id); // It does not hold that one.
    first.reply(mine.id);
    expect(await caller.replyText(mine.id)).toBe(`reply to ${mine.id}`);
    await first.next('deliver', 'c');
    expect(stats()).toMatchObject({ queued: 0, queuedBytes: 0, unanswered: 2, replies: 1 });
    expect([...test.broker.components.replicas.partitions()].map(({ log }) => log.endOffset)).toEqual([0]);
  });

  it('counts an absence from when the broker began to lead, not from the first frame', async () => {
    const { up, clock } = await start();
    clock.skippedMs += 50_000;
    const caller = await up();
    caller.request('a');
    expect((await caller.next('refused')).reason).toBe('absent');
    expect(await caller.absentMs()).toBeGreaterThanOrEqual(50_000);
  });

  it('reports the requests of a responder that has disconnected as lost', async () => {
    const { up } = await start();
    const [caller, responder] = [await up(), await (await up()).attach(1)];
    caller.request('a');
    await responder.next('deliver');
    await responder.link.close();
    expect((await caller.next('refused', 'a')).reason).toBe('lost');
  });

  it('writes the last frames before it closes', async () => {
    const { up } = await start();
    const [caller, responder] = [await up(), await (await up()).attach(1)];
    caller.request('a');
    await responder.next('deliver');
    responder.reply('a');
    await responder.link.close();
    expect(await caller.replyText('a')).toBe('reply to a');
  });

  it('calls the listener outside the async context of a sender', async () => {
    const { engine } = await start();
    const storage = new AsyncLocalStorage<string>();
    const { calls } = (await engine()).capabilities;
    const stores: unknown[] = [];
    const record = () => void stores.push(storage.getStore());
    const link = calls!.connect('a', { up: record, down: record, unrouted: record, receive: record });
    storage.run('sender', () => link.open(CALL));
    await until('the link is up', () => stores.length === 1);
    storage.run('sender', () => link.send({ kind: 'check', call: CALL }));
    await until('the check is answered', () => stores.length === 2);
    expect(stores).toEqual([undefined, undefined]);
  });

  it('counts the members of a group that are not routed, also during a rebalance', async () => {
    const { engine, test } = await start({
      'group.initial.rebalance.delay.ms': '0',
      'offsets.topic.num.partitions': '1',
    });
    const group = `${CALL}.responders`;
    const [routed, plain] = [await engine(), await engine()];
    const count = () => routed.capabilities.calls!.unroutedMembers(CALL, group);
    const options = { channels: [CALL], mode: { kind: 'group', group }, from: 'earliest', concurrency: 1 } as const;
    const counts = [await count()];
    await routed.subscribe({ ...options, order: 'none', isRouted: true } as never, async () => {});
    counts.push(await count());
    const protocols = [{ name: 'cooperative-sticky', metadata: new Uint8Array(0) }];
    const joining = { groupId: group, sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 30_000, protocolType: 'consumer' };
    test.connect().sendOnly(JoinGroup, 3, { ...joining, memberId: '', protocols });
    await until('a second member is joining', async () => (await plain.capabilities.members.count(CALL, group)) === 2);
    counts.push(await count());
    expect(counts).toEqual([0, 0, 1]);
  });
});

describe('a router that stops', () => {
  it('returns its queue before the notice, and the next one finds the running request', async () => {
    const { up, test } = await start();
    const [caller, responder] = [await up(), await (await up()).attach(1)];
    for (const id of ['running', 'queued']) caller.request(id);
    await caller.absentMs();
    await test.restart();
    await Promise.all([caller.reaches('up', 2), responder.reaches('up', 2)]);
    expect(caller.events.slice(0, 4)).toEqual(['up', 'presence', 'refused', 'down ENGINE_UNAVAILABLE']);
    expect(caller.all('refused')).toMatchObject([{ id: 'queued', reason: 'returned' }]);
    await responder.attach(1, ['running']);
    caller.send({ kind: 'find', call: CALL, id: 'running', remainingMs: 60_000 });
    await responder.next('probe', 'running');
    responder.send({ kind: 'claim', call: CALL, id: 'running' });
    responder.reply('running');
    expect(await caller.replyText('running')).toBe('reply to running');
  });

  it('returns a request that arrives after the notice', async () => {
    const { raw, test } = await start();
    const caller = await (await raw()).open();
    await test.send(DeleteTopics, 5, { topicNames: [CALL], timeoutMs: 10_000 });
    expect(errorName((await caller.next('closed')).errorCode)).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    caller.request('late');
    expect((await caller.next('refused', 'late')).reason).toBe('returned');
  });

  it('is unrouted while the topic is missing, and up when it exists again', async () => {
    const { up, test, stats } = await start({ 'auto.create.topics.enable': 'false' });
    const peer = await up();
    await test.send(DeleteTopics, 5, { topicNames: [CALL], timeoutMs: 10_000 });
    await peer.reaches('unrouted');
    expect(new Set(peer.events)).toEqual(new Set(['up', 'down ENGINE_UNAVAILABLE', 'unrouted']));
    expect(stats().routers).toBe(0);
    await newTopic(test, CALL, test.broker.components.config.nodeId);
    await peer.reaches('up', 2);
  });

  it('is unrouted after a restart without the extension, and up after the next one with it', async () => {
    const { up, test } = await start();
    const peer = await up();
    await test.restart({ 'trunkline.push.enable': 'false' });
    await peer.reaches('unrouted');
    await test.restart({ 'trunkline.push.enable': 'true' });
    await peer.reaches('up', 2);
  });
});

describe('sizes', () => {
  it("denies a request above the topic's current max.message.bytes", async () => {
    const { up, test } = await start();
    const [caller, responder] = [await up(), await (await up()).attach(5)];
    caller.request('before', { body: new Uint8Array(2_000) });
    await responder.next('deliver', 'before');
    const configs = [{ name: 'max.message.bytes', configOperation: 0, value: '1000' }];
    await test.send(IncrementalAlterConfigs, 1, { resources: [{ resourceType: 2, resourceName: CALL, configs }] });
    caller.request('after', { body: new Uint8Array(600), key: new Uint8Array(401) });
    caller.request('small', { body: new Uint8Array(1_000) });
    expect(await caller.next('denied')).toMatchObject({ id: 'after', code: 'MESSAGE_TOO_LARGE' });
    await responder.next('deliver', 'small');
    expect(responder.all('deliver').map(({ id }) => id)).toEqual(['before', 'small']);
  });

  it.each([
    ['message.max.bytes', 1.5 * MIB],
    ['socket.request.max.bytes', 3 * MIB],
  ])('fails only the request whose reply or body exceeds %s', async (_, size) => {
    const { up } = await start({ 'socket.request.max.bytes': `${2 * MIB}` });
    const [caller, responder] = [await up(), await (await up()).attach(1)];
    caller.request('large request', { body: new Uint8Array(size) });
    for (const id of ['large reply', 'next']) caller.request(id);
    await responder.next('deliver', 'large reply');
    responder.reply('large reply', new Uint8Array(size));
    await responder.next('deliver', 'next');
    expect((await caller.next('denied', 'large reply')).message).toContain('has run');
    expect(caller.all('denied').map(({ code }) => code)).toEqual(['MESSAGE_TOO_LARGE', 'MESSAGE_TOO_LARGE']);
    expect([...caller.events, ...responder.events].filter((event) => event.startsWith('down'))).toEqual([]);
  });

  it('gives no further requests to a responder that does not read, until it does', async () => {
    const { up, raw, stats } = await start();
    const [caller, responder] = [await up(), await (await (await raw()).open()).attach(100)];
    responder.link.pause();
    for (let index = 0; index < 20; index++) caller.request(`${index}`, { body: new Uint8Array(MIB) });
    await caller.absentMs();
    expect(stats()).toMatchObject({ unanswered: 20, queued: 12 });
    responder.link.resume();
    await until('all are delivered', () => responder.all('deliver').length === 20);
  });
});

describe('a silent responder', () => {
  it('gets no requests after 10 checks, gets them again after a heartbeat, and is closed after 60', async () => {
    const { raw, clock, stats } = await start();
    const [caller, responder] = [await (await raw()).open(), await (await (await raw()).open()).attach(5)];
    clock.skippedMs += 100_000; // The broker itself was blocked.
    clock.check(9);
    caller.request('a');
    await responder.next('deliver', 'a');
    clock.check(1);
    caller.request('b');
    await caller.absentMs();
    expect(stats().queued).toBe(1);
    responder.heartbeat();
    await responder.next('deliver', 'b');
    clock.check(60);
    await caller.absentMs();
    expect(responder.isClosed).toBe(false);
    clock.check(1);
    await until('the responder is closed', () => responder.isClosed);
    expect((await caller.next('refused', 'a')).reason).toBe('lost');
  });

  it('is not what an idle link looks like', async () => {
    const { up, test } = await start();
    await (await up()).attach(1);
    await until('two heartbeats have followed', () => test.broker.metrics.api(OpenCalls.name).requests >= 3);
  });
});
