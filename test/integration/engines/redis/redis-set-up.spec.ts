import { once } from 'node:events';
import { type Socket, connect, createServer } from 'node:net';
import { expect, it } from '@jest/globals';
import { call, queue, text, topic } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { TrunklineClient } from '@trunkline/nest/transport';
import { describeUnless, freePort, until, whyLeftOut } from '@trunkline/test-support';
import { lastValueFrom } from 'rxjs';
import { RedisFixture, collect, numbered } from '../redis-fixture.js';

const Mail = queue('mail', text());
const Orders = topic('orders', text());
const Echo = call('echo', { request: text(), reply: text() });
const OUTAGE_MS = 700;

describeUnless(whyLeftOut('redis-server'), 'set-up while Redis refuses connections', () => {
  const fixture = new RedisFixture();

  async function behindProxy() {
    const [server, port] = [await fixture.server(), await freePort()];
    const sockets: Socket[] = [];
    const proxy = createServer((client) => {
      const upstream = connect(server.port, '127.0.0.1');
      for (const socket of [client, upstream]) sockets.push(socket.on('error', () => {}));
      client.pipe(upstream).pipe(client);
    });
    await once(proxy.listen(port, '127.0.0.1'), 'listening');
    fixture.defer(() => proxy.close());
    const outage = (): void => {
      proxy.close();
      for (const socket of sockets) socket.destroy();
      const timer = setTimeout(() => proxy.listen(port, '127.0.0.1'), OUTAGE_MS);
      fixture.defer(() => clearTimeout(timer));
    };
    return { direct: server.url, url: `redis://127.0.0.1:${port}`, outage };
  }

  it('starts once Redis listens', async () => {
    const { url, outage } = await behindProxy();
    const bus = fixture.bus({ url });
    outage();
    await bus.start();
    expect(bus.health().status).toBe('up');
  });

  it('stops retrying when it is closed', async () => {
    const bus = fixture.bus({ url: `redis://127.0.0.1:${await freePort()}`, connectTimeoutMs: 600_000 });
    setTimeout(() => void bus.close(), OUTAGE_MS);
    await bus.start();
    await bus.close();
    expect(bus.health().state).toBe('closed');
  });

  it('delivers first sends in order to late handlers, and completes a first call', async () => {
    const { direct, url, outage } = await behindProxy();
    const [bus, server] = [fixture.bus({ url }), fixture.bus({ url: direct })];
    server.respond(Echo, (value) => value);
    await Promise.all([bus.start(), server.start()]);
    outage();
    const [sent, jobs, events] = [numbered('message', 20), [] as string[], [] as string[]];
    bus.work(Mail, (job) => void jobs.push(job));
    bus.subscribe(Orders, (event) => void events.push(event));
    const [reply] = await Promise.all([
      bus.request(Echo, 'hello', { timeoutMs: 20_000 }),
      ...sent.flatMap((value) => [bus.enqueue(Mail, value, { key: 'k' }), bus.publish(Orders, value, { key: 'k' })]),
    ]);
    await until('all have run', () => jobs.length + events.length >= 40);
    expect({ reply, jobs, events }).toEqual({ reply: 'hello', jobs: sent, events: sent });
  });

  it("stores the first events of the transport's client in order", async () => {
    const { direct, url, outage } = await behindProxy();
    const reader = await fixture.engine({ url: direct });
    await reader.ensure([{ channel: 'orders' }]);
    const { values } = await collect(reader, 'orders', { kind: 'broadcast' });
    const client = new TrunklineClient({ service: 'shop', engine: redis({ url, durability: 'none' }) });
    fixture.defer(() => client.close());
    await client.connect();
    outage();
    const sent = numbered('event', 20);
    await Promise.all(sent.map((value) => lastValueFrom(client.emit('orders', value))));
    await until('all have arrived', () => values.length >= sent.length);
    expect(values).toEqual(sent);
  });
});
