import { expect, it } from '@jest/globals';
import { queue, text } from '@trunkline/bus';
import type { Clock } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { type RedisServer, describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { numbered } from '../../redis-fixture.js';
import { CHANNEL, NOW, claim, fixture, job, keyOf, openQueue, valuesOf } from './redis-job-store-fixture.js';

const WAIT_MS = 30_000;
const Mail = queue(CHANNEL, text());
const idleWorkers = (server: RedisServer): number => Number(server.cli('zcard', keyOf('jobs:idle')));

function withoutTimersOver(maxDelayMs: number): Clock {
  return {
    nowMs: () => nodeClock.nowMs(),
    monotonicMs: () => nodeClock.monotonicMs(),
    after: (delayMs, run) => nodeClock.after(delayMs, delayMs <= maxDelayMs ? run : () => {}),
  };
}

describeUnless(whyLeftOut('redis-server'), 'idle workers on Redis', () => {
  it('send one claim for one job', async () => {
    const server = await fixture.server();
    const { engine, queue: stored, join } = await openQueue(server, { clock: withoutTimersOver(0) });
    const claims = numbered('worker', 8).map(async () => await claim(await join(), 1));
    await until('all are idle', () => idleWorkers(server) === 8, WAIT_MS);
    server.cli('config', 'resetstat');
    await engine.publish([job('a')]);
    await Promise.race(claims);
    await stored.stats(); // It follows any other claim on the connection.
    const scripts = [
      ...server.cli('info', 'commandstats').matchAll(/cmdstat_eval\w*:calls=(\d+).*failed_calls=(\d+)/g),
    ];
    expect(scripts.reduce((sum, [, calls, failed]) => sum + Number(calls) - Number(failed), 0)).toBe(3);
  });

  it('settle a quick job in the script of their next claim', async () => {
    const server = await fixture.server();
    const bus = fixture.bus({ url: server.url });
    let runs = 0;
    bus.work(Mail, async () => void (runs += 1), { concurrency: 5 });
    await bus.start();
    server.cli('config', 'set', 'slowlog-log-slower-than', '0', 'slowlog-max-len', '10000');
    await bus.enqueue(Mail, 'a');
    const { queue: stored } = await openQueue(server);
    await until('the job is settled', async () => runs === 1 && (await stored.stats()).counts.running === 0, WAIT_MS);
    const scripts = server.cli('slowlog', 'get', '-1').match(/^(claim|settle)$/gm);
    expect(new Set(scripts)).toEqual(new Set(['claim']));
  });

  it('share a burst of jobs', async () => {
    const server = await fixture.server();
    const processes = await Promise.all(numbered('worker', 4).map(() => openQueue(server)));
    const claims = processes.map(async ({ join }) => valuesOf(await claim(await join(), 1)));
    await until('all are idle', () => idleWorkers(server) === 4, WAIT_MS);
    await processes[0]!.engine.publish(numbered('job', 4).map((value) => job(value)));
    expect((await Promise.all(claims)).flat().toSorted()).toEqual(numbered('job', 4));
    expect(idleWorkers(server)).toBe(0);
  });

  it.each(['has died', 'no longer claims'])('take a job without a poll if the chosen worker %s', async (fate) => {
    const server = await fixture.server();
    const other = await openQueue(server);
    if (fate === 'has died') server.cli('zadd', keyOf('jobs:idle'), '0', 'dead');
    else await claim(await other.join(), 1, NOW);
    // Neither polls nor checks are due this soon, and only a dead worker needs a backstop.
    const clock = withoutTimersOver(fate === 'has died' ? 999 : 0);
    const waiting = claim(await (await openQueue(server, { clock })).join());
    await until('both are idle', () => idleWorkers(server) === 2, WAIT_MS);
    await other.engine.publish([job('a')]);
    expect(valuesOf(await waiting)).toEqual(['a']);
  });

  it('report a lost index, and keep the jobs for a rebuild', async () => {
    const server = await fixture.server();
    const bus = fixture.bus({ url: server.url, maxReplayMessages: 0 });
    const seen: string[] = [];
    const worker = bus.work(Mail, (mail) => void seen.push(mail));
    await bus.start();
    await bus.enqueue(Mail, 'delayed', { delayMs: 3_600_000 });
    server.cli('del', keyOf('jobs:index'));
    await bus.enqueue(Mail, 'new');
    await until('health is down', () => bus.health().status === 'down', 10_000);
    expect(worker.health().reason).toMatch(/jobs:index was deleted.*jobs:state/);
    server.cli('del', keyOf('jobs:state'));
    await until('the worker has recovered', () => seen.length > 0 && bus.health().status === 'up', WAIT_MS);
    const { counts } = await (await openQueue(server)).queue.stats();
    expect({ seen, delayed: counts.delayed }).toEqual({ seen: ['new'], delayed: 1 });
  });
});
