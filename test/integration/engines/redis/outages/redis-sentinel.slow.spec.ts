import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { queue, text, topic } from '@trunkline/bus';
import type { RedisOptions } from '@trunkline/engine-redis';
import {
  type RedisSentinel,
  type RedisServer,
  describeUnless,
  startRedisSentinel,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { RedisFixture, numbered, publish } from '../../redis-fixture.js';

const WAIT_MS = 45_000;
const Mail = queue('mail', text());
const Orders = topic('orders', text());
const lengthOn = (server: RedisServer) => Number(server.cli('xlen', 'tl:{orders/0}:log'));

async function setLastPriority({ servers, sentinels, address }: RedisSentinel, priority: number): Promise<void> {
  servers.at(-1)!.cli('config', 'set', 'replica-priority', String(priority));
  const isKnown = () => sentinels[0]!.cli('sentinel', 'replicas', address.name).includes(`priority\n${priority}\n`);
  await until('the sentinel knows the priority', isKnown, WAIT_MS);
}

async function whileFrozen({ pid }: RedisServer, action: () => Promise<void>): Promise<void> {
  process.kill(pid, 'SIGSTOP');
  await action().finally(() => process.kill(pid, 'SIGCONT'));
}

describeUnless(whyLeftOut('redis-server'), 'Redis with Sentinel', () => {
  const fixture = new RedisFixture();

  async function start(counts?: Parameters<typeof startRedisSentinel>[0]) {
    const group = await startRedisSentinel(counts, '--appendonly', 'no');
    fixture.defer(() => group.close());
    return group;
  }

  async function senderOn(options: RedisOptions) {
    const engine = await fixture.engine(options);
    await engine.ensure([{ channel: 'orders' }]);
    return () => publish(engine, 'orders', ['order']);
  }

  it.each([
    { replicas: 1, sentinels: 1 },
    { replicas: 2, sentinels: 3 },
    { replicas: 2, sentinels: 1, lastPriority: 0 },
  ])('neither loses nor repeats work in a planned failover with %j', async (counts) => {
    const group = await start(counts);
    if (counts.lastPriority !== undefined) await setLastPriority(group, counts.lastPriority);
    // With several, this is not the sentinel that runs the failover.
    const sentinel = { ...group.address, nodes: group.address.nodes.slice(-1) };
    const seen = { jobs: [] as string[], events: [] as string[] };
    const buses = numbered('instance', 2).map(() => fixture.bus({ sentinel }));
    for (const bus of buses) {
      bus.work(Mail, (mail) => void seen.jobs.push(mail));
      bus.subscribe(Orders, (order) => void seen.events.push(order));
      await bus.start();
    }
    const sender = buses[0]!;
    const sent: string[] = [];
    const sends: Promise<unknown>[] = [];
    const timer = setInterval(() => {
      const value = `item ${sent.length}`;
      sent.push(value);
      sends.push(sender.enqueue(Mail, value, { key: 'ada' }), sender.publish(Orders, value, { key: 'ada' }));
    }, 10);
    fixture.defer(() => clearInterval(timer));
    await until('work is running', () => seen.jobs.length > 50 && seen.events.length > 50, WAIT_MS);
    await group.failOver();
    const [primary, sentBefore] = [group.primary(), sent.length];
    await until('sends reach the new primary', () => lengthOn(primary) > sentBefore, WAIT_MS);
    clearInterval(timer);
    await Promise.all(sends);

    expect(lengthOn(primary)).toBe(sent.length);
    await until('all work is done', () => Object.values(seen).every((all) => all.includes(sent.at(-1)!)), WAIT_MS);
    expect(seen).toEqual({ jobs: sent, events: sent });
  });

  it('reconnects once, although each sentinel announces a failover', async () => {
    const group = await start({ replicas: 2, sentinels: 3 });
    const engine = await fixture.engine({ sentinel: group.address });
    let closes = 0;
    engine.native().on('close', () => (closes += 1));
    await group.failOver();
    await group.inSync();
    await engine.ensure([{ channel: 'orders' }]);
    expect(closes).toBe(1);
  });

  it.each(['SIGKILL', 'SIGSTOP'])('follows the failover of a primary after %s', async (signal) => {
    const group = await start();
    const send = await senderOn({ sentinel: group.address });
    await send();
    group.sentinels[0]!.cli('sentinel', 'set', group.address.name, 'down-after-milliseconds', '2000');
    process.kill(group.primary().pid, signal);
    await send();
    expect(lengthOn(group.servers[1]!)).toBe(2);
  });

  it('continues without a frozen replica, and waits for it again once it is back', async () => {
    const group = await start();
    const replica = group.servers[1]!;
    const send = await senderOn({ sentinel: group.address });
    const losses = () => fixture.warnings.split('only 0 of 1 replicas respond').length - 1;
    for (const round of [1, 2]) {
      await until('a send has waited for the replica', async () => {
        process.kill(replica.pid, 'SIGSTOP');
        for (let count = 0; count < 20; count++) await send();
        process.kill(replica.pid, 'SIGCONT');
        await group.inSync();
        return losses() === round;
      });
    }
    expect(lengthOn(replica)).toBe(lengthOn(group.primary()));
  });

  describe('with a replica of priority 0', () => {
    /** A send that has waited for a frozen replica logs that it continues without it. */
    const untilAwaited = (replica: RedisServer, send: () => Promise<void>, counts: string) =>
      until(
        'a send has waited for the replica',
        async () => {
          await whileFrozen(replica, send);
          await sleep(100);
          return fixture.warnings.includes(`only ${counts} replicas respond`);
        },
        WAIT_MS,
      );

    it('waits only for the other replica, whichever responds first', async () => {
      const group = await start({ replicas: 2 });
      await setLastPriority(group, 0);
      const send = await senderOn({ sentinel: group.address });
      await whileFrozen(group.servers[2]!, send);
      expect(fixture.warnings).toBe('');
      await untilAwaited(group.servers[1]!, send, '0 of 1');
    });

    it('follows changes of the priority', async () => {
      const group = await start();
      const [primary, replica] = [group.servers[0]!, group.servers[1]!];
      const send = await senderOn({ sentinel: group.address });
      await setLastPriority(group, 0);
      await until(
        'sends no longer wait',
        async () => {
          primary.cli('config', 'resetstat');
          for (let count = 0; count < 50; count++) await send();
          return Number(/cmdstat_wait:calls=(\d+)/.exec(primary.cli('info', 'commandstats'))?.[1] ?? 0) < 50;
        },
        WAIT_MS,
      );
      expect(fixture.warnings).toBe('');
      await setLastPriority(group, 1);
      await untilAwaited(replica, send, '0 of 1');
    });

    it.each(['info', 'sentinel|replicas'])('waits for every replica if it may not run %s', async (command) => {
      const group = await start({ replicas: 2 });
      await setLastPriority(group, 0);
      group.primary().cli('acl', 'setuser', 'app', 'on', '>secret', '~*', '&*', '+@all');
      const [server, user] = command === 'info' ? [group.primary(), 'app'] : [group.sentinels[0]!, 'default'];
      server.cli('acl', 'setuser', user, `-${command}`);
      const send = await senderOn({ sentinel: group.address, username: 'app', password: 'secret' });
      await untilAwaited(group.servers[2]!, send, '1 of 2');
    });
  });

  it('starts and sends without a replica', async () => {
    const group = await start();
    await group.servers[1]!.kill();
    await (
      await senderOn({ sentinel: group.address })
    )();
    expect(lengthOn(group.primary())).toBe(1);
  });

  it('sends after the replica and the sentinels have died together', async () => {
    const group = await start();
    const send = await senderOn({ sentinel: group.address });
    await Promise.all([group.servers[1]!, ...group.sentinels].map((server) => server.kill()));
    await send();
    expect(lengthOn(group.servers[0]!)).toBe(1);
  });

  it('waits with the documented ACL rules, and warns a user who may not', async () => {
    const group = await start();
    const rules = ['on', '>secret', '~tl:*', '&tl:*', '+@all', '-@dangerous', '+info'];
    group.primary().cli('acl', 'setuser', 'app', ...rules);
    group.primary().cli('acl', 'setuser', 'limited', ...rules, '-wait');
    group.sentinels[0]!.cli('acl', 'setuser', 'default', '>watch');
    const login = { sentinel: { ...group.address, password: 'watch' }, password: 'secret' };
    await (
      await senderOn({ ...login, username: 'app' })
    )();
    expect(fixture.warnings).toBe('');
    await (
      await senderOn({ ...login, username: 'limited' })
    )();
    expect(fixture.logger.messages('warn')).toEqual([expect.stringContaining('cannot wait for replicas')]);
  });

  it('does not wait with waitForReplicas: false', async () => {
    const group = await start();
    await (
      await senderOn({ sentinel: group.address, waitForReplicas: false })
    )();
    expect(group.primary().cli('info', 'commandstats')).not.toContain('cmdstat_wait');
  });
});
