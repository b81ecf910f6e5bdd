import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type Bus, json, queue } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { describeUnless, startRedis, whyLeftOut } from '@trunkline/test-support';
import { startBus } from '../../../../../libs/console/test/console-client.js';

describeUnless(whyLeftOut('redis-server'), 'a burst of jobs on Redis', () => {
  let server: Awaited<ReturnType<typeof startRedis>>;
  let buses: Bus[] = [];

  beforeAll(async () => {
    server = await startRedis();
    buses = await Promise.all(['sender', 'worker'].map((service) => startBus(redis({ url: server.url }), { service })));
  });
  afterAll(async () => {
    await Promise.all(buses.map((bus) => bus.close()));
    await server?.close();
  });

  it('gives each sender its result, although the queue keeps fewer jobs by default', async () => {
    const [sender, worker] = buses;
    const Echo = queue('echo', json<number>(), { tracked: true, result: json<number>(), concurrency: 200 });
    await worker.work(Echo, (number) => number).ready();
    const run = async (number: number) => await sender.job(Echo, (await sender.enqueue(Echo, number)).id).result();
    const results = await Promise.all(Array.from({ length: 14_000 }, (_, number) => run(number).catch(String)));
    expect(results.filter((result, number) => result !== number).slice(0, 3)).toEqual([]);
  });
});
