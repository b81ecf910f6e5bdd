import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, Reject, RetryLater, json, queue, topic } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { KafkaClient } from '@trunkline/kafka-client';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';

describe.each([true, false])('the queue commands on the broker with jobStore: %s', (jobStore) => {
  const { cli, start } = queueCommands(jobStore, async () => {
    const broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
    return { url: broker.bootstrap, close: () => broker.close() };
  });

  if (!jobStore)
    it('purges a share group only after the other groups have read its jobs', async () => {
      const Audited = queue('audited', json<number>(), { partitions: 1 });
      const bus = await start();
      const worker = bus.work(Audited, () => {}, { order: 'none' });
      await worker.ready();
      await worker.close();
      await bus.enqueue(Audited, 1);
      const { groups } = bus.native(KafkaClient).admin();
      const readUntil = (offset: number) =>
        groups.alterOffsets('auditor', [{ topic: 'audited', partition: 0, offset }]);
      (await readUntil(0)).check();
      expect((await cli.run(['queues', 'purge', 'audited', '--yes'])).stderr).toMatch(/nothing was purged.*auditor/);
      expect(await Array.fromAsync(bus.history(Audited))).toHaveLength(1);
      (await readUntil(1)).check();
      expect(await cli.json('queues', 'purge', 'audited', '--yes')).toEqual([{ queue: 'audited', discarded: 1 }]);
    });
});

for (const jobStore of [true, false])
  describeUnless(whyLeftOut('redis-server'), `the queue commands on Redis with jobStore: ${jobStore}`, () =>
    redisCommands(jobStore),
  );

function redisCommands(jobStore: boolean) {
  const { cli, start } = queueCommands(jobStore, startRedis);

  it('purges a queue that has never had a worker, and leaves the sharing to its first', async () => {
    const Fresh = queue('fresh', json<string>(), { sharing: 'partitions', partitions: 1 });
    const bus = await start();
    await bus.enqueue(Fresh, 'old');
    expect(await cli.json('queues', 'purge', 'fresh', '--yes')).toEqual([{ queue: 'fresh', discarded: 1 }]);
    await bus.enqueue(Fresh, 'new');
    expect(await new Promise((resolve) => bus.work(Fresh, resolve))).toBe('new');
  });

  it('lists, shows, retries, runs, cancels and purges tracked jobs', async () => {
    const Reports = queue('reports', json<string>(), { tracked: true, result: json<string>(), partitions: 1 });
    const bus = await start();
    let isBroken = true;
    bus.work(Reports, (input) => (isBroken ? Promise.reject(new Reject('no paper')) : input));
    await bus.enqueue(Reports, 'A', { id: 'a' });
    await Promise.all(['b', 'c', 'd'].map((id) => bus.enqueue(Reports, id, { id, delayMs: 3_600_000 })));
    await expect(bus.job(Reports, 'a').result()).rejects.toThrow('paper');
    isBroken = false;
    const delayed = await cli.json('jobs', 'list', 'reports', '--state', 'delayed', '--after', 'b');
    expect(delayed).toMatchObject([[{ id: 'c' }, { id: 'd' }]]);
    expect(await cli.output('jobs', 'show', 'reports', 'a')).toContain('REJECTED: no paper');
    await cli.output('jobs', 'retry', 'reports', 'a');
    await cli.output('jobs', 'run-now', 'reports', 'b');
    expect(await Promise.all(['a', 'b'].map((id) => bus.job(Reports, id).result()))).toEqual(['A', 'b']);
    await cli.output('jobs', 'cancel', 'reports', 'c', '--yes');
    expect(await cli.json('queues', 'purge', 'reports', '--yes')).toEqual([{ queue: 'reports', cancelled: 1 }]);
    expect(await bus.jobs(Reports).counts()).toMatchObject({ completed: 2, cancelled: 2, delayed: 0 });
  });
}

