import { afterEach, jest } from '@jest/globals';
import { Bus, type BusOptions, type SubscribeOptions, type Topic, json, topic } from '@trunkline/bus';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { utf8 } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger, until } from '@trunkline/test-support';

export const DAY_MS = 86_400_000;
export const WAIT_MS = 30_000;
const CHECKS = { 'log.retention.check.interval.ms': '50', 'offsets.retention.check.interval.ms': '50' };
export const topicNamed = (name: string, options = {}) => topic(name, json<number>(), { partitions: 1, ...options });

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
  jest.restoreAllMocks();
}, WAIT_MS);

/** Starts brokers whose clock a test can move by days. They close after the test. */
export async function startCluster(nodes = 1, set = {}, memory = {}) {
  const brokerLogger = new RecordingLogger();
  const cluster = await EmbeddedCluster.start({ nodes, memory, logger: brokerLogger, set: { ...CHECKS, ...set } });
  cleanups.push(() => cluster.close());
  const logger = new RecordingLogger();
  let shiftMs = 0;
  jest.spyOn(nodeClock, 'nowMs').mockImplementation(() => Date.now() + shiftMs);

  async function start(service: string, more: Partial<BusOptions> = {}) {
    const engine = new KafkaEngine({ brokers: cluster.bootstrap.split(','), commitMs: 20, heartbeatMs: 200 });
    const bus = new Bus({
      service,
      engine,
      clock: nodeClock,
      random: nodeRandom,
      logger,
      announcements: false,
      ...more,
    });
    cleanups.push(() => bus.close());
    await bus.start();
    return { bus, client: engine.native() };
  }
  const { bus: api, client } = await start('api');
  const admin = client.admin();
  const kept = (events: Topic<number>) => Array.fromAsync(api.history(events), ({ payload }) => payload);
  const untilKept = (events: Topic<number>, count: number) =>
    until(`${events.name} has ${count} events`, async () => (await kept(events)).length === count, WAIT_MS);

  /** Runs a subscriber until it has handled `count` events, and returns them. */
  async function handle(service: string, events: Topic<number>, count = 0, options: SubscribeOptions = {}) {
    const { bus } = await start(service);
    const seen: number[] = [];
    await bus.subscribe(events, (id) => void seen.push(id), options).ready();
    await until(`${service} has ${count} events`, () => seen.length >= count, WAIT_MS);
    await bus.drain(WAIT_MS);
    return seen;
  }

  /** Moves the clock. Two further expired topics are deleted in turn, so a whole check has run before this resolves. */
  let passes = 0;
  async function pass(days: number): Promise<void> {
    shiftMs += days * DAY_MS;
    for (const round of [1, 2]) {
      const Witness = topicNamed(`witness-${(passes += round)}`);
      await handle('witness', Witness, 0, { broadcast: true });
      await client.producer().send({ topic: Witness.name, value: utf8('1'), timestampMs: Date.now() - 40 * DAY_MS });
      await untilKept(Witness, 0);
    }
  }
  const deletions = () => brokerLogger.messages('warn').filter((line) => line.includes('is low on space'));
  return { cluster, logger, deletions, start, api, client, admin, kept, untilKept, handle, pass };
}
