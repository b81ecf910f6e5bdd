import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { Bus, type BusOptions, call, combined, exponential, json, queue, topic } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, freePort, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import { afterTest, scratch } from '../../../e2e/backup/fixture.js';

const Orders = topic('orders', json<string>());
const Mail = queue('mail', json<string>(), { tracked: true });
const Price = call('price', { request: json<string>(), reply: json<number>(), timeoutMs: 1_000 });
const TIMEOUTS = { requestTimeoutMs: 1_000, deliveryTimeoutMs: 2_000 };
const retry = { attempts: 3, backoff: exponential(100, 200) };
/** Long enough for the remaining attempts to fail, if they ran. */
const OUTAGE_MS = 6_000;
const WAIT_MS = 60_000;
jest.setTimeout(180_000);

describeUnless(whyLeftOut('redis-server'), 'combined, in outages and moves', () => {
  let rest: Awaited<ReturnType<typeof startRedis>>;
  let broker: EmbeddedBroker;
  let startBroker: () => Promise<unknown>;
  let address: string;
  const buses: Bus[] = [];

  beforeEach(async () => {
    address = `127.0.0.1:${await freePort()}`;
    const options = { dataDir: scratch()('broker'), listeners: `PLAINTEXT://${address}` };
    startBroker = async () => (broker = await EmbeddedBroker.start(options));
    [rest] = await Promise.all([startRedis(), startBroker()]);
    afterTest(() => Promise.all([rest.close(), broker.close()]));
  });
  afterEach(() => Promise.all(buses.splice(0).map((bus) => bus.close())));

  /** Only the server that will fail has short timeouts. */
  const engineFor = (failing?: 'topics' | 'rest') =>
    combined({
      topics: kafka({ brokers: [address], ...(failing === 'topics' && TIMEOUTS) }),
      rest: redis({ url: rest.url, ...(failing === 'rest' && TIMEOUTS) }),
    });

  async function start(register: (bus: Bus) => unknown, options: Partial<BusOptions> = {}) {
    const engine = options.engine ?? engineFor();
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, ...options });
    buses.push(bus);
    bus.declare([Orders, Mail]);
    register(bus);
    await bus.start();
    return bus;
  }

  const total = (counter: 'retried' | 'deadLettered' | 'expired') =>
    buses.flatMap((bus) => bus.health().lanes).reduce((sum, handler) => sum + handler[counter], 0);

  it('keeps the events whose handlers need Redis, in order, while other keys run', async () => {
    const [runs, done]: [string[], string[]] = [[], []];
    const register = (bus: Bus) => {
      const handle = async (name: string) => {
        runs.push(name);
        if (name === 'call') await bus.request(Price, name);
        if (name === 'job') await bus.enqueue(Mail, name);
        if (name === 'wrapped')
          await bus.enqueue(Mail, name).catch((cause) => Promise.reject(new Error('', { cause })));
        if (name === 'bug') throw new Error('unrelated');
        done.push(name);
      };
      bus.respond(Price, () => 1);
      bus.subscribe(Orders, handle, { retry: { attempts: 3, backoff: exponential(1_000, 2_000) } });
    };
    const startInstance = () => start(register, { engine: engineFor('rest') });
    const [bus] = await Promise.all([startInstance(), startInstance()]);
    await bus.publish(Orders, 'first');
    await until('the group runs', () => done.pop(), WAIT_MS);

    await rest.kill();
    for (const name of ['call', 'job', 'wrapped']) await bus.publish(Orders, name, { key: name });
    await until('they have failed', () => total('retried') >= 3, WAIT_MS);
    await bus.publish(Orders, 'next', { key: 'job' });
    for (const name of ['plain', 'bug']) await bus.publish(Orders, name, { key: name });
    await until('the unrelated error is final', () => total('deadLettered') >= 1, WAIT_MS);
    await sleep(OUTAGE_MS);
    expect({ runs: runs.toSorted().join(), done, status: bus.health().status }).toEqual({
      runs: 'bug,bug,bug,call,first,job,plain,wrapped',
      done: ['plain'],
      status: 'down',
    });

    await rest.start();
    await until('all have finished', () => done.length === 5, WAIT_MS);
    expect(done.filter((name) => ['job', 'next'].includes(name))).toEqual(['job', 'next']);
    expect(total('deadLettered')).toBe(1);
  });

  it('keeps the batches of a large backlog in an instance that has not yet connected to Redis', async () => {
    const done: string[] = [];
    await rest.kill();
    const register = (bus: Bus) => {
      const handle = async (names: readonly string[]) => void (await bus.enqueue(Mail, 'digest'), done.push(...names));
      bus.subscribe(Orders, handle, { retry, concurrency: 32, batch: { size: 100, waitMs: 50 } });
    };
    const bus = await start(register, { engine: engineFor('rest'), connectInBackground: true });
    await until('the broker is connected', () => bus.publish(Orders, 'first').then(() => true), WAIT_MS);
    await Promise.all(Array.from({ length: 2_999 }, (_, at) => bus.publish(Orders, `${at}`, { key: `${at}` })));
    await until('a batch has failed', () => total('retried') > 0, WAIT_MS);
    await sleep(2 * OUTAGE_MS);

    await rest.start();
    await until('all have ended', () => done.length + total('deadLettered') >= 3_000, WAIT_MS);
    expect({ done: done.length, distinct: new Set(done).size }).toEqual({ done: 3_000, distinct: 3_000 });
  });

  it('keeps the jobs that publish, until a cancellation, an expiry or a shutdown', async () => {
    const runs: string[] = [];
    const work = (bus: Bus) => bus.work(Mail, (name) => (runs.push(name), bus.publish(Orders, name)), { retry });
    const sender = await start(() => {});
    const worker = await start(work, { engine: engineFor('topics') });
    const stateOf = async (id: string) => (await sender.job(Mail, id).status())?.state;

    await broker.close();
    for (const id of ['kept', 'cancelled']) await sender.enqueue(Mail, id, { id });
    await sender.enqueue(Mail, 'expired', { expiresAt: new Date(Date.now() + OUTAGE_MS) });
    await sender.enqueue(Mail, 'once', { id: 'once', retry: { attempts: 1 } });
    await until('one has expired', () => total('expired') === 1, WAIT_MS);
    await sender.job(Mail, 'cancelled').cancel();
    await until('one is cancelled', async () => (await stateOf('cancelled')) === 'cancelled', WAIT_MS);
    await worker.drain();
    expect({ runs: runs.toSorted().join(), once: await stateOf('once') }).toEqual({
      runs: 'cancelled,expired,kept,once',
      once: 'failed',
    });

    await startBroker();
    await start(work);
    await until('the job has finished', async () => (await stateOf('kept')) === 'completed', 20_000);
    expect(runs.slice(4)).toEqual(['kept']);
  });

  it('carries pauses over from Redis alone, and reports the topic that is still published there', async () => {
    const old = await start(() => {}, { engine: redis({ url: rest.url }) });
    await old.enqueue(Mail, 'waiting');
    await new TestCli(() => `${address},${rest.url}`).output('queues', 'pause', 'mail');
    const script = await start(() => {}, { service: 'script' });
    await script.group(Orders, 'shop').pause();
    await script.publish(Orders, 'early');
    const runs: string[] = [];
    const run = (name: string) => void runs.push(name);
    const register = (bus: Bus) => [bus.subscribe(Orders, run), bus.work(Mail, run)];
    const moved = await start(register);
    await old.publish(Orders, 'stranded');
    expect(await until('it is reported', () => moved.health().notices, WAIT_MS)).toEqual([
      expect.stringContaining('topic orders still receives events on the redis engine'),
    ]);
    const later = await start(register);
    await sleep(3_000); // Its first check runs after a second.
    expect({ runs, notices: later.health().notices }).toEqual({ runs: [], notices: undefined });
    await script.group(Orders, 'shop').resume();
    await until('the group runs', () => runs.includes('early'), WAIT_MS);
  });

  it('fails doctor while Redis is unreachable, and still checks the brokers', async () => {
    const cli = new TestCli(() => `${address},${rest.url}`);
    expect(await cli.run(['doctor'])).toMatchObject({ code: 0, stdout: expect.stringContaining('Redis responds') });
    await rest.kill();
    expect(await cli.run(['doctor'])).toMatchObject({ code: 1, stdout: expect.stringMatching(/Redis.*ECONNREFUSED/) });
    expect((await cli.run(['doctor'])).stdout).toContain('quorum');
  });
});
