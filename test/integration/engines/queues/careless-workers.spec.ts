import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import {
  type TestProcess,
  describeUnless,
  freePort,
  startBrokerProcess,
  startProcess,
  startRedis,
  until,
  whyLeftOut,
} from '@trunkline/test-support';

const GRACE_MS = 3_000;
const WAIT_MS = 40_000;

async function brokerServer() {
  const [port, folder] = [await freePort(), mkdtempSync(join(tmpdir(), 'trunkline-careless-'))];
  const brokers = [`127.0.0.1:${port}`];
  let broker = await startBrokerProcess(port, folder);
  return {
    worker: { engineName: 'kafka', engineOptions: { brokers, graceMs: GRACE_MS } },
    engine: () => kafka({ brokers }),
    kill: () => broker.kill(),
    start: async () => void (broker = await startBrokerProcess(port, folder)),
    close: () => broker.kill().then(() => rmSync(folder, { recursive: true })),
  };
}

async function redisServer() {
  const server = await startRedis();
  return {
    worker: { engineName: 'redis', engineOptions: { url: server.url, graceMs: GRACE_MS } },
    engine: () => redis({ url: server.url }),
    kill: () => server.kill(),
    start: () => server.start(),
    close: () => server.close(),
  };
}

function testWorkers(startServer: typeof brokerServer | typeof redisServer) {
  let server: Awaited<ReturnType<typeof startServer>>;
  let bus: Bus;
  let count = 0;
  const workers: TestProcess[] = [];
  const contract = () => queue(`jobs-${count}`, json<object>(), { tracked: true });
  const enqueue = (id: string, job: object) => bus.enqueue(contract(), job, { id });
  const result = (id: string) => bus.job(contract(), id).result({ timeoutMs: WAIT_MS });
  const events = () => workers.flatMap(({ lines }) => lines.filter((line) => /^(start|abort) /.test(line))).toSorted();
  const seen = (event: string) => until(event, () => events().includes(event), WAIT_MS);
  const finish = () => workers.forEach(({ child }) => child.kill('SIGUSR2'));
  const startWorker = (workOptions: object = { leaseMs: 60_000 }) => {
    const options = JSON.stringify({ ...server.worker, name: contract().name, workOptions });
    return startProcess('test/integration/engines/queues/careless-worker.mjs', [options], {}, (one) =>
      workers.push(one),
    );
  };

  beforeAll(async () => {
    server = await startServer();
    bus = new Bus({ service: 'api', engine: server.engine(), clock: nodeClock, random: nodeRandom });
    await bus.start();
  });
  beforeEach(() => void count++);
  afterEach(() => Promise.all(workers.splice(0).map((worker) => worker.kill())));
  afterAll(() => bus.close().then(server.close));

  it('runs a job once that blocks repeatedly, for longer than leaseMs in total', async () => {
    await Promise.all([startWorker({ leaseMs: 5_000 }), startWorker({ leaseMs: 5_000 })]);
    await enqueue('render', { blocksMs: [3_500, 3_500] });
    await result('render');
    expect(events()).toEqual(['start render 1']);
  });

  it.each([1, 16])(
    'accepts the outcome of a job that exceeds leaseMs in its only worker, with %i slots',
    async (concurrency) => {
      await startWorker({ leaseMs: 1_000, concurrency });
      await enqueue('render', { blocksMs: [2_500] });
      await result('render');
      expect(events()).toEqual(['start render 1']);
    },
  );

  it('completes a job that exceeds leaseMs in every worker', async () => {
    await Promise.all([startWorker({ leaseMs: 1_000 }), startWorker({ leaseMs: 1_000 })]);
    await enqueue('render', { blocksMs: [2_500], readsSignal: true });
    await result('render');
    expect(events().filter((event) => event.startsWith('start')).length).toBeLessThanOrEqual(3);
  });

  it('repeats only the job that read its signal when the server is down beyond the grace period', async () => {
    await Promise.all([startWorker(), startWorker()]);
    await enqueue('careless', { waits: true });
    await enqueue('careful', { waits: true, readsSignal: true });
    await Promise.all([seen('start careless 1'), seen('start careful 1')]);
    await server.kill();
    await seen('abort careful');
    finish();
    await server.start();
    await Promise.all([result('careless'), result('careful')]);
    expect(events()).toEqual(['abort careful', 'start careful 1', 'start careful 2', 'start careless 1']);
  });

  it('keeps the permit of a frozen worker, and returns it after the grace period once the worker is killed', async () => {
    const options = { leaseMs: 600_000, globalConcurrency: 1, concurrency: 1 };
    const first = await startWorker(options);
    await enqueue('import', { waits: true });
    await seen('start import 1');
    await startWorker(options);
    first.child.kill('SIGSTOP');
    await enqueue('export', {});
    await new Promise((resolve) => setTimeout(resolve, 2 * GRACE_MS));
    expect(events()).toEqual(['start import 1']);
    await first.kill();
    await seen('start import 2');
  });

  it("restarts a killed worker's job after the grace period, without waiting for leaseMs", async () => {
    const first = await startWorker({ leaseMs: 600_000 });
    await enqueue('import', { waits: true });
    await seen('start import 1');
    await startWorker();
    const killedMs = performance.now();
    await first.kill();
    await seen('start import 2');
    expect(performance.now() - killedMs).toBeGreaterThanOrEqual(GRACE_MS);
    expect(await bus.job(contract(), 'import').status()).toMatchObject({ attempt: 2 });
  });
}

describe("Trunkline's broker", () => testWorkers(brokerServer));
describeUnless(whyLeftOut('redis-server'), 'Redis', () => testWorkers(redisServer));
