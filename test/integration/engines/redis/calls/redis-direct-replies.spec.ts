import { afterEach, expect, it, jest } from '@jest/globals';
import { call, json } from '@trunkline/bus';
import type { RedisOptions } from '@trunkline/engine-redis';
import { describeUnless, startRedisCluster, until, whyLeftOut } from '@trunkline/test-support';
import { RouterClient } from '../../../../../libs/engine-redis/src/calls/router-client.js';
import { RedisFixture, numbered } from '../../redis-fixture.js';

const Pad = call('pad', { request: json<string>(), reply: json<string>(), redeliver: false, timeoutMs: 15_000 });
const padded = (text: string) => text.padEnd(text.startsWith('small') ? 100 : 10_000, '.');

describeUnless(whyLeftOut('redis-server'), 'large replies on Redis', () => {
  const fixture = new RedisFixture();
  afterEach(() => void jest.restoreAllMocks());

  /** The first large reply passes through the router, which then starts to name the callers. */
  async function start(options: RedisOptions, { concurrency = 64, callerOptions = options } = {}) {
    const publish = jest.spyOn(RouterClient.prototype, 'publish');
    const [responder, caller] = [fixture.bus(options), fixture.bus(callerOptions)];
    const runs: string[] = [];
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    const handler = async (text: string) => {
      runs.push(text);
      if (text === 'held') await released;
      return padded(text);
    };
    responder.respond(Pad, handler, { concurrency });
    await Promise.all([responder.start(), caller.start()]);
    const request = async (text: string) => expect(await caller.request(Pad, text)).toBe(padded(text));
    await request('first');
    return { publish, runs, release, request };
  }

  it.each(['one server', 'a cluster'])(
    'bypass the router on %s, and free their slots',
    async (topology) => {
      const servers = topology === 'a cluster' ? await startRedisCluster() : [];
      fixture.defer(() => Promise.all(servers.map((server) => server.close())));
      const nodes = servers.map(({ port }) => `127.0.0.1:${port}`);
      const options = nodes.length > 0 ? { nodes } : { url: `${(await fixture.server()).url}?keyPrefix=app:` };
      const { publish, request } = await start(options, { concurrency: 2 });
      await request('small');
      expect(publish).not.toHaveBeenCalled();
      for (const text of numbered('large', 20)) await request(text);
      expect(publish.mock.calls.length).toBeGreaterThan(2);
    },
    60_000,
  );

  it('pass through the router if the next request needs the same slot', async () => {
    const { publish, request } = await start({ url: (await fixture.server()).url }, { concurrency: 1 });
    for (const text of numbered('large', 5)) await request(text);
    expect(publish).not.toHaveBeenCalled();
  });

  it('arrive while Redis is full', async () => {
    const server = await fixture.server();
    const { publish, runs, release, request } = await start({ url: server.url });
    const replied = request('held');
    await until('the request runs', () => runs.includes('held'));
    server.cli('config', 'set', 'maxmemory', '1');
    release();
    await replied;
    await request('next');
    server.cli('config', 'set', 'maxmemory', '0');
    expect({ runs, published: publish.mock.calls.length }).toEqual({ runs: ['first', 'held', 'next'], published: 1 });
  });

  it('reach a caller that has reconnected during the run', async () => {
    const server = await fixture.server();
    server.cli('acl', 'setuser', 'caller', 'on', '>secret', '~*', '&*', '+@all');
    const callerOptions = { url: server.url, username: 'caller', password: 'secret' };
    const { publish, runs, release, request } = await start({ url: server.url }, { callerOptions });
    const record = () => {
      const [field] = server.cli('hkeys', 'tl:{pad}:router:state').match(/^q.*/m) ?? [''];
      return server.cli('hget', 'tl:{pad}:router:state', field);
    };
    const replied = request('held');
    await until('the request runs', () => runs.includes('held'));
    const before = record();
    server.cli('client', 'kill', 'user', 'caller');
    await until('the caller has found its request', () => record() !== before);
    release();
    await replied;
    expect({ runs, published: publish.mock.calls.length }).toEqual({ runs: ['first', 'held'], published: 1 });
  });

  it('are sent again if Redis rejects the publish but not the script after it', async () => {
    const { publish, runs, request } = await start({ url: (await fixture.server()).url });
    publish.mockRejectedValueOnce(new Error('BUSY Redis is busy running a script'));
    await request('second');
    expect({ runs, published: publish.mock.calls.length }).toEqual({ runs: ['first', 'second'], published: 1 });
  });
});
