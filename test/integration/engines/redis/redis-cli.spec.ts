import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, Reject, call, every, json, queue, text, topic } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import {
  LOCAL_CERTIFICATE,
  LOCAL_KEY,
  type RedisServer,
  describeUnless,
  freePort,
  startRedis,
  startRedisCluster,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { CommandLine } from '../../../e2e/command.js';

const HOOK_MS = 30_000;
const GROUP = 'renders.workers';
const Renders = queue('renders', json<{ fail?: boolean }>(), { partitions: 1, priorities: true });
const Hello = call('hello', { request: text(), reply: text() });
const Placed = topic('orders.placed', text(), { partitions: 2 });

// As in test/e2e/cli.spec.ts, the tests run in order against one running service and build on each other.
describeUnless(whyLeftOut('redis-server'), 'the trunkline command on Redis', () => {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-cli-'));
  let server: RedisServer;
  let service: Bus;
  const command = new CommandLine(() => ({ TRUNKLINE_BROKERS: server.url, XDG_CONFIG_HOME: dir }));

  beforeAll(async () => {
    server = await startRedis();
    const engine = redis({ url: server.url });
    service = new Bus({ service: 'press', engine, clock: nodeClock, random: nodeRandom });
    service.work(Renders, ({ fail }) => {
      if (fail === true) throw new Reject('no such page');
    });
    service.respond(Hello, (name) => `hello ${name}`);
    service.schedule('clean-up', every(3_600_000), () => {});
    service.declare([Placed]);
    await service.start();
  }, HOOK_MS);
  afterAll(async () => {
    await service?.close();
    await server?.close();
    rmSync(dir, { recursive: true, force: true });
  }, HOOK_MS);

  it('shows queues and schedules, pauses and resumes', async () => {
    await command.values('produce', 'renders', '{"fail":true}', '-k', 'ada');
    await command.values('produce', 'renders', '{}', '--delay', '1h');
    const renders = { queue: 'renders', open: 0, workers: 1, delayed: 1, paused: false, dead: 1, sharing: 'leases' };
    await command.eventually(['queues'], [[renders]]);
    await command.values('queues', 'drain', 'renders');
    await command.values('produce', 'renders', '{}');
    await command.eventually(['queues'], [[{ ...renders, open: 1, paused: true }]]);
    await command.values('queues', 'resume', 'renders');
    await command.eventually(['queues'], [[renders]]);
    expect((await command.run(['queues', 'pause', 'rednres'])).stderr).toContain(
      'there is no topic, queue or call rednres',
    );
    expect(await command.values('schedules')).toMatchObject([
      [{ schedule: 'press.clean-up', workers: 1, nextMs: expect.any(Number) }],
    ]);
  });

  it('lists, shows and redrives dead letters', async () => {
    expect(await command.values('dead', 'list')).toEqual([[{ group: GROUP, letters: 1, redriven: 0 }]]);
    expect(await command.values('dead', 'show', GROUP)).toMatchObject([{ key: 'ada', error: { code: 'REJECTED' } }]);
    expect(await command.values('dead', 'redrive', GROUP, '--dry-run')).toMatchObject([{ matched: 1, redriven: 0 }]);
    expect(await command.values('dead', 'redrive', GROUP, '--yes')).toMatchObject([{ matched: 1, redriven: 1 }]);
    await command.eventually(['dead', 'list'], [[{ group: GROUP, letters: 2, redriven: 1 }]]); // It failed again.
    expect((await command.run(['dead', 'show', 'mail.workers'])).stderr).toContain('no group mail.workers has dead');
  });

  it('retries and discards one dead letter', async () => {
    expect(await command.values('dead', 'retry', GROUP, '1')).toMatchObject([{ outcome: 'redriven' }]);
    await command.eventually(['dead', 'list'], [[{ group: GROUP, letters: 3, redriven: 2 }]]);
    await command.values('dead', 'discard', GROUP, '2', '--yes');
    expect(await command.values('dead', 'show', GROUP, '--all')).toMatchObject([{}, {}, { isDiscarded: true }]);
  });

  it('does not count the markers of expired dead letters', async () => {
    server.cli('xtrim', `tl:{${GROUP}.dead/0}:log`, 'maxlen', '1');
    await command.values('produce', 'renders', '{"fail":true}');
    await command.eventually(['dead', 'list'], [[{ group: GROUP, letters: 2, redriven: 1 }]]);
  });

  it('sends requests', async () => {
    const request = ['request', 'hello', 'Ada', '--content-type', 'text/plain'];
    expect((await command.run(request)).stdout).toBe('hello Ada\n');
    expect((await command.run(['request', 'hullo', 'Ada'])).stderr).toContain('there is no topic, queue or call hullo');
  });

  it('produces, consumes and follows messages', async () => {
    await command.values('produce', 'orders.placed', 'one', 'two', '-k', 'ada', '-H', 'source=shell', '-p', '0');
    await command.values('produce', 'orders.placed', 'three', '-p', '1');
    const one = { topic: 'orders.placed', partition: 0, offset: 0, key: 'ada', value: 'one' };
    const headers = [{ key: 'source', value: 'shell' }];
    expect(await command.values('consume', 'orders.placed', '-k', 'ada')).toMatchObject([
      { ...one, headers },
      { offset: 1, value: 'two' },
    ]);
    expect(await command.values('consume', 'orders.placed', '--from', '1')).toMatchObject([{ value: 'two' }]);
    expect(await command.values('tail', 'orders.placed', '-n', '1')).toMatchObject([{ value: 'three', key: null }]);
    const delayed = await command.run(['produce', 'orders.placed', 'late', '--delay', '1h']);
    expect(delayed).toMatchObject({ code: 2, stderr: expect.stringContaining('orders.placed is not a queue') });
    let isSent = false;
    const followed = await command.run(['tail', 'orders.placed', '-n', '1', '-f'], {
      heard: (stdout, child) => {
        if (stdout.includes('four')) child.kill('SIGINT');
        else if (!isSent) void service.publish(Placed, 'four');
        isSent = true;
      },
    });
    expect(followed).toMatchObject({ code: 130, stdout: expect.stringMatching(/three\n.*four\n$/) });
    expect((await command.run(['consume', 'orders.placed', '-p', '2'])).stderr).toContain('it has 0 to 1');
  });

  it('describes a group of subscribers, and one of workers', async () => {
    const subscriber = service.subscribe(Placed, () => {}, { from: 'earliest' });
    const group = service.group(Placed);
    await until('it has caught up', async () => (await group.backlog()).events === 0);
    subscriber.pause();
    for (const value of ['five', 'six']) await service.publish(Placed, value, { key: 'k' });
    const [described] = await command.values('groups', 'describe', group.name);
    expect(described).toMatchObject({ group: 'orders.placed.press', state: 'Stable', workers: 1 });
    const { partitions } = described as { partitions: Record<'committed' | 'end' | 'lag', number>[] };
    expect(partitions.map(({ committed, end, lag }) => `${end - committed} ${lag}`).toSorted()).toEqual(['0 0', '2 2']);
    expect((await command.run(['groups', 'describe', GROUP])).stdout).toContain(
      `${GROUP}: job-store, Stable, members: 1`,
    );
    const unknown = await command.run(['groups', 'describe', 'orders.placed.other']);
    expect(unknown).toMatchObject({ code: 1, stderr: expect.stringContaining('there is no group') });
  });

  it('reports commands that need a Kafka cluster and unreachable servers, without printing passwords', async () => {
    for (const args of [['topics', 'list'], ['groups', 'list'], ['doctor'], ['bench']]) {
      const { code, stderr } = await command.run(args);
      expect([code, stderr]).toEqual([1, expect.stringContaining('needs a Kafka-protocol cluster')]);
    }
    const unreachable = await command.run(['queues', '--brokers', `redis://ops:secret@127.0.0.1:${await freePort()}`]);
    expect(unreachable).toMatchObject({ code: 1, stderr: expect.stringContaining('check that it is running') });
    expect(unreachable.stderr).not.toContain('secret');
    const mixed = await command.run(['queues', '--brokers', `${server.url},127.0.0.1:${await freePort()}`]);
    expect(mixed).toMatchObject({ code: 1, stderr: expect.stringContaining('cannot connect to a broker') });
  });

  it('connects through a context with a key prefix and an ACL user', async () => {
    server.cli('acl', 'setuser', 'ops', 'on', '>secret', '~*', '&*', '+@all');
    const flags = ['--brokers', `${server.url}?prefix=other`, '--username', 'ops', '--password-stdin'];
    expect((await command.run(['context', 'set', 'cache', ...flags], { input: 'secret\n' })).code).toBe(0);
    expect(await command.values('queues', '--context', 'cache')).toEqual([[]]);
    server.cli('acl', 'setuser', 'ops', 'off');
    expect((await command.run(['queues', '--context', 'cache'])).stderr).toContain('WRONGPASS');
    const inUrl = ['--brokers', `redis://ops:secret@127.0.0.1:${server.port}`];
    await command.run(['context', 'set', 'open', ...inUrl]);
    expect((await command.run(['context', 'list'])).stdout).not.toContain('secret');
  });

  it('verifies a TLS server, and reaches all nodes of a Redis Cluster', async () => {
    const [ca, key] = [join(dir, 'ca.pem'), join(dir, 'key.pem')];
    writeFileSync(ca, LOCAL_CERTIFICATE);
    writeFileSync(key, LOCAL_KEY);
    const port = await freePort();
    const tlsFlags = [
      '--tls-cert-file',
      ca,
      '--tls-key-file',
      key,
      '--tls-ca-cert-file',
      ca,
      '--tls-auth-clients',
      'no',
    ];
    const secured = await startRedis('--tls-port', String(port), ...tlsFlags);
    const cluster = await startRedisCluster();
    try {
      const brokers = `rediss://127.0.0.1:${port}`;
      expect((await command.run(['queues', '--brokers', brokers])).stderr).toContain('self-signed certificate');
      await command.values('context', 'set', 'secured', '--brokers', brokers, '--ca', ca);
      expect(await command.values('queues', '--context', 'secured')).toEqual([[]]);

      const nodes = cluster.map((node) => `127.0.0.1:${node.port}`);
      const names = Array.from({ length: 8 }, (_, index) => `queue-${index}`);
      const engine = redis({ nodes });
      const bus = new Bus({ service: 'press', engine, clock: nodeClock, random: nodeRandom });
      await bus.start();
      for (const name of names) await bus.enqueue(queue(name, text()), 'a job');
      await bus.close();
      const seeds = nodes.slice(0, 2).map((node) => `redis://${node}`);
      const queues = names.map((name) => expect.objectContaining({ queue: name, open: 1, workers: 0 }));
      expect(await command.values('queues', '--brokers', seeds.join(','))).toEqual([queues]);
    } finally {
      await Promise.all([secured, ...cluster].map((each) => each.close()));
    }
  }, 120_000);
});
