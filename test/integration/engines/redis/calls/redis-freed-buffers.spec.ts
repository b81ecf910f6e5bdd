import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, it, jest } from '@jest/globals';
import { type Bus, type Codec, call, json } from '@trunkline/bus';
import type { RedisOptions } from '@trunkline/engine-redis';
import {
  TestAuthority,
  describeUnless,
  freePort,
  startRedisCluster,
  startRedisSentinel,
  whyLeftOut,
} from '@trunkline/test-support';
import { BufferDisposal } from '../../../../../libs/engine-redis/src/calls/buffer-disposal.js';
import { RedisCallLink } from '../../../../../libs/engine-redis/src/calls/link.js';
import { Proxy } from '../../../../e2e/cluster/proxy.js';
import { scratchFiles } from '../../../../wire/authentication-fixture.js';
import { RedisFixture } from '../../redis-fixture.js';
import { moveSlot } from './move-slot.js';

const fixture = new RedisFixture();
const file = scratchFiles();
const authority = new TestAuthority();
const own = authority.issue('CN=redis');
const TLS = {
  'tls-cert-file': file('own.pem', own.cert),
  'tls-key-file': file('key.pem', own.key),
  'tls-auth-clients': 'no',
};
const OPTIONS = { request: json<string>(), reply: json<string>(), timeoutMs: 60_000, redeliver: true } as const;
const Echo = call('echo', OPTIONS);
const payloadOf = (id: number, bytes = 10_000) => `${id} `.padEnd(bytes + id, String(id));
const range = (count: number, from = 0) => Array.from({ length: count }, (_, at) => from + at);

afterEach(() => void jest.restoreAllMocks());

async function start(transport = 'TCP', contract: typeof Echo = Echo, busOptions = {}) {
  const tlsPort = await freePort();
  const settings = Object.entries({ ...TLS, 'tls-port': String(tlsPort) }).flatMap(([name, to]) => [`--${name}`, to]);
  const server = await fixture.server(...(transport === 'TLS' ? settings : []));
  const connect = async () => {
    const proxy = new Proxy(await freePort(), transport === 'TLS' ? tlsPort : server.port);
    await proxy.start();
    fixture.defer(() => proxy.close());
    const url = `${transport === 'TLS' ? 'rediss' : 'redis'}://127.0.0.1:${proxy.port}`;
    const tls = transport === 'TLS' ? { tls: { ca: authority.certificate } } : {};
    return { proxy, bus: fixture.bus({ url, ...tls }, busOptions) };
  };
  const [caller, responder] = [await connect(), await connect()];
  return { server, caller, responder, ...(await startEcho(caller.bus, responder.bus, contract)) };
}

async function startEcho(caller: Bus, responder: Bus, contract = Echo) {
  const seen = { runs: 0, onRun() {} };
  responder.respond(contract, (payload) => (seen.runs++, seen.onRun(), `${payload}!`), { concurrency: 64 });
  await Promise.all([caller.start(), responder.start()]);
  /** Resolves with the ids whose replies are wrong. */
  const wrongOf = async (ids: readonly number[], bytes?: number) => {
    const replies = await Promise.all(ids.map((id) => caller.request(contract, payloadOf(id, bytes))));
    return ids.filter((id, at) => replies[at] !== `${payloadOf(id, bytes)}!`);
  };
  const add = jest.spyOn(BufferDisposal.prototype, 'add');
  const countFreed = () => add.mock.calls.filter(([buffer]) => buffer.detached).length;
  return { seen, wrongOf, countFreed };
}

