import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, Reject, json, queue } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { TestCli } from '../in-process.js';

const Reports = queue('reports', json<string>(), { tracked: true, result: json<string>(), partitions: 1 });
let broker: EmbeddedBroker;
let bus: Bus;
let isBroken = true;
const cli = new TestCli(() => broker.bootstrap);

beforeAll(async () => {
  broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
  bus = new Bus({
    service: 'app',
    engine: kafka({ brokers: [broker.bootstrap] }),
    clock: nodeClock,
    random: nodeRandom,
  });
  bus.declare([queue('plain', json())]);
  bus.work(Reports, (input) => {
    if (isBroken) throw new Reject('no\u001b[31m paper');
    return input;
  });
  await bus.start();
});
afterAll(async () => {
  await bus.close();
  await broker.close();
});

it('lists, shows, retries, runs, cancels and purges jobs', async () => {
  await bus.enqueue(Reports, 'A', { id: 'a' });
  await Promise.all(['b', 'c', 'd'].map((id) => bus.enqueue(Reports, id, { id, delayMs: 3_600_000 })));
  await expect(bus.job(Reports, 'a').result()).rejects.toThrow('paper');
  isBroken = false;
  expect(await cli.json('jobs', 'list', 'reports', '--state', 'delayed', '--after', 'b')).toMatchObject([
    [{ id: 'c' }, { id: 'd' }],
  ]);
  expect(await cli.output('jobs', 'show', 'reports', 'a')).toContain('REJECTED: no\\u001b[31m paper');
  await cli.output('jobs', 'retry', 'reports', 'a');
  await cli.output('jobs', 'run-now', 'reports', 'b');
  expect(await Promise.all(['a', 'b'].map((id) => bus.job(Reports, id).result()))).toEqual(['A', 'b']);
  await cli.output('jobs', 'cancel', 'reports', 'c', '--yes');
  expect(await cli.json('queues', 'purge', 'reports', '--yes')).toEqual([{ queue: 'reports', cancelled: 1 }]);
});

it('erases a tenant, but only after a confirmation', async () => {
  for (const tenant of ['ada', 'bob']) await bus.enqueue(Reports, tenant, { tenant, delayMs: 3_600_000 });
  const erase = ['tenants', 'erase', 'reports', 'ada'];
  expect(await cli.run(erase)).toMatchObject({ code: 1, stderr: expect.stringContaining('pass --yes') });
  expect(await cli.json(...erase, '--yes')).toEqual([
    { queue: 'reports', tenant: 'ada', schedules: 0, jobs: 1, deadLetters: 0 },
  ]);
  expect((await bus.jobs(Reports).tenants()).items).toMatchObject([{ name: 'bob' }]);
});

it.each([
  [['jobs', 'list', 'plain'], 'plain is not a tracked queue'],
  [['tenants', 'erase', 'plain', 'ada', '--yes'], 'plain is not a tracked queue'],
  [['jobs', 'retry', 'reports', 'unknown'], 'reports has no job unknown'],
  [['queues', 'purge', 'reports'], 'pass --yes'],
])('%j fails', async (args, error) => {
  // An empty queue is known to be untracked only after the first announcement.
  await until('it fails', async () => (await cli.run(args)).code !== 0, 10_000);
  expect(await cli.run(args)).toMatchObject({ code: 1, stderr: expect.stringContaining(error) });
});
