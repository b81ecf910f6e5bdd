import { expect, it } from '@jest/globals';
import { queue, text } from '@trunkline/bus';
import { sharedChannels } from '@trunkline/bus/engine';
import type { RedisEngine } from '@trunkline/engine-redis';
import { type RedisServer, describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture, numbered, publish } from '../redis-fixture.js';

const { announcements, journal } = sharedChannels();
const RECORD = 'x'.repeat(50_000);
const fixture = new RedisFixture();

const lengthOf = (server: RedisServer, channel: string) => Number(server.cli('xlen', `tl:{${channel}/0}:log`));

/** Stores 5 MB of announcements that are `ageMs` old, and `recent` new ones. */
async function announce(engine: RedisEngine, ageMs: number, recent: number) {
  await engine.ensure([announcements, journal]);
  const base = `tl:{${announcements.channel}/0}`;
  for (let seq = 1; seq <= 100; seq++)
    await engine.native().xadd(`${base}:log`, `${seq}-${Date.now() - ageMs}`, 'value', RECORD);
  await engine.native().set(`${base}:end`, 100);
  await publish(engine, announcements.channel, numbered(RECORD, recent));
}

describeUnless(whyLeftOut('redis-server'), 'telemetry on Redis', () => {
  it('keeps about 1 MiB of announcements, or all recent ones', async () => {
    const [quiet, busy] = await Promise.all(
      [1, 40].map(async (recent) => {
        const server = await fixture.server();
        await announce(await fixture.engine({ url: server.url }), 200_000, recent);
        await until('a trim', () => lengthOf(server, announcements.channel) < 100, 20_000);
        return lengthOf(server, announcements.channel);
      }),
    );
    expect(quiet).toBeGreaterThan(10);
    expect(quiet).toBeLessThanOrEqual(21);
    expect(busy).toBe(40);
  });

  it('is evicted before the replay copy of a job, except for the latest announcements', async () => {
    const server = await fixture.server();
    const Mail = queue('mail', text(), { tracked: true });
    const bus = fixture.bus({ url: server.url, deliveryTimeoutMs: 10_000, requestTimeoutMs: 2_000 });
    bus.work(Mail, () => {});
    await bus.start();
    await bus.job(Mail, (await bus.enqueue(Mail, RECORD.repeat(6))).id).result();
    await bus.close();
    const engine = await fixture.engine({ url: server.url, deliveryTimeoutMs: 10_000, requestTimeoutMs: 2_000 });
    server.cli('del', `tl:{${announcements.channel}/0}:log`);
    await announce(engine, 60_000, 2);
    await publish(engine, journal.channel, numbered(RECORD, 100));
    await engine.ensure([{ channel: 'orders' }]);
    server.cli('config', 'set', 'maxmemory', '10mb');
    await publish(engine, 'orders', ['order']);
    expect({
      announcements: lengthOf(server, announcements.channel),
      journal: lengthOf(server, journal.channel),
      jobs: lengthOf(server, 'mail'),
    }).toEqual({ announcements: 2, journal: 0, jobs: 1 });
  });

  it('makes space for another program while the app is idle', async () => {
    const server = await fixture.server();
    await announce(await fixture.engine({ url: server.url }), 60_000, 1);
    server.cli('config', 'set', 'maxmemory', '6mb');
    expect(server.cli('set', 'session', 'x')).toContain('OOM');
    await fixture.bus({ url: server.url }).start();
    await until('the session is stored', () => server.cli('set', 'session', 'x').includes('OK'));
  });
});
