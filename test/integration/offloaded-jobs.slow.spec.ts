import { afterEach, expect, it } from '@jest/globals';
import { Bus, fixed, json, queue } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const Drafts = queue('drafts', json<string>(), { tracked: true, output: json<string>(), result: json<boolean>() });
const IDS = Array.from({ length: 40 }, (_, index) => `job-${10 + index}`);
const wordsOf = (id: string): string[] => Array.from({ length: 1_100 }, (_, at) => `${id} ${at}`);
const textOf = (id: string, length: number): string => `${id} é`.padEnd(length, '.');

let broker: EmbeddedBroker;
let buses: Bus[] = [];
afterEach(async () => {
  await Promise.all(buses.map((bus) => bus.close()));
  await broker.close();
});

it('serves and resumes jobs whose output, checkpoints and errors are many times the memory of the store', async () => {
  broker = await EmbeddedBroker.start({ memory: true, set: { 'trunkline.job.store.max.bytes': '200000' } });
  buses = [1, 2].map(
    () => new Bus({ service: 'drafts', engine: broker.engine(), clock: nodeClock, random: nodeRandom }),
  );
  for (const worker of buses) {
    worker.work(
      Drafts,
      async (id, message) => {
        if (message.attempt > 1) return message.checkpoint === textOf(id, 60_000);
        await message.progress(textOf(id, 900));
        await Promise.all(wordsOf(id).map((word) => message.emit(word)));
        await message.saveCheckpoint(textOf(id, 60_000));
        throw new Error(textOf(id, 400));
      },
      { retry: { attempts: 2, backoff: fixed(3_600_000) } },
    );
    await worker.start();
  }
  const bus = buses[0]!;
  await Promise.all(IDS.map((id) => bus.enqueue(Drafts, id, { id })));
  await until(
    'all jobs have failed once',
    async () => (await bus.jobs(Drafts).counts()).retrying === IDS.length,
    60_000,
  );
  await bus.enqueue(Drafts, 'later', { id: 'later', delayMs: 3_600_000 });

  const expected = IDS.map((id) => {
    const error = { text: expect.stringContaining(textOf(id, 400)) };
    return { id, error, progress: textOf(id, 900) };
  });
  expect((await bus.jobs(Drafts).list({ state: 'retrying' })).jobs).toMatchObject(expected);
  const jobs = IDS.map((id) => bus.job(Drafts, id));
  expect(await Promise.all(jobs.map((job) => job.status()))).toMatchObject(expected);

  await Promise.all(jobs.map((job) => job.runNow()));
  expect(await Promise.all(jobs.map((job) => job.result()))).toEqual(IDS.map(() => true));
  const output: string[] = [];
  for await (const event of jobs[0]!.watch()) if (event.type === 'output') output.push(event.value);
  expect(output).toEqual(wordsOf(IDS[0]!));
}, 90_000);
