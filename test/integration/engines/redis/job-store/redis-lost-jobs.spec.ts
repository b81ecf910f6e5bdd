import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { queue, text } from '@trunkline/bus';
import type { ClaimedJob, JobWorker } from '@trunkline/bus/engine';
import { type RedisServer, describeUnless, startRedisCluster, until, whyLeftOut } from '@trunkline/test-support';
import { numbered, publish } from '../../redis-fixture.js';
import {
  CHANNEL,
  NOW,
  claim,
  complete,
  drain,
  fixture,
  job,
  keyOf,
  leaseOf,
  openQueue,
  startRelay,
  valuesOf,
} from './redis-job-store-fixture.js';

/** Far less than the default `leaseMs`. */
const SOON_MS = 15_000;
const TRUNCATED = `lost data: ${CHANNEL}/0 was truncated or replaced`;
const DOCUMENTED_ACL = ['~tl:*', '&tl:*', '+@all', '-@dangerous', '+info'];

/** Restarts from the last snapshot, as a power failure does from the last sync. */
async function rollBack(server: RedisServer, whileDown = () => {}): Promise<void> {
  await server.kill();
  whileDown();
  await server.start();
}

const lossWarnings = () => fixture.logger.messages('warn').filter((line) => line.includes('lost data'));
const untilCompleted = (worker: JobWorker, jobs: readonly ClaimedJob[]) =>
  until('the jobs are settled', () => complete(worker, jobs).then(() => true));

