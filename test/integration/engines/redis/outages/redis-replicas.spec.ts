import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, jest } from '@jest/globals';
import { json, queue, topic } from '@trunkline/bus';
import type { RedisOptions } from '@trunkline/engine-redis';
import {
  type RedisServer,
  describeUnless,
  freePort,
  itUnless,
  startRedis,
  startRedisSentinel,
  startValkey,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { RedisFixture, publish } from '../../redis-fixture.js';
import { Endpoint } from './endpoint.js';

const WAIT_MS = 30_000;
const Invoices = queue('invoices', json<number>(), { tracked: true });
const Orders = topic('orders', json<number>());
const SETTINGS = ['--appendonly', 'no', '--repl-diskless-sync-delay', '0'];
const lengthOn = (server: RedisServer) => Number(server.cli('xlen', 'tl:{orders/0}:log'));
const waitsOn = (server: RedisServer) =>
  Number(/cmdstat_wait:calls=(\d+)/.exec(server.cli('info', 'commandstats'))?.[1] ?? 0);

jest.setTimeout(90_000);

describeUnless(whyLeftOut('redis-server'), 'the replicas of Redis', () => {
  const fixture = new RedisFixture();

  async function start(startServer = startRedis, ...settings: string[]): Promise<RedisServer> {
    const server = await startServer(...SETTINGS, ...settings);
    fixture.defer(() => server.close());
    return server;
  }

  /** A replica reports its link as up before it receives writes, so this checks with one. */
  async function untilReplicating(primary: RedisServer): Promise<void> {
    const hasAcknowledged = () => /state=online,offset=[1-9]/.test(primary.cli('info', 'replication'));
    await until('the replica acknowledges', () => primary.cli('incr', 'marker') !== '' && hasAcknowledged(), WAIT_MS);
  }

  /** Starts a replica that gets each write `delayMs` late. `cut` drops the writes that are on their way. */
  async function distantReplicaOf(primary: RedisServer, startServer = startRedis, delayMs = 20) {
    let isCut = false;
    const link = createServer((near) => {
      const far = connect(primary.port, '127.0.0.1');
      for (const [from, to] of [
        [near, far],
        [far, near],
      ] as const) {
        from
          .setNoDelay()
          .on('error', () => {})
          .on('close', () => to.destroy());
        from.on('data', (bytes) => setTimeout(() => isCut || to.write(bytes), delayMs));
      }
    });
    await once(link.listen(0, '127.0.0.1'), 'listening');
    fixture.defer(() => link.close());
    const replica = await start(startServer, '--replicaof', '127.0.0.1', String((link.address() as AddressInfo).port));
    await untilReplicating(primary);
    return { replica, cut: () => void (isCut = true) };
  }

  async function senderOn(options: RedisOptions) {
    const engine = await fixture.engine(options);
    await engine.ensure([{ channel: 'orders' }]);
    return () => publish(engine, 'orders', ['order']);
  }

  async function whileFrozen({ pid }: RedisServer, action: () => Promise<unknown>): Promise<void> {
    process.kill(pid, 'SIGSTOP');
    await action().finally(() => process.kill(pid, 'SIGCONT'));
  }

  async function expectNoLoss(startServer: typeof startRedis): Promise<void> {
    const primary = await start(startServer);
    const { replica, cut } = await distantReplicaOf(primary, startServer);
    primary.cli('acl', 'setuser', 'app', 'on', '>secret', '~tl:*', '&tl:*', '+@all', '-@dangerous', '+info');
    const bus = fixture.bus({ url: primary.url, username: 'app', password: 'secret' });
    await bus.start();
    for (let id = 0; id < 200; id += 20) {
      const ids = Array.from({ length: 20 }, (_, at) => id + at);
      await Promise.all(ids.flatMap((n) => [bus.enqueue(Invoices, n, { id: `job-${n}` }), bus.publish(Orders, n)]));
    }
    await bus.job(Invoices, 'job-0').cancel();
    cut();
    expect(fixture.warnings).toBe('');
    await bus.close();
    replica.cli('replicaof', 'no', 'one');
    const next = fixture.bus({ url: replica.url });
    await next.start();
    const { waiting, cancelled } = await next.jobs(Invoices).counts();
    expect({ waiting, cancelled, events: lengthOn(replica) }).toEqual({ waiting: 199, cancelled: 1, events: 200 });
  }

  it('have every acknowledged send and cancel', () => expectNoLoss(startRedis));

  itUnless(whyLeftOut('valkey-server'), 'have them on Valkey', () => expectNoLoss(startValkey));

  it('must be listed by INFO, unless the process does not wait for them or is a tool', async () => {
    const printed = jest.spyOn(console, 'warn').mockImplementation(() => {}); // ioredis reports that it skips INFO.
    fixture.defer(() => printed.mockRestore());
    const primary = await start();
    const { replica } = await distantReplicaOf(primary, startRedis, 200);
    primary.cli('acl', 'setuser', 'app', 'on', '>secret', '~tl:*', '&tl:*', '+@all', '-@dangerous');
    const options = { url: primary.url, username: 'app', password: 'secret' };
    const send = await senderOn({ ...options, isTool: true });
    await send();
    expect(lengthOn(replica)).toBe(1);
    await expect(senderOn(options)).rejects.toThrow(/does not reveal its replicas.*\+info.*waitForReplicas: false/);
    await senderOn({ ...options, waitForReplicas: false });
    expect(fixture.warnings).toBe('');
  });

  it('are awaited from the first send on with Sentinel, also if they are far away', async () => {
    const group = await startRedisSentinel({}, ...SETTINGS);
    fixture.defer(() => group.close());
    const { replica } = await distantReplicaOf(group.primary(), startRedis, 200);
    const hasBoth = () =>
      group
        .primary()
        .cli('info', 'replication')
        .match(/state=online,offset=[1-9]/g)?.length === 2;
    await until('both replicas acknowledge', hasBoth, WAIT_MS);
    const send = await senderOn({ sentinel: group.address });
    await send();
    expect(lengthOn(replica)).toBe(1);
  });

  it('are awaited only once they exist, and not with waitForReplicas: false', async () => {
    const primary = await start();
    const send = await senderOn({ url: primary.url });
    await send();
    expect(waitsOn(primary)).toBe(0);
    await distantReplicaOf(primary);
    await (
      await senderOn({ url: primary.url, waitForReplicas: false })
    )();
    expect(waitsOn(primary)).toBe(0);
    await until('a send waits', () => send().then(() => waitsOn(primary) > 0), WAIT_MS);
  });

  it('delay sends only once while frozen, and are awaited again when they have caught up', async () => {
    const primary = await start();
    const { replica } = await distantReplicaOf(primary);
    const send = await senderOn({ url: primary.url });
    await send();
    await whileFrozen(replica, async () => {
      // This spans two further counts of the replicas.
      for (let count = 0; count < 25; count++) await send().then(() => sleep(200));
    });
    expect(fixture.logger.messages('warn')).toEqual([expect.stringContaining('only 0 of 1 replicas respond')]);
    const waits = waitsOn(primary);
    await until('a send waits', () => send().then(() => waitsOn(primary) > waits), WAIT_MS);
  });

  it.each([0, 42])('delay sends only once if a placeholder stays at the offset %d', async (offset) => {
    const endpoint = new Endpoint((await start()).port);
    const info = `connected_slaves:1\r\nslave0:ip=0.0.0.0,port=0,state=online,offset=${offset},lag=0\r\nmaster_repl_offset:${offset}\r\n`;
    endpoint.rewrite = (request) =>
      request.replaceAll('$4\r\ninfo\r\n$11\r\nreplication\r\n', () => `$4\r\necho\r\n$${info.length}\r\n${info}\r\n`);
    await endpoint.listen();
    fixture.defer(() => endpoint.close());
    const send = await senderOn({ url: endpoint.url });
    // This spans two further counts of the replicas.
    for (let count = 0; count < 25; count++) await send().then(() => sleep(200));
    expect(fixture.logger.messages('warn')).toEqual([expect.stringContaining('only 0 of 1 replicas respond')]);
  });

  it('are skipped with one warning if the user may not run WAIT', async () => {
    const primary = await start();
    await distantReplicaOf(primary);
    primary.cli('acl', 'setuser', 'default', '-wait');
    const send = await senderOn({ url: primary.url });
    await send();
    await send();
    expect(fixture.logger.messages('warn')).toEqual([expect.stringContaining('ACL rule: +wait')]);
  });

  it('are awaited in a cluster, and a planned failover neither loses nor repeats a send', async () => {
    const busPorts = [String(await freePort()), String(await freePort())];
    const [primary, replica] = (await Promise.all(
      busPorts.map((port) => start(startRedis, '--cluster-enabled', 'yes', '--cluster-port', port)),
    )) as [RedisServer, RedisServer];
    primary.cli('cluster', 'addslotsrange', '0', '16383');
    replica.cli('cluster', 'meet', '127.0.0.1', String(primary.port), busPorts[0]!);
    const id = primary.cli('cluster', 'myid').trim();
    await until('the replica has joined', () => replica.cli('cluster', 'replicate', id).startsWith('OK'), WAIT_MS);
    await until('the cluster is up', () => primary.cli('cluster', 'info').includes('cluster_state:ok'), WAIT_MS);
    await untilReplicating(primary);
    const send = await senderOn({ nodes: [`127.0.0.1:${primary.port}`] });
    await send();
    expect(waitsOn(primary)).toBe(1);

    const sends: Promise<void>[] = [];
    const timer = setInterval(() => sends.push(send()), 2);
    fixture.defer(() => clearInterval(timer));
    replica.cli('cluster', 'failover');
    await until('sends wait on the new primary', () => waitsOn(replica) > 0, WAIT_MS);
    clearInterval(timer);
    await Promise.all(sends);
    expect(lengthOn(replica)).toBe(1 + sends.length);
    await whileFrozen(primary, send);
    expect(fixture.warnings).toContain(`127.0.0.1:${replica.port}: only 0 of 1 replicas respond`);
  });
});
