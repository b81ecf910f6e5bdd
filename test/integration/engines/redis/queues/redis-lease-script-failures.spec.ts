import { beforeEach, expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { describeUnless, whyLeftOut } from '@trunkline/testing';
import { Connection } from '../../../../../libs/engine-redis/src/connection/connection.js';
import { Keys, leasingKeys } from '../../../../../libs/engine-redis/src/keys.js';
import { PURGE_JOBS } from '../../../../../libs/engine-redis/src/compat/leases/purge.js';
import {
  CLAIM_JOBS,
  EXPIRE_CLAIMS,
  HEARTBEAT,
  SETTLE_JOBS,
  START_LEASING,
} from '../../../../../libs/engine-redis/src/compat/leases/scripts.js';
import { redisSettings } from '../../../../../libs/engine-redis/src/options.js';
import { ACQUIRE_LEASE } from '../../../../../libs/engine-redis/src/scripts.js';
import { RedisFixture } from '../../redis-fixture.js';

const GROUP = 'mail.workers';
const KEYS = leasingKeys(new Keys('tl').partition('mail', 0), GROUP).all;
const [LOG, END, GROUPS, STATE, READY, QUEUES, CLAIMS, EXPIRIES, RETRIES, DELAYED] = KEYS as string[];

describeUnless(whyLeftOut('redis-server'), 'a lease script that fails', () => {
  const fixture = new RedisFixture();
  let admin: Connection;
  let worker: Connection;

  const claim = (token: string, leaseMs: number) => () =>
    worker.run(CLAIM_JOBS, KEYS, [GROUP, token, 4, 1, 1_000_000, leaseMs, '[]']);
  const settle =
    (...settled: unknown[]) =>
    () =>
      worker.run(SETTLE_JOBS, KEYS, [GROUP, JSON.stringify([settled])]);
  const steps = {
    start: () => worker.run(START_LEASING, KEYS, [GROUP, 'earliest', '1']),
    'claim that expires': claim('a:1', 0),
    'claim of expired jobs': claim('a:2', 60_000),
    settle: settle(
      'a:2',
      [1, 2],
      [
        [3, 'retry', 2, 1, 1, 0],
        [4, 'release', 0, 0],
      ],
    ),
    'claim of a retry': claim('a:3', 60_000),
    'expiry of a member': () => worker.run(EXPIRE_CLAIMS, [EXPIRIES, CLAIMS], ['a', '0', 0]),
    purge: () => worker.run(PURGE_JOBS, KEYS, [GROUP]),
  };

  const dump = () => Promise.all(KEYS.map((key) => admin.command('dump', [key], true)));
  const digest = () => admin.command('debug', ['digest']);

  async function restore(values: readonly unknown[]): Promise<void> {
    await admin.command('del', KEYS);
    for (const [at, value] of values.entries()) {
      if (value !== null) await admin.command('restore', [KEYS[at]!, 0, value as Buffer]);
    }
  }

  /** Runs each step once with each fault, from the same data. Returns the cases that failed and changed the data. */
  async function partialFailures(faults: readonly string[], inject: (fault: string) => Promise<unknown>) {
    const partial: string[] = [];
    let failures = 0;
    for (const [name, step] of Object.entries(steps)) {
      const values = await dump();
      for (const fault of faults) {
        await inject(fault);
        const before = await digest();
        const hasFailed = await step().then(
          () => false,
          () => true,
        );
        if (hasFailed) failures++;
        if (hasFailed && (await digest()) !== before) partial.push(`${name}: ${fault}`);
        await admin.command('acl', ['setuser', 'worker', '+@all', 'allchannels']);
        await restore(values);
      }
      await step();
    }
    expect(failures).toBeGreaterThan(0);
    return partial;
  }

  beforeEach(async () => {
    const server = await fixture.server('--enable-debug-command', 'yes');
    server.cli('acl', 'setuser', 'worker', 'on', '>secret', '~tl:*', 'allchannels', '+@all');
    admin = new Connection(redisSettings({ url: server.url }), 'admin');
    worker = new Connection(redisSettings({ url: server.url, username: 'worker', password: 'secret' }), 'worker');
    for (const connection of [admin, worker]) {
      await connection.open();
      fixture.defer(() => connection.close());
    }
    const engine = await fixture.engine({ url: server.url });
    await engine.ensure([{ channel: 'mail' }]);
    const job = (at: number) => ({ channel: 'mail', key: utf8(`${at % 4}`), value: utf8('job'), headers: new Map() });
    await engine.publish(Array.from({ length: 200 }, (_, at) => job(at)));
    await engine.close();
  });

  it('changes nothing, whichever command the ACL denies', async () => {
    const categories = ['hash', 'list', 'set', 'sortedset', 'stream', 'keyspace'];
    const commands = await Promise.all(categories.map((category) => admin.command('acl', ['cat', category])));
    const rules = [...(commands.flat() as string[]), 'publish', 'time'].map((command) => `-${command}`);
    const deny = (rule: string) => admin.command('acl', ['setuser', 'worker', rule]);
    expect(await partialFailures([...rules, 'resetchannels'], deny)).toEqual([]);
  });

  it('changes nothing if another program has overwritten a key of the index', async () => {
    expect(await partialFailures(KEYS, (key) => admin.command('set', [key, 'other']))).toEqual([]);
  });

  it('changes nothing, whichever stored value is corrupt', async () => {
    const fields = (key: string, ...names: (string | number)[]) => names.map((name) => `hset ${key} ${name}`);
    const places = [
      ...fields(STATE, 'cursorMs', 'position', 'open', 'ready', 'skipped', 'step', 'keyed', 'open:0', 'open:3'),
      ...fields(STATE, 'progress', 'untilMs'),
      ...fields(QUEUES, 'k0', 'k3', '0k0', '0k3'),
      ...fields(CLAIMS, 'a:1', 'a:2', 'a:3'),
      ...fields(RETRIES, 1, 3, 4, 5, 6),
      `rpush ${READY}`,
      `zadd ${DELAYED} 0`,
    ];
    const corrupt = (fault: string) => {
      const [command, ...args] = fault.split(' ');
      return admin.command(command!, args);
    };
    const faults = places.flatMap((place) => [`${place} rubbish`, `${place} [0]`]);
    expect(await partialFailures(faults, corrupt)).toEqual([]);
  });

  it('names the corrupt value, and continues with the same jobs once it is repaired', async () => {
    await steps.start();
    await steps['claim that expires']();
    const stored = await admin.command('hget', [QUEUES, 'k3'], true);
    await admin.command('hset', [QUEUES, 'k3', 'rubbish']);
    await expect(steps['claim of expired jobs']()).rejects.toThrow(`the field k3 of ${QUEUES} is corrupt`);
    await admin.command('hset', [QUEUES, 'k3', stored as Buffer]);
    await steps['claim of expired jobs']();
    expect(await admin.command('hkeys', [CLAIMS])).toEqual(['a:2']);
    expect(
      await admin.command('hgetall', [RETRIES]).then((all) => JSON.stringify(all).match(/\[1,1,0]/g)),
    ).toHaveLength(4);
  });

  it.each([
    ['a partition lease', END, () => worker.run(ACQUIRE_LEASE, [LOG, STATE, END, GROUPS], [GROUP, 'a', 1_000])],
    ['a partition lease', GROUPS, () => worker.run(ACQUIRE_LEASE, [LOG, STATE, END, GROUPS], [GROUP, 'a', 1_000])],
    ['a heartbeat', DELAYED, () => worker.run(HEARTBEAT, [EXPIRIES, DELAYED], ['a', 1_000, 1_000])],
  ])('does not record %s if %s is overwritten', async (_, key, run) => {
    await admin.command('set', [key, 'other']);
    const before = await digest();
    await expect(run()).rejects.toThrow(/is corrupt|WRONGTYPE/);
    expect(await digest()).toBe(before);
  });
});
