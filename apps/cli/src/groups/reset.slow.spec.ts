import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { TestCli } from '../in-process.js';

const WAIT_MS = 30_000;

let broker: EmbeddedBroker;
let bus: Bus;
const cli = new TestCli(() => broker.bootstrap);
const reset = (name: string, ...args: string[]) => cli.run(['groups', 'reset', `${name}.workers`, ...args, '--yes']);
const refused = { code: 1, stderr: expect.stringContaining('is a tracked queue') };

beforeAll(async () => {
  broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
  const engine = kafka({ brokers: [broker.bootstrap] });
  bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  await bus.start();
}, WAIT_MS);
afterAll(async () => {
  await bus.close();
  await broker.close();
}, WAIT_MS);

/** A queue on partitions without a worker. Its first job is finished, and its second is waiting. */
async function stoppedQueue(name: string, tracked: boolean) {
  const contract = queue(name, json<string>(), { tracked, sharing: 'partitions', partitions: 1 });
  const seen: string[] = [];
  const workUntil = async (last: string) => {
    const worker = bus.work(contract, (job) => void seen.push(job));
    await until(`${last} has run`, () => seen.includes(last), WAIT_MS);
    await worker.close();
  };
  await bus.enqueue(contract, 'first');
  await workUntil('first');
  await bus.enqueue(contract, 'second');
  return { seen, workUntil };
}

describe('groups reset of a queue on partitions', () => {
  it('does not skip the jobs of a tracked queue, but moves its workers back', async () => {
    const { seen, workUntil } = await stoppedQueue('reports', true);
    expect(await reset('reports', '--to', 'latest')).toMatchObject(refused);
    expect(await reset('reports', '--to', '2')).toMatchObject(refused);
    expect(await reset('reports', '--to', 'latest', '--dry-run')).toMatchObject({ ...refused, code: 0 });
    await workUntil('second');
    expect(seen).toEqual(['first', 'second']);
    expect(await reset('reports', '--to', 'latest')).toMatchObject({ code: 0 });
    expect(await reset('reports', '--to', '1')).toMatchObject({ code: 0 });
  }, 60_000);

  it('does not skip the jobs of a tracked queue that has never had a worker', async () => {
    await bus.enqueue(queue('exports', json<string>(), { tracked: true, sharing: 'partitions' }), 'first');
    expect(await reset('exports', '--topic', 'exports', '--to', 'latest')).toMatchObject(refused);
    expect(await reset('exports', '--topic', 'exports', '--to', 'earliest')).toMatchObject({ code: 0 });
  }, 60_000);

  it('skips the jobs of an untracked queue', async () => {
    await stoppedQueue('mail', false);
    const changes = await cli.json('groups', 'reset', 'mail.workers', '--to', 'latest', '--yes');
    expect(changes).toMatchObject([{ moves: [{ from: 1, to: 2 }] }]);
  }, 60_000);
});

describe("consume in the workers' group of a queue on partitions", () => {
  const consume = (name: string) => cli.run(['consume', name, '--group', `${name}.workers`, '--value-only', '--yes']);

  it('does not take the jobs of a tracked queue', async () => {
    const { seen, workUntil } = await stoppedQueue('invoices', true);
    expect(await consume('invoices')).toMatchObject({ ...refused, stdout: '' });
    await workUntil('second');
    expect(seen).toEqual(['first', 'second']);
  }, 60_000);

  it('takes the jobs of an untracked queue', async () => {
    await stoppedQueue('texts', false);
    expect(await consume('texts')).toMatchObject({ code: 0, stdout: '"second"\n' });
  }, 60_000);
});
