import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { fromUtf8 } from '@trunkline/kernel';
import { BusWorld, withoutRouters } from '@trunkline/test-support';
import { json } from '../core/contracts/codec.js';
import { call, topic } from '../core/contracts/contract.js';
import { CallFailed } from '../core/errors/error.js';
import type { BusOptions } from '../core/options/bus-options.js';
import { readHistory } from '../engine-kit/read-history.js';

let world: BusWorld;
beforeEach(() => void (world = new BusWorld()));
afterEach(() => world.close());

const TRACE = `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`;
const codecs = { request: json<string>(), reply: json<string>() };
const Login = call('login', codecs);
const unrouted = () => withoutRouters(new MemoryEngine({ store: world.store, clock: world.clock }));

async function start(contract: typeof Login, caller: Partial<BusOptions> = {}, responder: Partial<BusOptions> = {}) {
  const [web, auth] = [world.bus('web', caller), world.bus('auth', responder)];
  auth.respond(contract, (password) => {
    if (password === 'secret') return 'secret token';
    throw new CallFailed('DENIED', password, { password }, { status: 401, body: password });
  });
  await Promise.all([web.start(), auth.start()]);
  return web;
}

/** Every key, value and header in a channel. */
async function textIn(channel: string): Promise<string> {
  const engine = unrouted();
  await engine.start();
  const parts: (Uint8Array | null)[] = [];
  for await (const { key, value, headers } of readHistory({ engine, clock: world.clock }, channel, {}))
    parts.push(key, value, ...headers.values());
  await engine.close();
  return parts.map((bytes) => bytes && fromUtf8(bytes)).join(' ');
}

async function stored(channel: string): Promise<unknown> {
  const text = await textIn(channel);
  return text.includes('secret') ? 'payloads' : text.includes(TRACE) && 'headers';
}

it.each([
  [undefined, undefined, undefined, 'headers', 'headers'],
  [undefined, 'payloads', 'payloads', 'payloads', 'payloads'],
  [undefined, 'payloads', undefined, 'payloads', 'headers'],
  [undefined, undefined, 'payloads', 'headers', 'headers'],
  ['headers', undefined, undefined, 'headers', 'headers'],
  [false, undefined, undefined, false, false],
  [undefined, 'headers', undefined, 'headers', 'headers'],
  [undefined, false, 'headers', false, false],
  [undefined, undefined, false, 'headers', false],
  ['payloads', false, false, 'payloads', 'payloads'],
] as const)(
  'record of the call %p, the caller %p and the responder %p stores %p and %p',
  async (own, caller, responder, requests, replies) => {
    const option = (record: BusOptions['record']) => (record === undefined ? {} : { record });
    const contract = call('login', { ...codecs, ...option(own) });
    const web = await start(contract, option(caller), option(responder));
    const options = { key: 'secret', headers: { authorization: 'secret', baggage: 'a=secret', traceparent: TRACE } };
    expect(await web.request(contract, 'secret', options)).toBe('secret token');
    await expect(web.request(contract, 'wrong secret', options)).rejects.toThrow('DENIED: wrong secret');
    expect({ requests: await stored('login'), replies: await stored('web.inbox') }).toEqual({ requests, replies });
    const reader = world.bus('reader');
    await reader.start();
    const history = await Array.fromAsync(reader.history(topic('login', json())));
    expect(history).toHaveLength(requests === 'payloads' ? 2 : 0);
  },
);

it('rejects an invalid value', () => {
  expect(() => call('login', { ...codecs, record: true as never })).toThrow('call login: record must be');
  expect(() => world.bus('web', { record: 'false' as never })).toThrow('or false, got "false"');
});

it('a responder without a router does not start', async () => {
  await expect(start(Login, {}, { record: false, engine: unrouted() })).rejects.toThrow('record: false cannot hold');
});

it.each(['caller', 'responder'])('a request is not sent if the %s has no router', async (side) => {
  const engineOf = (each: string) => (each === side ? { engine: unrouted() } : {});
  const web = await start(Login, { record: 'headers', ...engineOf('caller') }, engineOf('responder'));
  await expect(web.request(Login, 'secret')).rejects.toMatchObject({ code: 'UNSUPPORTED' });
  expect(await textIn('login')).not.toContain('secret');
});

it('a responder rejects a caller that would receive the reply through its inbox', async () => {
  const web = await start(Login, { engine: unrouted() }, { record: 'headers' });
  await expect(web.request(Login, 'secret')).rejects.toMatchObject({ remoteCode: 'UNSUPPORTED' });
  expect(await textIn('web.inbox')).not.toContain('secret');
});

it.each(['caller', 'responder'])('the default allows the channel if the %s has no router', async (side) => {
  const engineOf = (each: string) => (each === side ? { engine: unrouted() } : {});
  const web = await start(Login, engineOf('caller'), engineOf('responder'));
  expect(await web.request(Login, 'secret')).toBe('secret token');
});

it('the default allows streams, uploads and broadcast calls, and omits the requests that it can', async () => {
  const bus = world.bus('web');
  const List = call.stream('list', { request: json(), item: json() });
  const Put = call.upload('put', { ...codecs, part: json() });
  const All = call('all', { ...codecs, broadcast: true });
  bus.respondStream(List, () => [1]);
  bus.respondUpload(Put, () => 'stored');
  bus.respond(All, () => 'here');
  await bus.start();
  expect(await Array.fromAsync(bus.requestStream(List, 'secret'))).toEqual([1]);
  expect(await bus.upload(Put, 'secret', [])).toBe('stored');
  expect((await bus.gather(All, '', { replies: 1 })).replies).toEqual(['here']);
  await bus.close();
  expect((await textIn('list')) + (await textIn('put'))).not.toContain('secret');
});

it("streams, uploads and broadcast calls must be exempted from the bus's setting", async () => {
  const bus = world.bus('web', { record: 'headers' });
  const List = call.stream('list', { request: json(), item: json() });
  const Exempt = call.stream('exempt', { request: json(), item: json(), record: 'payloads' });
  expect(() => bus.respondStream(List, () => [1])).toThrow('cannot hold');
  bus.respondStream(Exempt, () => [1]);
  await bus.start();
  expect(() => bus.requestStream(List, 0)).toThrow('cannot hold');
  await expect(bus.upload(call.upload('put', { ...codecs, part: json() }), '', [])).rejects.toThrow('cannot hold');
  await expect(bus.gather(call('all', { ...codecs, broadcast: true }), '')).rejects.toThrow('cannot hold');
  expect(await Array.fromAsync(bus.requestStream(Exempt, 0))).toEqual([1]);
});
