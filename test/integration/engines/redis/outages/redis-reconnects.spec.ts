import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { setImmediate as nextTick } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { type RedisServer, describeUnless, startRedisCluster, until, whyLeftOut } from '@trunkline/test-support';
import { Notifications } from '../../../../../libs/engine-redis/src/connection/notifications.js';
import { type RedisOptions, redisSettings } from '../../../../../libs/engine-redis/src/options.js';
import { RedisFixture, publish } from '../../redis-fixture.js';

describeUnless(whyLeftOut('redis-server'), 'a connection to Redis', () => {
  const fixture = new RedisFixture();
  const hasListener = (server: RedisServer) => server.cli('pubsub', 'channels').includes('news');

  const listen = async (options: RedisOptions) => {
    const notifications = new Notifications(redisSettings({ ...options, requestTimeoutMs: 500 }), 'test');
    fixture.defer(() => notifications.close());
    await notifications.open();
    await notifications.listen('news', () => {});
  };

  it('is opened again after ioredis has given up on it', async () => {
    const client = (await fixture.engine({ url: (await fixture.server()).url })).native();
    client.disconnect();
    await once(client, 'end');
    expect(await until('it responds', () => client.ping(), 5_000)).toBe('PONG');
  });

  it('is kept if its response arrived while the event loop was blocked', async () => {
    const client = (await fixture.engine({ url: (await fixture.server()).url, requestTimeoutMs: 500 })).native();
    const id = await client.call('client', 'id');
    await nextTick(); // From this phase, timers run before sockets are read.
    const pending = client.call('client', 'id');
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 800);
    expect([await pending, await client.call('client', 'id')]).toEqual([id, id]);
  });

  it('does not count a blocked event loop against the delivery timeout of a send', async () => {
    const server = await fixture.server();
    const engine = await fixture.engine({ url: server.url, requestTimeoutMs: 500, deliveryTimeoutMs: 1_000 });
    await engine.ensure([{ channel: 'orders' }]);
    const sent = publish(engine, 'orders', ['order']);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100);
    await sent;
    expect(server.cli('xlen', 'tl:{orders/0}:log').trim()).toBe('1');
  });

  it('leaves a frozen primary although it only listens', async () => {
    const [old, promoted] = [await fixture.server(), await fixture.server()];
    let target = old;
    const endpoint = createServer((client) => {
      const upstream = connect(target.port, '127.0.0.1');
      client.on('error', () => upstream.destroy()).pipe(upstream);
      upstream.on('error', () => client.destroy()).pipe(client);
    });
    await once(endpoint.listen(0, '127.0.0.1'), 'listening');
    fixture.defer(() => void endpoint.close());
    await listen({ url: `redis://127.0.0.1:${(endpoint.address() as AddressInfo).port}` });
    process.kill(old.pid, 'SIGSTOP');
    target = promoted;
    expect(await until('it listens on the new primary', () => hasListener(promoted), 10_000)).toBe(true);
  });

  it('leaves a frozen node of a cluster although it only listens', async () => {
    const nodes = await startRedisCluster();
    for (const node of nodes) fixture.defer(() => node.close());
    await listen({ nodes: nodes.map(({ port }) => `127.0.0.1:${port}`) });
    const frozen = nodes.find(hasListener)!;
    process.kill(frozen.pid, 'SIGSTOP');
    const others = nodes.filter((node) => node !== frozen);
    expect(await until('it listens on another node', () => others.some(hasListener), 15_000)).toBe(true);
  });
});