describeUnless(whyLeftOut('redis-server'), 'the job store on a Redis that loses its latest writes', () => {
  it('repeats a job whose completion was lost, and then runs the next one of its key', async () => {
    const server = await fixture.server('--user', 'shop', 'on', '>secret', ...DOCUMENTED_ACL);
    const bus = fixture.bus({ url: server.url, username: 'shop', password: 'secret' });
    const Mail = queue(CHANNEL, text(), { tracked: true });
    const runs: string[] = [];
    bus.work(Mail, (name) => {
      if (runs.push(name) === 1) server.cli('save');
    });
    await bus.start();
    await bus.enqueue(Mail, 'first', { id: 'first', key: 'ada' });
    await bus.job(Mail, 'first').result();
    await rollBack(server);
    await bus.enqueue(Mail, 'second', { key: 'ada' });
    await until('the next job runs', () => runs.includes('second'), SOON_MS);
    expect(runs).toEqual(['first', 'first', 'second']);
    expect(lossWarnings()).toEqual([expect.stringContaining("it lacks the outcome of 1 of this worker's jobs")]);
  });

  it('releases only the settled jobs among thousands, and none of another worker', async () => {
    const server = await fixture.server();
    const { engine, queue: stored, join } = await openQueue(server);
    const [worker, other] = [await join(), await (await openQueue(server)).join()];
    await publish(engine, CHANNEL, numbered('job', 3_100));
    const foreign = await claim(other, 100);
    const own = [...(await claim(worker)), ...(await claim(worker)), ...(await claim(worker))];
    const [settled, running] = [own.filter((_, at) => at % 2 === 0), own.filter((_, at) => at % 2 === 1)];
    server.cli('save');
    await complete(worker, settled);
    await rollBack(server);
    await until('they wait again', async () => (await stored.stats()).counts.waiting === settled.length, SOON_MS);
    expect((await drain(worker)).toSorted()).toEqual(valuesOf(settled).toSorted());
    expect((await worker.renew(running.map(leaseOf))).lost).toEqual([]);
    expect((await other.renew(foreign.map(leaseOf))).lost).toEqual([]);
  });

  it('does not repeat a job after a later one that was claimed with it for the same key', async () => {
    const server = await fixture.server();
    const { engine, queue: stored, join } = await openQueue(server);
    const worker = await join();
    await engine.publish(['first', 'second', 'third'].map((name) => job(name, {}, 'ada')));
    const { jobs } = await worker.claim({ count: 3, bytes: 1_000, perKeyMax: 3 }, NOW);
    server.cli('save');
    await complete(worker, jobs.slice(0, 2));
    await rollBack(server);
    await untilCompleted(worker, jobs.slice(2));
    await until('no job is leased', async () => (await stored.stats()).counts.running === 0, SOON_MS);
    expect({ claimed: jobs.length, repeated: await drain(worker) }).toEqual({ claimed: 3, repeated: [] });
  });

  it('does not repeat a job beside the next one of its key, whose claim was lost too', async () => {
    const server = await fixture.server();
    const { engine, queue: stored, join } = await openQueue(server);
    const worker = await join();
    await engine.publish(['first', 'second'].map((name) => job(name, {}, 'ada')));
    const first = await claim(worker, 1);
    server.cli('save');
    await complete(worker, first);
    const second = await claim(worker, 1);
    await rollBack(server);
    await until('Redis responds', () => stored.stats().then(() => true));
    await sleep(2_000);
    expect((await stored.stats()).counts.running).toBe(1);
    await untilCompleted(worker, second);
    await until('the key is free', async () => (await stored.stats()).counts.running === 0, SOON_MS);
    expect(await drain(worker)).toEqual(['first', 'second']);
  });

  it.each([0, 3, 20])('warns a sender that has lost 10 jobs, which %i new ones replace', async (count) => {
    const server = await fixture.server();
    const { engine } = await openQueue(server);
    await engine.publish([job('kept')]);
    server.cli('save');
    await engine.publish(numbered('lost', 10).map((name) => job(name, { dueAt: Date.now() + 60_000 })));
    let sending: Promise<void> | undefined;
    await rollBack(server, () => (sending = publish(engine, CHANNEL, numbered('later', count))));
    await sending;
    await until('the loss is reported', () => lossWarnings().length > 0, SOON_MS);
    expect(lossWarnings()).toEqual([expect.stringContaining(TRUNCATED)]);
  });

  it('warns a worker whose sender has exited, and shows the loss in its health', async () => {
    const server = await fixture.server();
    const [sender, worker] = [(await openQueue(server)).engine, await (await openQueue(server)).join()];
    server.cli('save');
    await publish(sender, CHANNEL, numbered('lost', 10));
    await sender.close();
    await claim(worker, 2);
    await rollBack(server);
    await until('the loss is reported', () => lossWarnings().length > 0, SOON_MS);
    expect(lossWarnings()).toEqual([expect.stringContaining(TRUNCATED)]);
    expect(worker.notice).toBe(`Redis has lost messages of the stream ${keyOf('log')}`);
  });

  it('reports nothing and repeats nothing after restarts under load that lose nothing', async () => {
    const server = await fixture.server('--appendonly', 'yes');
    const Mail = queue(CHANNEL, text());
    const runs: string[] = [];
    const buses = [fixture.bus({ url: server.url }), fixture.bus({ url: server.url })];
    for (const bus of buses) bus.work(Mail, (name) => void runs.push(name), { concurrency: 16 });
    await Promise.all(buses.map((bus) => bus.start()));
    const names = numbered('job', 3_000);
    const sending = (async () => {
      for (let at = 0; at < names.length; at += 10) {
        const batch = names.slice(at, at + 10);
        await Promise.all(batch.map((name, index) => buses[index % 2]!.enqueue(Mail, name, { key: `${index % 3}` })));
      }
    })();
    for (const count of [300, 1_000, 2_000]) {
      await until(`${count} jobs have run`, () => runs.length >= count, 60_000);
      await rollBack(server);
    }
    await sending;
    await until('the queue is empty', async () => (await buses[0]!.backlog(Mail)).jobs === 0, 60_000);
    expect({ runs: runs.toSorted(), warnings: lossWarnings() }).toEqual({ runs: names.toSorted(), warnings: [] });
  });

  it('reports nothing after the stream of an idle queue has expired and a cache was cleared', async () => {
    const server = await fixture.server();
    const { engine, join } = await openQueue(server);
    const worker = await join();
    await engine.publish([job('done')]);
    await drain(worker);
    await worker.close();
    server.cli('del', keyOf('log'), keyOf('end'), keyOf('jobs:state'));
    server.cli('client', 'kill', 'type', 'normal');
    const isRestored = () => server.cli('get', keyOf('end')).trim() === '1';
    await until('the queue is checked', () => isRestored() || lossWarnings().length > 0, SOON_MS);
    expect(lossWarnings()).toEqual([]);
  });

  it('reports and repeats nothing when a cluster client resends a claim whose response was lost', async () => {
    const servers = await startRedisCluster(0);
    fixture.defer(() => Promise.all(servers.map((server) => server.close())));
    const relays = await Promise.all(servers.map(startRelay));
    const ports = relays.map(({ url }) => new URL(url).port);
    for (const [at, server] of servers.entries()) server.cli('config', 'set', 'cluster-announce-port', ports[at]!);
    const isRelayed = (nodes: string) => ports.every((port) => nodes.includes(`:${port}@`));
    await until('every node names the relays', () => servers.every((each) => isRelayed(each.cli('cluster', 'nodes'))));
    const bus = fixture.bus({ nodes: ports.map((port) => `127.0.0.1:${port}`) });
    const Mail = queue(CHANNEL, text(), { tracked: true });
    bus.work(Mail, () => {});
    await bus.start();
    await bus.enqueue(Mail, 'first', { id: 'first' });
    await bus.job(Mail, 'first').result();
    for (const relay of relays) relay.lose = 'the payload';
    await bus.enqueue(Mail, 'the payload', { id: 'second' });
    await bus.job(Mail, 'second').result({ timeoutMs: SOON_MS });
    expect(relays.filter(({ lose }) => lose === undefined)).toHaveLength(1);
    expect(lossWarnings()).toEqual([]);
    expect(await bus.job(Mail, 'second').status()).toMatchObject({ attempt: 1 });
  });

  it('releases settled jobs and reports lost ones after one master of a cluster has restarted', async () => {
    const servers = await startRedisCluster(0, '--appendonly', 'no');
    fixture.defer(() => Promise.all(servers.map((server) => server.close())));
    const engine = await fixture.engine({ nodes: servers.map(({ port }) => `127.0.0.1:${port}`), jobStore: true });
    const stored = (await engine.capabilities.jobs!.open({ channel: CHANNEL, isWork: true }))!;
    const worker = await stored.join({ onRevoked: () => {} });
    await engine.publish([job('settled'), job('running')]);
    const [settled, running] = await claim(worker);
    const master = servers.find((server) => server.cli('exists', keyOf('log')).trim() === '1')!;
    master.cli('save');
    await complete(worker, [settled!]);
    await engine.publish([job('lost')]);
    await rollBack(master);
    await until('both losses are reported', () => lossWarnings().length === 2, 30_000);
    expect(fixture.warnings).toContain(TRUNCATED);
    expect(await drain(worker)).toEqual(['settled']);
    expect((await worker.renew([leaseOf(running!)])).lost).toEqual([]);
  });
});