describeUnless(whyLeftOut('redis-server'), 'large calls on Redis, whose buffers are reused and freed', () => {
  it.each([
    ['TCP', 'drains'],
    ['TLS', 'drains'],
    ['TCP', 'breaks'],
    ['TLS', 'breaks'],
  ])('arrive whole over %s if the socket is backed up, and then %s', async (transport, fate) => {
    const { caller, wrongOf, countFreed } = await start(transport);
    expect(await wrongOf(range(64))).toEqual([]);
    caller.proxy.set('client', { to: { kind: 'hold' }, back: { kind: 'pass' } });
    const bursts: Promise<number[]>[] = [];
    for (let burst = 0; burst < 100; burst++) {
      bursts.push(wrongOf(range(5, 5 * burst), 30_000));
      await new Promise(setImmediate);
    }
    if (fate === 'breaks') caller.proxy.cut('client');
    caller.proxy.heal();
    expect((await Promise.all(bursts)).flat()).toEqual([]);
    expect(countFreed()).toBeGreaterThan(500);
  });

  it.each(['TCP', 'TLS'])('are sent again whole over %s after lost connections and routers', async (transport) => {
    const { server, caller, responder, seen, wrongOf, countFreed } = await start(transport);
    const faults = [
      () => caller.proxy.cut('client'),
      () => responder.proxy.cut('client'),
      () => server.cli('script', 'flush'),
      () => server.cli('del', 'tl:{echo}:router:state', 'tl:{echo}:router:index'),
    ];
    for (const [round, fault] of faults.entries()) {
      const faultAt = seen.runs + 100;
      seen.onRun = () => void (seen.runs === faultAt && fault());
      expect(await wrongOf(range(200, 200 * round))).toEqual([]);
    }
    expect(countFreed()).toBeGreaterThan(700);
  });

  async function expectWholeThrough(options: RedisOptions, disturb: () => unknown) {
    const { seen, wrongOf, countFreed } = await startEcho(fixture.bus(options), fixture.bus(options));
    const disturbance = Promise.withResolvers<unknown>();
    let isOver = false;
    void disturbance.promise.then(() => (isOver = true));
    seen.onRun = () => void (seen.runs === 100 && disturbance.resolve(disturb()));
    for (let round = 0, left = 2; left > 0; round++, left -= Number(isOver))
      expect(await wrongOf(range(200, 200 * (round % 5)))).toEqual([]);
    expect(countFreed()).toBeGreaterThan(300);
  }

  it('arrive whole across a Sentinel failover', async () => {
    const group = await startRedisSentinel({}, '--appendonly', 'no');
    fixture.defer(() => group.close());
    await expectWholeThrough({ sentinel: group.address }, () => group.failOver());
  }, 120_000);

  it('arrive whole while a cluster moves their slot', async () => {
    const servers = await startRedisCluster(0);
    fixture.defer(() => Promise.all(servers.map((server) => server.close())));
    const key = 'tl:{echo}:router:state';
    const owner = servers.find((server) => !server.cli('exists', key).includes('MOVED'))!;
    const nodes = servers.map(({ port }) => `127.0.0.1:${port}`);
    await expectWholeThrough({ nodes }, () => moveSlot(key, owner, servers));
  }, 120_000);

  // A late reply frees a request whose repetition still waits in the session.
  it('sends a frame whole if its buffer is handed over while it waits', async () => {
    const { wrongOf, countFreed } = await start();
    const [send, free] = ['send', 'free'].map((name) => Reflect.get(RedisCallLink.prototype, name));
    jest.spyOn(RedisCallLink.prototype, 'free').mockImplementation(() => {});
    jest.spyOn(RedisCallLink.prototype, 'send').mockImplementation(function (this: RedisCallLink, frame) {
      send.call(this, frame);
      if (frame.kind === 'request') free.call(this, frame.body.buffer as ArrayBuffer);
    });
    expect(await wrongOf(range(100), 30_000)).toEqual([]);
    expect(countFreed()).toBeGreaterThan(90);
  });

  it('repeats a kept reply whole while the responder frees older ones', async () => {
    const { caller, seen, wrongOf, countFreed } = await start();
    for (let round = 0; round < 9; round++) await wrongOf(range(16), 500_000);
    expect(countFreed()).toBeGreaterThan(9 * 16);
    const runs = seen.runs + 20;
    seen.onRun = () => void (seen.runs === runs && caller.proxy.cut('client'));
    expect({ wrong: await wrongOf(range(20)), runs: seen.runs }).toEqual({ wrong: [], runs });
  });

  it("leaves the bytes that an application's codec has cached", async () => {
    const cache = new Map<string, Uint8Array>();
    const plain = json<string>();
    const request: Codec<string> = { ...plain, encode: (value) => cache.getOrInsertComputed(value, plain.encode) };
    const { wrongOf } = await start('TCP', call('echo', { ...OPTIONS, request }));
    for (let round = 0; round < 3; round++) expect(await wrongOf(range(64))).toEqual([]);
  });

  it('encodes a request again for an interceptor that repeats it', async () => {
    const twice = (next) => async (exchange) => (await next(exchange), await sleep(20), next(exchange));
    const { seen, wrongOf } = await start('TCP', Echo, { validateOnSend: true, sendInterceptors: [twice] });
    expect({ wrong: await wrongOf(range(64)), runs: seen.runs }).toEqual({ wrong: [], runs: 128 });
  });
});
