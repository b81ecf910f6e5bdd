import { setTimeout as delay } from 'node:timers/promises';
import { expect, it, jest } from '@jest/globals';
import { type Bus, call, json, queue, topic } from '@trunkline/bus';
import { redisDedupeStore } from '@trunkline/engine-redis';
import { type RedisServer, describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture } from '../../redis-fixture.js';
import { Endpoint } from './endpoint.js';

const RECOVERY_MS = 30_000;
const Placed = topic('orders.placed', json<string>());
const Invoice = queue('invoice.send', json<string>(), { tracked: true });
const Price = call('prices.get', { request: json<string>(), reply: json<number>(), timeoutMs: 2_000 });

jest.setTimeout(90_000);

describeUnless(whyLeftOut('redis-server'), 'a failover behind one address', () => {
  const fixture = new RedisFixture();

  async function endpointOf({ port }: RedisServer): Promise<Endpoint> {
    const endpoint = new Endpoint(port);
    await endpoint.listen();
    fixture.defer(() => endpoint.close());
    return endpoint;
  }

  /** Each process has an endpoint of its own, so that the test can tell their connections apart. */
  async function deploy() {
    const old = await fixture.server('--repl-ping-replica-period', '1');
    const next = await fixture.server('--replicaof', '127.0.0.1', String(old.port));
    const endpoints = { sender: await endpointOf(old), handler: await endpointOf(old) };
    const checked = new Set<string>();
    endpoints.sender.rewrite = (request) => {
      for (const [command] of request.matchAll(/\bunsubscribe\r\n\$\d+\r\n\S*member\S+/gi)) checked.add(command);
      return request;
    };
    const [sender, handler] = [fixture.bus({ url: endpoints.sender.url }), fixture.bus({ url: endpoints.handler.url })];
    const store = redisDedupeStore({ url: endpoints.handler.url });
    fixture.defer(() => store.close());
    const handled: string[] = [];
    handler.subscribe(Placed, (id) => void handled.push(`event ${id}`), { idempotent: { ttlMs: 600_000, store } });
    handler.work(Invoice, (id) => void handled.push(`job ${id}`));
    handler.respond(Price, () => 100);
    await Promise.all([sender.start(), handler.start()]);
    const use = (id: string) => useEachPattern(sender, id, handled);
    await use('before');
    await until('the replica is online', () => old.cli('info', 'replication').includes('state=online'), 20_000);
    const failOver = async (): Promise<void> => {
      expect(old.cli('failover', 'to', '127.0.0.1', String(next.port)).trim()).toBe('OK');
      await until('the failover is over', () => old.cli('info', 'replication').includes('no-failover'), 20_000);
    };
    const moveAddress = (): void => void (endpoints.sender.targetPort = endpoints.handler.targetPort = next.port);
    return { old, next, endpoints, sender, handler, handled, checked, use, failOver, moveAddress };
  }

  it('asks for no notices of maintenance, after which ioredis would leave the address', async () => {
    const endpoint = await endpointOf(await fixture.server());
    let requests = '';
    endpoint.rewrite = (request) => ((requests += request), request);
    await fixture.engine({ url: endpoint.url });
    expect(requests).toContain('trunkline-reads');
    expect(requests).not.toMatch(/MAINT_NOTIFICATIONS/i);
  });

  const isAnswered = (sender: Bus): Promise<boolean> =>
    sender.request(Price, 'book').then(
      (price) => price === 100,
      () => false,
    );

  async function useEachPattern(sender: Bus, id: string, handled: readonly string[]): Promise<void> {
    // Calls come first, because a send could reveal the failover.
    await until('a call succeeds', () => isAnswered(sender), RECOVERY_MS);
    await sender.publish(Placed, id);
    await sender.job(Invoice, (await sender.enqueue(Invoice, id)).id).result();
    await until('the event is handled', () => handled.includes(`event ${id}`), RECOVERY_MS);
  }

  async function expectRecovery({ old, sender, handler, handled, use }: Awaited<ReturnType<typeof deploy>>) {
    const startedMs = performance.now();
    await use('after');
    // A worker whose presence is on the old primary would count as crashed.
    await until('all have left the old primary', () => !old.cli('client', 'list').includes('=trunkline-'), RECOVERY_MS);
    await until('both are healthy', () => [sender, handler].every((bus) => bus.health().status === 'up'), RECOVERY_MS);
    expect(performance.now() - startedMs).toBeLessThan(RECOVERY_MS);
    expect(handled.toSorted()).toEqual(['event after', 'event before', 'job after', 'job before']);
  }

  const CONNECTIONS = ['writes', 'reads', 'wakes', 'presence'];
  it.each([
    ...CONNECTIONS.map((name) => ['sender', name] as const),
    ...[...CONNECTIONS, 'handled'].map((name) => ['handler', name] as const),
  ])("recovers if the %s's connection %s stays on the old primary", async (role, stayer) => {
    const deployment = await deploy();
    await deployment.failOver();
    deployment.moveAddress();
    for (const [each, endpoint] of Object.entries(deployment.endpoints))
      endpoint.cut((name) => each !== role || name !== stayer);
    await expectRecovery(deployment);
  });

  it('recovers if the address moves first, and the old primary is demoted later', async () => {
    const deployment = await deploy();
    const { old, next, endpoints, moveAddress } = deployment;
    // A process that has never seen its own subscribers takes their absence for the effect of a proxy.
    await until('the sender has checked both of its subscribers', () => deployment.checked.size >= 2);
    await deployment.sender.request(Price, 'book');
    next.cli('replicaof', 'no', 'one');
    moveAddress();
    endpoints.handler.cut(() => true);
    endpoints.sender.cut((name) => name !== 'reads' && name !== 'writes');
    await until('a call succeeds', () => isAnswered(deployment.sender), RECOVERY_MS);
    old.cli('replicaof', '127.0.0.1', String(next.port));
    await deployment.use('after');
    expect(deployment.handled).toEqual(expect.arrayContaining(['event after', 'job after']));
  });

  it('reconnects with a backoff until the address follows', async () => {
    const deployment = await deploy();
    const { opened } = deployment.endpoints.sender;
    const countOf = (name: string): number => opened.filter((each) => each === name).length;
    await deployment.failOver();
    const startedMs = performance.now();
    const sending = deployment.sender.publish(topic('audit', json<string>()), 'during');
    sending.catch(() => {}); // It is awaited below.
    const calling = until('a call succeeds', () => isAnswered(deployment.sender), 2 * RECOVERY_MS);
    await until('it has reconnected eight times', () => countOf('reads') > 8, RECOVERY_MS);
    expect(performance.now() - startedMs).toBeGreaterThan(4_000);
    deployment.moveAddress();
    await Promise.all([sending, calling]);
    await expectRecovery(deployment);
  });

  it("reports a sender's outage while its address leads to a replica, and the end without a further send", async () => {
    const [old, next] = [await fixture.server(), await fixture.server()];
    const endpoint = await endpointOf(old);
    const sender = fixture.bus({ url: endpoint.url, requestTimeoutMs: 2_000, deliveryTimeoutMs: 4_000 });
    await sender.start();
    await sender.publish(Placed, 'before');
    old.cli('replicaof', '127.0.0.1', String(next.port));
    await expect(sender.publish(Placed, 'during')).rejects.toMatchObject({ code: 'ENGINE_UNAVAILABLE' });
    expect(sender.health()).toMatchObject({ status: 'down', reason: expect.stringContaining('leads to a replica') });
    const [statuses, opened] = [new Set<string>(), endpoint.opened.length];
    const hasReconnected = (): boolean => {
      statuses.add(sender.health().status);
      return endpoint.opened.length > opened + 6;
    };
    await until('it has reconnected several times', hasReconnected, RECOVERY_MS);
    expect([...statuses]).toEqual(['down']);
    endpoint.targetPort = next.port;
    await until('it is up', () => sender.health().status === 'up', RECOVERY_MS);
    expect(fixture.warnings.match(/leads to a replica/g)).toHaveLength(1);
  });

  it('stops reconnecting behind a proxy that reports no subscribers', async () => {
    const proxy = await endpointOf(await fixture.server());
    // It asks for another channel, of the same length.
    proxy.rewrite = (request) => request.replace(/(numsub\r\n\$\d+\r\n)./gi, '$1?');
    const bus = fixture.bus({ url: proxy.url });
    const handled: string[] = [];
    bus.work(Invoice, (id) => void handled.push(id));
    await bus.start();
    await until('the subscribers were replaced twice', () => proxy.opened.length >= 8, RECOVERY_MS);
    await delay(5_000); // More than two of the longest backoffs.
    await bus.job(Invoice, (await bus.enqueue(Invoice, 'a')).id).result();
    expect({ opened: proxy.opened.toSorted().join(), handled, warnings: fixture.warnings }).toEqual({
      opened: 'presence,presence,presence,reads,wakes,wakes,wakes,writes',
      handled: ['a'],
      warnings: '',
    });
  });
});
