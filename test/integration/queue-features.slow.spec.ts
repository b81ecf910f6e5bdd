import { afterEach, expect, it } from '@jest/globals';
import { Bus, json, queue, topic } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';

const Reports = queue('reports', json<number>(), { tracked: true, output: json<number>(), result: json<string>() });
let bus: Bus;

async function start(jobStore: boolean): Promise<void> {
  bus = new Bus({ service: 'reports', engine: memory({ jobStore }), clock: nodeClock, random: nodeRandom });
  await bus.start();
}
afterEach(() => bus.close());

it.each([true, false])('supports predicts what works, with jobStore: %s', async (jobStore) => {
  await start(jobStore);
  bus.work(
    Reports,
    async (row, message) => {
      if (!(await bus.supports(Reports, 'output'))) return 'skipped';
      await message.emit(row);
      return 'emitted';
    },
    { requireOutput: false },
  );
  const { id } = await bus.enqueue(Reports, 1);
  expect(await bus.job(Reports, id).result({ timeoutMs: 4_000 })).toBe(jobStore ? 'emitted' : 'skipped');
  const [inSet, deduplicated] = await Promise.allSettled([
    bus.enqueue(Reports, 2, { set: 'all' }),
    bus.enqueue(Reports, 3, { dedupeId: 'once', dedupeMs: 1_000 }),
  ]);
  expect(await bus.supports(Reports, 'jobStore')).toBe(inSet.status === 'fulfilled');
  expect(await bus.supports(Reports, 'dedupeMs')).toBe(deduplicated.status === 'fulfilled');
  expect(await bus.supports(queue('untracked', json()), 'output')).toBe(false);
});

it('a worker requires output by default', async () => {
  await start(false);
  await expect(bus.work(Reports, () => '').ready()).rejects.toMatchObject({ code: 'UNSUPPORTED' });
});

it('supports rejects a topic and an unknown feature', async () => {
  await start(true);
  await expect(bus.supports(topic('events', json()) as never, 'output')).rejects.toThrow('needs a queue');
  await expect(bus.supports(Reports, 'sets' as never)).rejects.toThrow('jobStore, dedupeMs, output, got "sets"');
});
