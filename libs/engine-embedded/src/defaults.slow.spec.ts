import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Bus, call, json, queue, topic } from '@trunkline/bus';
import { KafkaClient } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { EmbeddedBroker } from './embedded-broker.js';

let broker: EmbeddedBroker;
const buses: Bus[] = [];
beforeEach(async () => {
  broker = await EmbeddedBroker.start({ memory: true, client: { metadataMaxAgeMs: 500 } });
});
afterEach(async () => {
  for (const bus of buses.splice(0)) await bus.close();
  await broker.close();
});

function join(): Bus {
  const bus = new Bus({ service: 'shop', engine: broker.engine(), clock: nodeClock, random: nodeRandom });
  buses.push(bus);
  return bus;
}

describe('with default settings', () => {
  it('two workers share the partitions of a queue that asks for them', async () => {
    const jobs = queue('jobs', json<number>(), { sharing: 'partitions' });
    const done = [0, 0];
    const workers = [join(), join()];
    workers.forEach((worker, at) => worker.work(jobs, () => void (done[at]! += 1)));
    await Promise.all(workers.map((worker) => worker.start()));
    const assigned = (): number[] => workers.map((worker) => worker.health().lanes[0]!.assigned.length);
    await until('each has partitions', () => assigned().every((count) => count === 2), 15_000);
    for (let job = 0; job < 40; job++) await workers[0]!.enqueue(jobs, job);
    await until('all are done', () => done[0]! + done[1]! === 40, 15_000);
    expect(done).toEqual([20, 20]);
  });

  it('more workers than partitions all get jobs', async () => {
    const jobs = queue('jobs', json<number>(), { partitions: 1 });
    const busy = new Set<Bus>();
    const workers = [join(), join(), join()];
    let finish = (): void => {};
    const finished = new Promise<void>((resolve) => (finish = resolve));
    for (const worker of workers) worker.work(jobs, () => busy.add(worker) && finished, { concurrency: 1 });
    await Promise.all(workers.map((worker) => worker.start()));
    for (let job = 0; job < 3; job++) await workers[0]!.enqueue(jobs, job);
    await until('each has a job', () => busy.size === 3, 15_000);
    expect(workers.map((worker) => worker.health().lanes[0]!.inFlight)).toEqual([1, 1, 1]);
    finish();
  });

  it('a call without responders fails quickly', async () => {
    const bus = join();
    await bus.start();
    const request = bus.request(call('sum', { request: json<number>(), reply: json<number>() }), 1, {
      timeoutMs: 8_000,
    });
    await expect(request).rejects.toMatchObject({ code: 'NO_RESPONDER' });
  });

  it('a handler reports that its topic was deleted', async () => {
    const bus = join();
    bus.subscribe(topic('orders', json<number>()), () => {});
    await bus.start();
    const handler = bus.handler('subscribe orders')!;
    expect(handler.health()).toMatchObject({ state: 'running' });
    await bus.native(KafkaClient).admin().topics.delete(['orders']);
    const reason = 'topic orders does not exist any more';
    await until('nothing is left to read', () => handler.health().assigned.length === 0, 15_000);
    await until('it reports the reason', () => handler.health().reason === reason, 15_000);
    expect(handler.health().state).toBe('failed');
    expect(bus.handler('subscribe other')).toBeUndefined();
  });
});
