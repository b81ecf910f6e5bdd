import { expect, it } from '@jest/globals';
import { call, text } from '@trunkline/bus';
import { describeUnless, freePort, startRedisCluster, until, whyLeftOut } from '@trunkline/test-support';
import { REDIS_FRAMING } from '../../../../conformance/lifecycle/framing.js';
import { RequestProxy } from '../../../../conformance/lifecycle/request-proxy.js';
import { RedisFixture } from '../../redis-fixture.js';

const WAIT_MS = 30_000;
const OPTIONS = { request: text(), reply: text(), timeoutMs: WAIT_MS, record: false } as const;
const Echo = call('echo', OPTIONS);
/** A router cannot tell whether a responder that lost its connection has started a request. */
const RepeatableEcho = call('echo', { ...OPTIONS, redeliver: true });
const STATE = 'tl:{echo}:router:state';
const payloadOf = (id: number): string => `${id} `.padEnd(200_000 + id, String(id));

describeUnless(whyLeftOut('redis-server'), 'calls on Redis that are too large to publish', () => {
  const fixture = new RedisFixture();

  async function start(callerOptions: object, responderOptions = callerOptions, contract = Echo) {
    const runs: number[] = [];
    const [caller, responder] = [fixture.bus(callerOptions), fixture.bus(responderOptions)];
    responder.respond(contract, (payload) => (runs.push(Number.parseInt(payload)), `${payload}!`), { concurrency: 4 });
    await Promise.all([caller.start(), responder.start()]);
    const isEchoed = async (id: number) => (await caller.request(contract, payloadOf(id))) === `${payloadOf(id)}!`;
    return { runs, isEchoed };
  }

  it.each(['caller', 'responder'])(
    "run once if the %s's connection is lost between reading a message and deleting it",
    async (side) => {
      const server = await fixture.server();
      const proxy = new RequestProxy(REDIS_FRAMING, { server: server.port, proxy: await freePort() });
      await proxy.listen();
      const [direct, proxied] = [{ url: server.url }, { url: `redis://127.0.0.1:${proxy.ports.proxy}` }];
      const { runs, isEchoed } = await (side === 'caller'
        ? start(proxied, direct)
        : start(direct, proxied, RepeatableEcho));
      fixture.defer(() => proxy.cut());
      expect(await isEchoed(1)).toBe(true);
      const storedMessages = () => server.cli('hkeys', STATE).match(/^m/gm) ?? [];

      let isCut = false;
      proxy.onRequest = (name) => {
        if (isCut || !/^hget\b/i.test(name)) return;
        isCut = true;
        proxy.cut();
      };
      const echoed = isEchoed(2);
      await until('the connection is cut', () => isCut, WAIT_MS);
      expect(storedMessages()).toHaveLength(1);
      await proxy.listen();
      expect({ isEchoed: await echoed, runs }).toEqual({ isEchoed: true, runs: [1, 2] });
      await until('no message is left', () => storedMessages().length === 0, WAIT_MS);
    },
    2 * WAIT_MS,
  );

  it(
    'arrive whole on a cluster, also after they have waited for a slot',
    async () => {
      const servers = await startRedisCluster(0);
      fixture.defer(() => Promise.all(servers.map((server) => server.close())));
      const { runs, isEchoed } = await start({ nodes: servers.map(({ port }) => `127.0.0.1:${port}`) });
      const ids = Array.from({ length: 40 }, (_, id) => id);
      expect(await Promise.all(ids.map(isEchoed))).toEqual(ids.map(() => true));
      expect(runs.toSorted((one, other) => one - other)).toEqual(ids);
    },
    2 * WAIT_MS,
  );
});