function queueCommands(jobStore: boolean, startServer: () => Promise<{ url: string; close(): Promise<void> }>) {
  let server: Awaited<ReturnType<typeof startServer>>;
  const buses: Bus[] = [];
  const cli = new TestCli(() => server.url);
  const listed = async (name: string) =>
    ((await cli.json('queues', 'list'))[0] as { queue: string }[]).find((each) => each.queue === name);

  async function start(): Promise<Bus> {
    const engine = server.url.startsWith('redis')
      ? redis({ url: server.url, jobStore })
      : kafka({ brokers: [server.url], jobStore });
    const bus = new Bus({ service: 'app', engine, clock: nodeClock, random: nodeRandom });
    buses.push(bus);
    await bus.start();
    return bus;
  }

  beforeAll(async () => void (server = await startServer()));
  afterEach(async () => void (await Promise.all(buses.splice(0).map((bus) => bus.close()))));
  afterAll(() => server?.close());

  // Workers that own partitions must be stopped for a purge.
  if (jobStore)
    it('purges a leasing queue while a job runs, whose key stays closed', async () => {
      const Mail = queue('mail', json<string>(), { partitions: 1, priorities: true });
      const bus = await start();
      const seen: string[] = [];
      let finish = () => {};
      const worker = bus.work(Mail, async (job, { signal }) => {
        seen.push(job);
        if (job === 'retrying') throw new RetryLater(3_600_000);
        if (job !== 'running') return;
        await new Promise<void>((resolve) => (finish = resolve));
        seen.push(signal.aborted ? 'aborted' : 'finished');
      });
      await bus.enqueue(Mail, 'retrying', { key: 'b' });
      await bus.enqueue(Mail, 'running', { key: 'a' });
      await until('both have started', () => seen.length === 2);
      worker.pause();
      await Promise.all(Array.from({ length: 300 }, (_, n) => bus.enqueue(Mail, 'old', { key: 'abc'[n % 3]! })));
      await Promise.all([bus.enqueue(Mail, 'old'), bus.enqueue(Mail, 'old', { priority: 'high' })]);
      const [{ discarded }] = (await cli.json('queues', 'purge', 'mail', '--yes')) as [{ discarded: number }];
      expect(discarded).toBe(303);
      await Promise.all(['a', 'b'].map((key) => bus.enqueue(Mail, `new ${key}`, { key })));
      worker.resume();
      await until('the key of the purged retry is open', () => seen.includes('new b'));
      finish();
      await until('the key of the running job is open', () => seen.includes('new a'));
      expect(seen.slice(2)).toEqual(['new b', 'finished', 'new a']);
      expect(bus.health().status).toBe('up');
      await worker.close(1_000);
      expect(await listed('mail')).toMatchObject({ open: 0, sharing: 'leases' });
    });

  it('purges a queue with partitions once its workers are stopped', async () => {
    const Owned = queue('owned', json<string>(), { sharing: 'partitions', partitions: 2 });
    const bus = await start();
    const owner = bus.work(Owned, () => {});
    await owner.ready();
    expect(await cli.run(['queues', 'purge', 'owned', '--yes'])).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/stop (them|its)/),
    });
    await owner.close(1_000);
    await Promise.all(['a', 'b', 'c'].map((key) => bus.enqueue(Owned, 'old', { key })));
    expect(await cli.json('queues', 'purge', 'owned', '--yes')).toEqual([{ queue: 'owned', discarded: 3 }]);
    await bus.enqueue(Owned, 'new', { key: 'a' });
    expect(await listed('owned')).toMatchObject({ open: 1, sharing: 'partitions' });
    const seen: string[] = [];
    const worker = (await start()).work(Owned, (job) => void seen.push(job));
    await until('the new job has run', () => seen.includes('new'));
    await worker.close(1_000);
    expect(seen).toEqual(['new']);
    expect(await cli.json('queues', 'migrate', 'owned', '--to', 'partitions')).toMatchObject([
      { outcome: 'unchanged' },
    ]);
    expect(await listed('owned')).toMatchObject({ open: 0, sharing: 'partitions' });
  });

  it.each(['topic', 'queue'])('does not purge a %s that is named like the high-priority channel', async (kind) => {
    const Own = queue(`beside-${kind}`, json<string>(), { sharing: 'partitions', partitions: 1 });
    const [Events, Jobs] = [topic(`${Own.name}.high`, json<string>()), queue(`${Own.name}.high`, json<string>())];
    const bus = await start();
    const handle = (handler: (payload: string) => void) =>
      kind === 'topic' ? bus.subscribe(Events, handler) : bus.work(Jobs, handler);
    for (const handler of [bus.work(Own, () => {}), handle(() => {})]) {
      await handler.ready();
      await handler.close(1_000);
    }
    await bus.enqueue(Own, 'own');
    await (kind === 'topic' ? bus.publish(Events, 'other') : bus.enqueue(Jobs, 'other'));
    expect(await cli.json('queues', 'purge', Own.name, '--yes')).toEqual([{ queue: Own.name, discarded: 1 }]);
    expect(await new Promise(handle)).toBe('other');
  });

  it.each(['topic', 'queue'])('does not purge such a %s before its first handler', async (kind) => {
    const Own = queue(`before-${kind}`, json<string>(), { sharing: 'partitions', partitions: 1 });
    const name = `${Own.name}.high`;
    const [Events, Jobs] = [topic(name, json<string>()), queue(name, json<string>(), { sharing: 'partitions' })];
    const bus = await start();
    const worker = bus.work(Own, () => {});
    await worker.ready();
    await worker.close(1_000);
    await bus.enqueue(Own, 'own');
    await (kind === 'topic' ? bus.publish(Events, 'other') : bus.enqueue(Jobs, 'other'));
    expect(await cli.json('queues', 'purge', Own.name, '--yes')).toEqual([{ queue: Own.name, discarded: 1 }]);
    const received = new Promise((resolve) =>
      kind === 'topic' ? bus.subscribe(Events, resolve, { from: 'earliest' }) : bus.work(Jobs, resolve),
    );
    expect(await received).toBe('other');
  });

  it('purges a queue that is named like the high-priority channel of another', async () => {
    const bus = await start();
    for (const name of ['pages', 'pages.high']) {
      const Jobs = queue(name, json<string>(), { sharing: 'partitions' });
      const worker = bus.work(Jobs, () => {});
      await worker.ready();
      await worker.close(1_000);
      await bus.enqueue(Jobs, name);
    }
    for (const name of ['pages.high', 'pages'])
      expect(await cli.json('queues', 'purge', name, '--yes')).toEqual([{ queue: name, discarded: 1 }]);
  });

  it.each(['urgent', 'urgency.high'])('purges both priorities of %s, also jobs without a type', async (name) => {
    const Jobs = queue(name, json<string>(), { sharing: 'partitions', priorities: true, partitions: 1 });
    const bus = await start();
    const worker = bus.work(Jobs, () => {});
    await worker.ready();
    await worker.close(1_000);
    if (name === 'urgent') await cli.output('produce', 'urgent.high', '"raw"');
    else await bus.enqueue(Jobs, 'first', { priority: 'high' });
    await Promise.all([bus.enqueue(Jobs, 'high', { priority: 'high' }), bus.enqueue(Jobs, 'normal')]);
    expect(await cli.json('queues', 'purge', name, '--yes')).toEqual([{ queue: name, discarded: 3 }]);
  });

  it('does not purge a topic', async () => {
    await (await start()).publish(topic('orders', json()), 1);
    const result = await cli.run(['queues', 'purge', 'orders', '--yes']);
    expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining('orders is not a queue') });
  });

  return { cli, start };
}
