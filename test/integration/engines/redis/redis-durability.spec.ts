import { expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { type RedisOptions, redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, itUnless, startValkey, until, whyLeftOut } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import { RedisFixture } from '../redis-fixture.js';

const Invoices = queue('invoices', json<number>());
const EVICTING = ['--maxmemory-policy', 'volatile-lru', '--maxmemory', '100mb'];
const syncing = (appendfsync: string) => ['--appendonly', 'yes', '--appendfsync', appendfsync];

describeUnless(whyLeftOut('redis-server'), 'the durability of Redis', () => {
  const fixture = new RedisFixture();

  /** Resolves with the error of a start with default options, or with `started`. */
  function start(options: RedisOptions): Promise<string> {
    const engine = redis(options);
    fixture.defer(() => engine.close());
    return engine.start({ logger: fixture.logger }).then(
      () => 'started',
      (error) => `${error.code} ${error.message}`,
    );
  }

  const refusal = (has: string, appendfsync: string, accepted: string) =>
    expect.stringMatching(
      new RegExp(
        `^ENGINE_REFUSED .* has ${has}, so .* loses .*--appendonly yes --appendfsync ${appendfsync}, .*durability: '${accepted}'`,
      ),
    );

  it.each([
    ['appendonly no', [], refusal('appendonly no', 'always', 'none'), refusal('appendonly no', 'everysec', 'none')],
    [
      'appendfsync no',
      syncing('no'),
      refusal('appendfsync no', 'always', 'none'),
      refusal('appendfsync no', 'everysec', 'none'),
    ],
    ['appendfsync everysec', syncing('everysec'), refusal('appendfsync everysec', 'always', 'everysec'), 'started'],
    ['appendfsync always', syncing('always'), 'started', 'started'],
  ])('is compared with the option at start-up: %s', async (_, settings, byDefault, everysec) => {
    const { url } = await fixture.server(...settings);
    expect({
      byDefault: await start({ url }),
      everysec: await start({ url, durability: 'everysec' }),
      none: await start({ url, durability: 'none' }),
    }).toEqual({ byDefault, everysec, none: 'started' });
    expect(fixture.warnings).toBe('');
  });

  itUnless(whyLeftOut('valkey-server'), 'needs only everysec with waitAof', async () => {
    const server = await startValkey('--appendfsync', 'everysec');
    fixture.defer(() => server.close());
    expect(await start({ url: server.url, waitAof: 1 })).toBe('started');
    expect(await start({ url: server.url })).toContain('appendfsync everysec');
  });

  it('is accepted as far as the server does not reveal it', async () => {
    const managed = await fixture.server(...syncing('everysec'), '--rename-command', 'CONFIG', '');
    expect(await start({ url: managed.url })).toBe('started');
    const stock = await fixture.server('--rename-command', 'CONFIG', '');
    expect(await start({ url: stock.url })).toMatch(/has appendonly no.*CONFIG SET appendonly yes before/);
    expect(fixture.warnings).toBe('');
  });

  it('rules out an evicting policy only together with a maxmemory', async () => {
    const server = await fixture.server(...EVICTING);
    expect(await start({ url: server.url, durability: 'none' })).toMatch(/volatile-lru.*noeviction/);
    expect(await start({ url: server.url })).toMatch(/noeviction.*appendonly no/);
    server.cli('config', 'set', 'maxmemory', '0');
    expect(await start({ url: server.url, durability: 'none' })).toBe('started');
    expect(fixture.warnings).toBe('');
  });

  it('is checked again by a start in the background, until the server is fixed', async () => {
    const server = await fixture.server(...syncing('everysec'));
    const ports = { clock: nodeClock, random: nodeRandom, logger: fixture.logger };
    const bus = new Bus({ service: 'shop', engine: redis({ url: server.url }), connectInBackground: true, ...ports });
    fixture.defer(() => bus.close());
    await bus.start();
    await until('health names the cause', () => String(bus.health().reason).includes('appendfsync everysec'));
    server.cli('config', 'set', 'appendfsync', 'always');
    await until('health is up', () => bus.health().status === 'up');
  });

  it('is only reported, and once, if it has changed at a reconnect', async () => {
    const server = await fixture.server(...syncing('always'));
    const bus = fixture.bus({ url: server.url, durability: 'always' });
    await bus.start();
    server.cli('config', 'set', 'appendonly', 'no');
    for (const id of [1, 2]) {
      server.cli('client', 'kill', 'type', 'normal');
      await until('a job is accepted', () =>
        bus.enqueue(Invoices, id).then(
          () => true,
          () => false,
        ),
      );
      await until('the error', () => fixture.logger.messages('error').length > 0);
    }
    expect(fixture.logger.messages('error')).toEqual([expect.stringContaining('has appendonly no')]);
  });

  it('does not keep the CLI from a server', async () => {
    const server = await fixture.server();
    const bus = fixture.bus({ url: server.url });
    await bus.start();
    await bus.enqueue(Invoices, 1);
    server.cli('config', 'set', 'maxmemory-policy', 'allkeys-lru', 'maxmemory', '100mb');
    expect(await new TestCli(() => server.url).json('queues')).toMatchObject([[{ queue: 'invoices' }]]);
  });
});
