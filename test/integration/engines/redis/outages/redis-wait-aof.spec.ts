import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, text, topic } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, startValkey, until, whyLeftOut } from '@trunkline/test-support';

const Noted = topic('noted', text());

describeUnless(whyLeftOut('valkey-server'), 'messages published with waitAof: 2', () => {
  let [first, second]: RedisServer[] = [];
  let bus: Bus;
  beforeAll(async () => {
    first = await startValkey();
    second = await startValkey('--replicaof', '127.0.0.1', String(first.port));
    const isLinked = (): boolean => second!.cli('info', 'replication').includes('master_link_status:up');
    await until('the replica is in sync', isLinked);
    const engine = redis({ url: first.url, waitAof: 2, requestTimeoutMs: 2_000, deliveryTimeoutMs: 4_000 });
    bus = new Bus({ service: 'notes', engine, clock: nodeClock, random: nodeRandom });
    await bus.start();
  });
  afterAll(async () => {
    await bus.close();
    await first?.close();
    await second?.close();
  });

  const isAccepted = (note: string): Promise<boolean> =>
    bus.publish(Noted, note).then(
      () => true,
      () => false,
    );

  it('survive a crash of both servers once they are acknowledged', async () => {
    await bus.publish(Noted, 'kept');
    await Promise.all([first!.kill(), second!.kill()]);
    await second!.start();
    const keys = second!.cli('keys', '*noted*:log').trim().split('\n');
    expect(keys.map((key) => second!.cli('xrange', key, '-', '+')).join('')).toContain('kept');
    await first!.start();
    await until('the engine has reconnected', () => isAccepted('again'));
  });

  it('are not acknowledged while the replica is down', async () => {
    await second!.kill();
    const missing = { code: 'ENGINE_UNAVAILABLE', detail: expect.stringContaining('1 of 2 copies (waitAof)') };
    await expect(bus.publish(Noted, 'alone')).rejects.toMatchObject(missing);
    await second!.start();
    await until('publishing works again', () => isAccepted('replicated'));
  });
});
