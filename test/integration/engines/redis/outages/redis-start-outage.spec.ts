import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, it } from '@jest/globals';
import { text, topic } from '@trunkline/bus';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { ACQUIRE_LEASE, CURSOR_TIME } from '../../../../../libs/engine-redis/src/scripts.js';
import { RedisFixture, collect, publish } from '../../redis-fixture.js';

const Orders = topic('orders', text());

describeUnless(whyLeftOut('redis-server'), 'a subscriber whose Redis goes down while it starts', () => {
  const fixture = new RedisFixture();

  /** The outage begins when the script is first sent, and lasts until `isDown` is reset. */
  async function outageAt({ sha, lua }: { sha: string; lua: string }) {
    const server = await fixture.server();
    const outage = { hasBegun: false, isDown: false };
    const proxy = createServer((client) => {
      const upstream = connect(server.port, '127.0.0.1');
      for (const socket of [client, upstream]) socket.on('error', () => {});
      upstream.pipe(client).on('close', () => upstream.destroy());
      client.on('data', (chunk) => {
        if (!outage.hasBegun && (chunk.includes(sha) || chunk.includes(lua))) outage.hasBegun = outage.isDown = true;
        if (outage.isDown) client.destroy();
        else upstream.write(chunk);
      });
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    fixture.defer(() => proxy.close());
    const url = `redis://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    return { server, outage, options: { url, requestTimeoutMs: 1_000 } };
  }

  async function startSubscriber() {
    const { server, outage, options } = await outageAt(ACQUIRE_LEASE);
    const bus = fixture.bus(options);
    fixture.defer(() => (outage.isDown = false));
    await bus.start();
    const events: string[] = [];
    const handler = bus.subscribe(Orders, (event) => void events.push(event));
    await until('the outage has begun', () => outage.hasBegun);
    return { server, outage, bus, handler, events };
  }

  it('lets its bus close during the outage', async () => {
    const { bus, handler } = await startSubscriber();
    await bus.close();
    expect(handler.health().state).toBe('closed');
  });

  it('reports the outage, and then gets the events that were published during it', async () => {
    const { server, outage, handler, events } = await startSubscriber();
    await until('it is unhealthy', () => handler.health().state === 'failed');
    const sender = fixture.bus({ url: server.url });
    await sender.start();
    await sender.publish(Orders, 'placed');
    outage.isDown = false;
    await until('it has recovered', () => events.length > 0 && handler.health().state === 'running');
    expect(events).toEqual(['placed']);
  });

  it('does the same as a broadcast subscriber that reads from the start', async () => {
    const { outage, options } = await outageAt(CURSOR_TIME);
    const engine = await fixture.engine(options);
    await engine.ensure([{ channel: 'orders' }]);
    await publish(engine, 'orders', ['placed']);
    const { values, subscription } = await collect(engine, 'orders', { kind: 'broadcast', fromStart: true });
    expect(subscription.status().state).toBe('failed');
    outage.isDown = false;
    await until('it has recovered', () => values.length > 0 && subscription.status().state === 'running');
    expect(values).toEqual(['placed']);
  });
});
