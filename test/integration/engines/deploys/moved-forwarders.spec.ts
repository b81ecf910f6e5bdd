import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import type { Deliver } from '@trunkline/bus/engine';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const Mails = queue('mails', json<string>());
const Reports = queue('reports', json<string>(), { tracked: true });
const WAIT_MS = 40_000;

let broker: EmbeddedBroker;
const buses: Bus[] = [];
beforeEach(async () => void (broker = await EmbeddedBroker.start({ memory: true })));
afterEach(async () => {
  await Promise.all(buses.splice(0).map((bus) => bus.close()));
  await broker.close();
});

/** `wrap` stands between the engine and the forwarders of the bus. */
function create(register: (bus: Bus) => void = () => {}, wrap = (deliver: Deliver) => deliver) {
  const engine = new KafkaEngine({ brokers: [broker.bootstrap] });
  const subscribe = engine.subscribe.bind(engine);
  engine.subscribe = (options, deliver) =>
    subscribe(options, options.channels[0]!.endsWith('.tl-delays') ? wrap(deliver) : deliver);
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  buses.push(bus);
  register(bus);
  return { bus, engine };
}

async function createOnLogStore(): Promise<void> {
  const engine = new KafkaEngine({ brokers: [broker.bootstrap], jobStore: false });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  for (const jobs of [Mails, Reports]) bus.work(jobs, () => {});
  await bus.start();
  await bus.close();
}

it('runs a job once although its forwarder repeats it, as one does that is stopped before its commit', async () => {
  await createOnLogStore();
  const handled: string[] = [];
  const twice =
    (deliver: Deliver): Deliver =>
    (delivery) =>
      deliver(delivery).then(() => deliver(delivery));
  const { bus, engine } = create((worker) => worker.work(Mails, (mail) => void handled.push(mail)), twice);
  await bus.start();
  await bus.enqueue(Mails, 'later', { delayMs: 50 });
  const lag = engine.capabilities.lag;
  await until('the job has run', () => handled.length > 0, WAIT_MS);
  await until('the log is empty', async () => (await lag('mails.tl-delays', 'mails.tl-delays.keepers')) === 0, WAIT_MS);
  await until('the queue is empty', async () => (await lag('mails', 'mails.workers')) === 0, WAIT_MS);
  expect(handled).toEqual(['later']);
});

it('does not revive a cancelled job that a sender forwards after the move', async () => {
  await createOnLogStore();
  const { bus, engine } = create();
  await bus.start();
  await bus.enqueue(Reports, 'cancelled', { id: 'cancelled', delayMs: 3_000 });
  await bus.enqueue(Reports, 'kept', { id: 'kept', delayMs: 3_000 });
  await bus.job(Reports, 'cancelled').cancel();
  const { jobs, lag } = engine.capabilities;
  const moves = jobs!.moves;
  await until('the take', async () => (await moves.hold('reports', 'a', 5_000)) && (await moves.take('reports', 'a')));
  const isForwarded = async () => (await lag('reports.tl-delays', 'reports.tl-delays.keepers')) === 0;
  await until('the sender has forwarded both', isForwarded, WAIT_MS);

  const handled: string[] = [];
  const worker = create((each) => each.work(Reports, (name) => void handled.push(name)));
  await worker.bus.start();
  await until('the queue is empty', async () => handled.length > 0 && (await lag('reports', 'reports.workers')) === 0);
  expect(handled).toEqual(['kept']);
});
