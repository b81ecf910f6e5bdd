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
} from '@trunkline/testing';
import { startTrunkline } from './trunkline-process.js';

const WORKER = 'test/conformance/engines/kafka-worker.mjs';
const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) + 120;
const WAIT_MS = 120_000;
/** One that nobody recorded, one among others, and those that count. */
const DEATHS_MAX = 8;
const SHORT_SESSIONS = { 'group.min.session.timeout.ms': '1000', 'group.initial.rebalance.delay.ms': '0' };

interface Outcome {
  /** Workers that died. */
  readonly deaths: number;
  readonly deadLetters: readonly (readonly [job: string, code: string])[];
}

/** Two workers, each of which is started again when it has died, until the fatal job is given up and all others are done. */
async function workThrough(bootstrap: string, mode = ''): Promise<Outcome> {
  const Jobs = queue(`fatal${mode}`, text(), { partitions: 2 });
  const bus = new Bus({
    service: 'front',
    engine: kafka({ brokers: [bootstrap] }),
    clock: nodeClock,
    random: nodeRandom,
  });
  const workers: TestProcess[] = [];
  const work = async (): Promise<void> => void workers.push(await startProcess(WORKER, [bootstrap, Jobs.name, mode]));
  const hasDied = ({ child }: TestProcess): boolean => child.exitCode !== null || child.signalCode !== null;
  const isDone = (job: string): boolean => workers.some(({ lines }) => lines.includes(`done ${job}`));
  const letters = async (): Promise<DeadLetter[]> => {
    const found = [];
    for await (const letter of bus.deadLetters(`${Jobs.name}.workers`).list()) found.push(letter);
    return found;
  };
  try {
    await bus.start();
    const jobs = Array.from({ length: 40 }, (_, index) => (index === 20 ? 'fatal' : `good-${index}`));
    for (const job of jobs) await bus.enqueue(Jobs, job, { key: job });
    await Promise.all([work(), work()]);
    let deaths = 0;
    await until(
      'the fatal one is given up, and all others are done',
      async () => {
        for (const dead = workers.filter(hasDied).length; deaths < dead; deaths++) await work();
        return jobs.every((job) => job === 'fatal' || isDone(job)) && (await letters()).length > 0;
      },
      WAIT_MS,
    );
    const told = (await letters()).map(
      ({ value, error }) => [Buffer.from(value ?? []).toString(), error.code] as const,
    );
    return { deaths, deadLetters: told };
  } finally {
    await Promise.all(workers.map((worker) => worker.kill()));
    await bus.close();
  }
}

function expectGivenUp({ deaths, deadLetters }: Outcome): void {
  expect(deadLetters).toEqual([['fatal', 'HANDLER_FAILED']]);
  expect(deaths).toBeGreaterThanOrEqual(5);
  expect(deaths).toBeLessThanOrEqual(DEATHS_MAX);
}

const WHAT = 'a job that kills whoever works on it is given up, and none of those beside it';

it(`${WHAT}: Trunkline`, async () => {
  const server = await startTrunkline(await freePort(), SHORT_SESSIONS);
  try {
    expectGivenUp(await workThrough(server.bootstrap));
  } finally {
    await server.close();
  }
}, 200_000);

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), `${WHAT}: Apache Kafka`, () => {
  let server: ApacheKafka;
  beforeAll(async () => {
    server = await startApacheKafka({ port: PORT, properties: SHORT_SESSIONS });
  }, WAIT_MS);
  afterAll(() => server?.close(), WAIT_MS);

  it.each(['', 'transactional'])(
    '%s',
    async (mode) => expectGivenUp(await workThrough(server.bootstrap, mode)),
    200_000,
  );
});
