import { expect, it } from '@jest/globals';
import { cron, queue, text, topic } from '@trunkline/bus';
import type { RedisOptions } from '@trunkline/engine-redis';
import { nodeClock } from '@trunkline/platform';
import { describeUnless, startRedisCluster, until, whyLeftOut } from '@trunkline/test-support';
import type { History } from '../../../../libs/console/src/history/api-types.js';
import { startTestConsole } from '../../../../libs/console/test/console-client.js';
import { RedisFixture } from '../redis-fixture.js';

const fixture = new RedisFixture();

/** Starts a console that takes a sample only on `sample()`. Reading a history takes none. */
async function startConsole(options: RedisOptions) {
  const timers: (() => void)[] = [];
  const after: typeof nodeClock.after = (ms, run) =>
    ms === 20_000 ? (timers.push(run), { cancel() {} }) : nodeClock.after(ms, run);
  const engine = await fixture.engine(options);
  const api = await startTestConsole({ engine, clock: { ...nodeClock, after } });
  fixture.defer(() => api.close());
  const isWaiting = () => until('the sampler waits', () => timers.length > 0);
  await isWaiting();
  return {
    engine,
    sample: () => (timers.pop()!(), isWaiting()),
    waitOf: async (name: string) => {
      const { waitMs } = await api.get<History>(`/queues/${name}/history`);
      return waitMs.some(Boolean) ? 'waiting' : waitMs.includes(0) ? 'none' : 'unknown';
    },
  };
}

describeUnless(whyLeftOut('redis-server'), 'an unopened console on Redis', () => {
  it.each(['one server', 'a cluster'])('records the waits of every kind of queue on %s', async (topology) => {
    const servers = topology === 'a cluster' ? await startRedisCluster() : [];
    fixture.defer(() => Promise.all(servers.map((server) => server.close())));
    const nodes = servers.map(({ port }) => `127.0.0.1:${port}`);
    const options = nodes.length > 0 ? { nodes } : { url: (await fixture.server()).url };
    const bus = fixture.bus(options);
    const Paused = queue('paused', text());
    for (const each of [queue('idle', text()), Paused]) bus.work(each, () => {});
    bus.schedule('report', cron('0 3 1 6 *'), () => {});
    await bus.start();
    await bus.tenant(Paused, 'acme').pause();
    await bus.enqueue(Paused, 'job', { tenant: 'acme' });
    await bus.enqueue(queue('unserved', text(), { partitions: 3 }), 'job');
    await bus.enqueue(queue('due', text()), 'job', { delayMs: 50 });
    await bus.enqueue(queue('later', text()), 'job', { delayMs: 600_000 });
    await bus.enqueue(queue('log', text(), { sharing: 'partitions' }), 'job');
    const { sample, waitOf } = await startConsole(options);
    await until(
      'the schedule is recorded',
      async () => (await sample(), (await waitOf('shop.report.schedule')) === 'none'),
    );
    const expected = {
      idle: 'none',
      later: 'none',
      paused: 'none',
      unserved: 'waiting',
      due: 'waiting',
      log: 'waiting',
    };
    const waits = await Promise.all(Object.keys(expected).map(async (name) => [name, await waitOf(name)]));
    expect(Object.fromEntries(waits)).toEqual(expected);
  });

  it('sends a few commands for a sample, however many idle queues and topics there are', async () => {
    const { url } = await fixture.server();
    const bus = fixture.bus({ url });
    for (let index = 0; index < 30; index++) {
      bus.work(queue(`queue-${index}`, text()), () => {});
      bus.subscribe(topic(`topic-${index}`, text()), () => {});
    }
    await bus.start();
    const { engine, sample, waitOf } = await startConsole({ url });
    const client = engine.native();
    const send = client.sendCommand.bind(client);
    let commands = 0;
    client.sendCommand = (...args) => (commands++, send(...args));
    await sample();
    expect(await waitOf('queue-29')).toBe('none');
    expect(commands).toBeLessThan(30);
  });
});
