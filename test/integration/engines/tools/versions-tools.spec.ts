// The CLI and the console's API on contracts with versions.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Bus, Reject, every, queue, topic } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { fileURLToPath } from 'node:url';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import { type TestConsole, startBus, startTestConsole } from '../../../../libs/console/test/console-client.js';
import { Bills, Refund, Usage, V1 } from '../../../cli/versioned-contracts.js';

const WAIT_MS = 30_000;
const [OldUsage, OldBills] = [topic('usage', V1, { partitions: 1 }), queue('bills', V1, { tracked: true })];
const contracts = ['--contracts', fileURLToPath(new URL('../../../cli/versioned-contracts.ts', import.meta.url))];

async function startBroker() {
  const broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
  return { url: broker.bootstrap, close: () => broker.close() };
}

let server: Awaited<ReturnType<typeof startBroker>>;
let app: Bus;
let old: Bus;
let api: TestConsole;
const cli = new TestCli(() => server.url);

/** The worker rejects a job with 0 units. */
const billed = new Map<string, unknown>();
function bill(payload: { units: number }, { jobId }: { jobId: string }): void {
  if (payload.units === 0) throw new Reject('no units');
  billed.set(jobId, payload);
}

async function billedFor(id: string): Promise<unknown> {
  await until(`${id} is billed`, () => billed.has(id), WAIT_MS);
  return billed.get(id);
}

async function addFailed(id: string, version: 1 | 2): Promise<void> {
  await (version === 1 ? old.enqueue(OldBills, { calls: 0 }, { id }) : app.enqueue(Bills, { units: 0 }, { id }));
  await until(`${id} has failed`, async () => (await app.job(Bills, id).status())?.state === 'failed', WAIT_MS);
}

function useServer(isBroker: boolean): void {
  beforeAll(async () => {
    billed.clear();
    server = await (isBroker ? startBroker() : startRedis());
    const connect = () => (isBroker ? kafka({ brokers: [server.url] }) : redis({ url: server.url }));
    const announcements = { intervalMs: 200 };
    app = await startBus(connect(), { service: 'api', announcements });
    await Promise.all([app.work(Bills, bill).ready(), app.work(Refund, bill).ready()]);
    await app.publish(Usage, { units: 1 });
    old = await startBus(connect(), { service: 'billing', announcements });
    await old.subscribe(OldUsage, () => {}, { from: 'earliest' }).ready();
    await old.publish(OldUsage, { calls: 2 });
    api = await startTestConsole({ engine: connect() });
    const isNamed = async () => JSON.stringify(await api.get('/services/billing')).includes('a message has version 2');
    await until('the console names the version', isNamed, WAIT_MS);
    await until('both contracts', async () => (await api.get<unknown[]>('/messages/contracts')).length === 2, WAIT_MS);
  }, 2 * WAIT_MS);
  afterAll(async () => {
    await api?.close();
    await Promise.all([app?.close(), old?.close()]);
    await server?.close();
  }, WAIT_MS);
}

function theCli(): void {
  it('produces the newest version of a contract, and shows the version of each message', async () => {
    await cli.json('produce', 'usage', '{"units":3}', ...contracts);
    await cli.json('produce', 'usage', '{"calls":4}');
    const consume = ['consume', 'usage', '-n', '4'];
    expect((await cli.json(...consume)).map(({ version }) => version)).toEqual([2, undefined, 2, undefined]);
    expect(await cli.output(...consume)).toMatch(/ {2}\(version 2\) \{"units":1\}\n.* - {2}\{"calls":2\}/);
  });

  it('corrects a job in its stored version, or with contracts in the newest', async () => {
    await Promise.all([addFailed('a1', 1), addFailed('a2', 2), addFailed('b1', 1)]);
    const show = async (id: string, ...more: string[]) =>
      (await cli.json('jobs', 'show', 'bills', id, '--payload', ...more))[0];
    expect(await show('a2')).toMatchObject({ payload: '{"units":0}', payloadVersion: 2 });
    expect(await show('b1', ...contracts)).toMatchObject({ payload: '{"units":0}', payloadVersion: 2 });
    expect(await cli.output('dead', 'show', 'bills.workers')).toContain('(version 2) {"units":0}');
    await cli.json('jobs', 'retry', 'bills', 'a1', '--payload', '{"calls":1}');
    await cli.json('jobs', 'retry', 'bills', 'a2', '--payload', '{"units":2}');
    await cli.json('jobs', 'retry', 'bills', 'b1', '--payload', '{"units":3}', ...contracts);
    expect(await Promise.all(['a1', 'a2', 'b1'].map(billedFor))).toEqual([{ units: 1 }, { units: 2 }, { units: 3 }]);
  });

  it('edits a schedule in its stored version, or with contracts in the newest', async () => {
    await old.schedules(OldBills).set('s', { recurrence: every(365 * 86_400_000), payload: { calls: 1 } });
    const edit = async (...more: string[]): Promise<unknown> => {
      const [{ payloadVersion }] = await cli.json('schedules', 'edit', 'bills', 's', '--payload', ...more);
      return { payloadVersion, payload: (await app.schedules(Bills).get('s'))?.payload };
    };
    expect(await edit('{"calls":2}')).toEqual({ payloadVersion: undefined, payload: { units: 2 } });
    expect(await edit('{"units":3}', ...contracts)).toEqual({ payloadVersion: 2, payload: { units: 3 } });
    expect(await edit('{"units":4}')).toEqual({ payloadVersion: 2, payload: { units: 4 } });
  });
}

function theConsole(): void {
  it('sends the newest version that a service announces, and shows it', async () => {
    await api.post('/messages/send', { contract: 'usage', payload: '{"units":5}' });
    const { payload, message } = (await Array.fromAsync(app.history(Usage))).at(-1)!;
    expect(payload).toEqual({ units: 5 });
    expect(await api.get(`/messages/record?channel=usage&partition=0&offset=${message.offset}`)).toMatchObject({
      version: 2,
    });
    const { jobId } = await api.post('/messages/send', { contract: 'bills', kind: 'refund', payload: '{"units":6}' });
    expect(await billedFor(jobId as string)).toEqual({ units: 6 });
  });

  it('corrects a job in its stored version', async () => {
    await Promise.all([addFailed('c1', 1), addFailed('c2', 2)]);
    await api.post('/queues/bills/job/correct', { id: 'c1', payload: '{"calls":7}', confirm: true });
    await api.post('/queues/bills/job/correct', { id: 'c2', payload: '{"units":8}', confirm: true });
    expect(await Promise.all(['c1', 'c2'].map(billedFor))).toEqual([{ units: 7 }, { units: 8 }]);
  });
}

function tools(isBroker: boolean): void {
  useServer(isBroker);
  describe('the CLI', theCli);
  describe('the console', theConsole);
}

describe('on the broker', () => tools(true));
describeUnless(whyLeftOut('redis-server'), 'on Redis', () => tools(false));
