import { afterEach, expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const Mails = queue('mails', json<number>());
const LOG = 'mails.tl-delays';
const JOBS = 20;
const WAIT_MS = 40_000;

const opened: { close(): Promise<unknown> }[] = [];
afterEach(async () => {
  for (const each of opened.splice(0).toReversed()) await each.close();
});

it('runs the delayed jobs of a key that fall due during a move once, in the order of their times', async () => {
  const cluster = await EmbeddedCluster.start({ nodes: 1, memory: true });
  opened.push(cluster);
  const handled: number[] = [];
  async function start(jobStore: boolean, works: boolean) {
    const engine = new KafkaEngine({ brokers: cluster.bootstrap.split(','), jobStore });
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
    opened.push(bus);
    if (works) bus.work(Mails, (mail) => void handled.push(mail));
    await bus.start();
    return { bus, ...engine.capabilities };
  }

  // The record of this job stays in the delay log, and must not be copied.
  const before = await start(false, true);
  await before.bus.enqueue(Mails, -1, { key: 'a', delayMs: 200 });
  await until('the first job', () => handled.length === 1, WAIT_MS);
  await before.bus.close();

  const sender = await start(false, false);
  await sender.bus.enqueue(Mails, JOBS, { key: 'a', delayMs: 3_600_000 });
  const firstMs = Date.now() + 1_000;
  const times = Array.from({ length: JOBS }, (_, index) => (index * 7) % JOBS);
  await Promise.all(times.map((at) => sender.bus.enqueue(Mails, at, { key: 'a', at: new Date(firstMs + at * 20) })));
  await sender.bus.close();

  const { jobs, lag } = await start(true, false);
  const moves = jobs!.moves;
  await until('the take', async () => (await moves.hold('mails', 'a', 5_000)) && (await moves.take('mails', 'a')));
  await until('all jobs to be due', () => Date.now() > firstMs + JOBS * 20);
  await Promise.all([start(true, true), start(true, true)]);
  await until('the copies', async () => (await lag(LOG, `${LOG}.keepers`)) === 0, WAIT_MS);
  await until('the jobs', async () => (await lag('mails', 'mails.workers')) === 0, WAIT_MS);
  expect(handled).toEqual([-1, ...times.toSorted((a, b) => a - b)]);
  expect((await (await jobs!.find('mails'))!.stats()).counts.delayed).toBe(1);
});
