// The lists of the CLI and the console keep what they can read while a topic that all queues share is offline.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { json, queue } from '@trunkline/bus';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import type { Overview } from '../../../../libs/console/src/overview/api-types.js';
import type { QueueList } from '../../../../libs/console/src/queues/api-types.js';
import { type TestConsole, startTestConsole } from '../../../../libs/console/test/console-client.js';
import { Resources, WAIT_MS, eventually } from '../../../../libs/console/test/overview-scenario.js';

const Mails = queue('mails', json(), { partitions: 1 });

const resources = new Resources();
let api: TestConsole;
let cli: TestCli;
afterAll(() => resources.close(), WAIT_MS);

// The pauses and some partitions of `__consumer_offsets` are on a broker that is stopped.
beforeAll(async () => {
  const set = { 'offsets.topic.replication.factor': '1' };
  const cluster = resources.add(await EmbeddedCluster.start({ nodes: 3, memory: true, set }));
  const node = cluster.nodes.find((id) => id !== cluster.controller)!;
  const engine = cluster.kafka();
  const bus = resources.service('shop', engine);
  await bus.start();
  const admin = engine.native().admin();
  (await admin.topics.create([{ name: 'trunkline.pauses', assignments: [[node]] }])).check();
  await admin.groups.describe(['any']); // Creates `__consumer_offsets`.
  const worker = bus.work(Mails, () => {});
  await worker.ready();
  await bus.enqueue(Mails, 1, { delayMs: 3_600_000 });
  await bus.drain(5_000);
  await cluster.stop(node);
  cli = new TestCli(() => cluster.bootstrap);
  api = resources.add(await startTestConsole({ engine: cluster.kafka() }));
}, 2 * WAIT_MS);

it('lists the queues in the console, and says what is unknown', async () => {
  const { queues, warnings } = await api.get<QueueList>('/queues');
  expect(queues.map(({ name, delayed, isPaused }) => [name, delayed, isPaused])).toEqual([['mails', 1, undefined]]);
  expect(warnings).toEqual([
    expect.stringContaining('__consumer_offsets'),
    expect.stringContaining('trunkline.pauses'),
  ]);
  await eventually<Overview>(api, '/overview', ({ unchecked, totals }) => {
    expect(unchecked).toContainEqual({ area: 'Queues', reason: warnings![0] });
    expect(totals.waitingJobs).toBeUndefined();
  });
});

it.each([
  ['queues list', [{ queue: 'mails', open: 0, sharing: 'leases', workers: 0, delayed: 1, dead: 0 }]],
  ['groups list', [expect.objectContaining({ group: 'mails.workers' })]],
  ['schedules list', []],
])('prints what "%s" could read', async (command, expected) => {
  const { stdout, stderr, code } = await cli.run([...command.split(' '), '--output', 'json', '--timeout', '5s']);
  expect(JSON.parse(stdout)).toEqual(expected);
  expect({ code, stderr }).toEqual(
    expected.length === 0 ? { code: 0, stderr: '' } : { code: 1, stderr: expect.stringContaining('is offline') },
  );
});

it('lists the remaining groups in the console', async () => {
  expect(await api.get('/cluster')).toMatchObject({ isGroupListPartial: true });
  expect(await api.get('/cluster/groups')).toMatchObject({ items: [{ name: 'mails.workers' }] });
});
