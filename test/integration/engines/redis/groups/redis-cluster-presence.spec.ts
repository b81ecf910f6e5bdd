import { setTimeout as yieldFor } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { queue, text, topic } from '@trunkline/bus';
import { describeUnless, freePort, startProcess, startRedisCluster, until, whyLeftOut } from '@trunkline/test-support';
import { Connection } from '../../../../../libs/engine-redis/src/connection/connection.js';
import { withoutSubscriber } from '../../../../../libs/engine-redis/src/connection/subscribers.js';
import { redisSettings } from '../../../../../libs/engine-redis/src/options.js';
import { RedisFixture } from '../../redis-fixture.js';

const GRACE_MS = 1_000;
const [Renders, Orders] = [queue('renders', text()), topic('orders', text())];

describeUnless(whyLeftOut('redis-server'), 'a process that subscribes on a new replica of a Redis Cluster', () => {
  const fixture = new RedisFixture();

  /** The owner holds a job and an event. Its rival connected before the replica was added. */
  async function setUp() {
    const primaries = await startRedisCluster(0, '--repl-diskless-sync-delay', '0', '--repl-ping-replica-period', '1');
    fixture.defer(() => Promise.all(primaries.map((server) => server.close())));
    const address = `127.0.0.1:${primaries[0]!.port}`;
    const rival = fixture.bus({ nodes: [address], graceMs: GRACE_MS });
    await rival.start();

    const replica = await fixture.server('--cluster-enabled', 'yes', '--cluster-port', String(await freePort()));
    replica.cli('--cluster', 'add-node', `127.0.0.1:${replica.port}`, address, '--cluster-slave');
    await until('every node lists the replica', () =>
      [...primaries, replica].every((server) => server.cli('cluster', 'slots').includes(`\n${replica.port}\n`)),
    );
    // A dead node then stays listed for the rest of the test.
    for (const server of primaries) server.cli('config', 'set', 'cluster-node-timeout', '120000');

    const owner = await startProcess('test/integration/engines/redis/groups/redis-cluster-owner.mjs', [
      address,
      String(GRACE_MS),
    ]);
    fixture.defer(() => owner.kill());
    await until('ioredis has picked the replica', () => {
      for (const server of primaries) {
        const [, id] = /^id=(\d+) .*trunkline-presence/m.exec(server.cli('client', 'list', 'type', 'pubsub')) ?? [];
        if (id !== undefined) server.cli('client', 'kill', 'id', id);
      }
      return replica.cli('pubsub', 'channels').includes('tl:worker:');
    });
    await Promise.all([rival.enqueue(Renders, 'job'), rival.publish(Orders, 'event')]);
    await until('both handlers run', () => owner.lines.includes('job') && owner.lines.includes('event'));
    owner.child.kill('SIGSTOP');

    const takenOver: string[] = [];
    rival.work(Renders, (job) => void takenOver.push(job));
    rival.subscribe(Orders, (event) => void takenOver.push(event));
    return { owner, rival, primaries, replica, takenOver };
  }

  it('keeps its job and its event while it is stopped, and loses them when it is killed', async () => {
    const { owner, takenOver } = await setUp();
    await yieldFor(8 * GRACE_MS);
    expect(takenOver).toEqual([]);
    await owner.kill();
    await until('the rival has both', () => takenOver.length === 2);
  }, 60_000);

  it('is not taken for crashed by a process that blocks while it connects to the replica', async () => {
    const { primaries, replica } = await setUp();
    const channels = replica.cli('pubsub', 'channels', 'tl:worker:*').trim().split('\n');
    const settings = redisSettings({ nodes: [`127.0.0.1:${primaries[0]!.port}`], connectTimeoutMs: 2_000 });
    const checker = new Connection(settings, 'checker');
    await checker.open();
    fixture.defer(() => checker.close());
    const absent = withoutSubscriber(checker, channels);
    setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_500));
    expect(await absent).toEqual([]);
    await until('every node responds', async () => (await withoutSubscriber(checker, ['unused'])).length === 1);
    expect(await withoutSubscriber(checker, [...channels, 'unused'])).toEqual(['unused']);
  }, 60_000);

  it('loses them before their leases end when it is killed together with the replica', async () => {
    const { owner, replica, takenOver } = await setUp();
    await Promise.all([owner.kill(), replica.kill()]);
    await until('the rival has both', () => takenOver.length === 2);
    expect(takenOver.toSorted()).toEqual(['event', 'job']);
  }, 60_000);

  it('loses its job before the lease ends when it is killed together with the primary of another shard', async () => {
    const { owner, rival, primaries, takenOver } = await setUp();
    await rival.enqueue(Renders, 'next');
    await until('the rival works', () => takenOver.includes('next'));
    const unrelated = primaries.find((server) => server.cli('keys', 'tl:{renders/0}*').trim() === '')!;
    await Promise.all([owner.kill(), unrelated.kill()]);
    await until('the rival has the job', () => takenOver.includes('job'));
  }, 60_000);
});
