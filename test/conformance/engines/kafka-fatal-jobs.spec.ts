import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, type DeadLetter, queue, text } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import {
  type ApacheKafka,
  type TestProcess,
  apacheKafkaVersion,
  describeUnless,
  freePort,
  startApacheKafka,
  startProcess,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { startTrunkline } from './trunkline-process.js';

const WORKER = 'test/conformance/engines/kafka-worker.mjs';
const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) + 120;
const WAIT_MS = 120_000;
/** Covers one unrecorded crash, one while the job runs among others, and the crashes that count as its attempts. */
const MAX_CRASHES = 8;
const SHORT_SESSIONS = { 'group.min.session.timeout.ms': '1000', 'group.initial.rebalance.delay.ms': '0' };

interface Outcome {
  /** The number of workers that crashed. */
  readonly crashes: number;
  readonly deadLetters: readonly (readonly [job: string, code: string])[];
}

/** Runs two workers, replacing each one that crashes, until the fatal job is dead-lettered and the rest are done. */
async function runWorkers(bootstrap: string, mode = ''): Promise<Outcome> {
  const Jobs = queue(`fatal${mode}`, text(), { partitions: 2 });
  const bus = new Bus({
    service: 'front',
    engine: kafka({ brokers: [bootstrap] }),
    clock: nodeClock,
    random: nodeRandom,
  });
  const workers: TestProcess[] = [];
  const startWorker = async (): Promise<void> =>
    void workers.push(await startProcess(WORKER, [bootstrap, Jobs.name, mode]));
  const hasExited = ({ child }: TestProcess): boolean => child.exitCode !== null || child.signalCode !== null;
  const isDone = (job: string): boolean => workers.some(({ lines }) => lines.includes(`done ${job}`));
  const listDeadLetters = async (): Promise<DeadLetter[]> => {
    const found = [];
    for await (const letter of bus.deadLetters(`${Jobs.name}.workers`).list()) found.push(letter);
    return found;
  };
  try {
    await bus.start();
    const jobs = Array.from({ length: 40 }, (_, index) => (index === 20 ? 'fatal' : `good-${index}`));
    for (const job of jobs) await bus.enqueue(Jobs, job, { key: job });
    await Promise.all([startWorker(), startWorker()]);
    let crashes = 0;
    await until(
      'the fatal job is dead-lettered and all others are done',
      async () => {
        for (const dead = workers.filter(hasExited).length; crashes < dead; crashes++) await startWorker();
        return jobs.every((job) => job === 'fatal' || isDone(job)) && (await listDeadLetters()).length > 0;
      },
      WAIT_MS,
    );
    const summaries = (await listDeadLetters()).map(
      ({ value, error }) => [Buffer.from(value ?? []).toString(), error.code] as const,
    );
    return { crashes, deadLetters: summaries };
  } finally {
    await Promise.all(workers.map((worker) => worker.kill()));
    await bus.close();
  }
}

function expectDeadLettered({ crashes, deadLetters }: Outcome): void {
  expect(deadLetters).toEqual([['fatal', 'HANDLER_FAILED']]);
  expect(crashes).toBeGreaterThanOrEqual(5);
  expect(crashes).toBeLessThanOrEqual(MAX_CRASHES);
}

const TITLE = 'only the job that crashes its workers is dead-lettered';

it(`${TITLE}: Trunkline`, async () => {
  const server = await startTrunkline(await freePort(), SHORT_SESSIONS);
  try {
    expectDeadLettered(await runWorkers(server.bootstrap));
  } finally {
    await server.close();
  }
}, 200_000);

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), `${TITLE}: Apache Kafka`, () => {
  let server: ApacheKafka;
  beforeAll(async () => {
    server = await startApacheKafka({ port: PORT, properties: SHORT_SESSIONS });
  }, WAIT_MS);
  afterAll(() => server?.close(), WAIT_MS);

  it.each(['', 'transactional'])(
    '%s',
    async (mode) => expectDeadLettered(await runWorkers(server.bootstrap, mode)),
    200_000,
  );
});
