import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Bus, Reject, RetryLater, json, queue, topic } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { fromUtf8 } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { EndTxn } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { decodeCrashRecord } from '../../libs/engine-kafka/src/crash-record.js';
import { HoldingNetwork } from './holding-network.js';

const Charges = queue('charges', json<string>(), {
  tracked: true,
  result: json<string>(),
  partitions: 1,
  sharing: 'partitions',
});
const Charged = topic('charged', json<string>(), { partitions: 1 });

let broker: EmbeddedBroker;
const buses: Bus[] = [];
beforeEach(async () => void (broker = await EmbeddedBroker.start({ memory: true })));
afterEach(async () => {
  await Promise.all(buses.splice(0).map((bus) => bus.close()));
  await broker.close();
});

/** A worker whose writes of outcomes to the state log can be made to fail. */
async function startWorker() {
  const network = new HoldingNetwork();
  const engine = new KafkaEngine({ brokers: [broker.bootstrap] }, { network });
  const faults = { rejectsOutcomes: false, rejected: 0 };
  const publish = engine.publish.bind(engine);
  engine.publish = (messages) => {
    const isOutcome = messages.some(
      ({ value }) => value !== null && /^\[\d+,.*\["(complete|fail)"/.test(fromUtf8(value)),
    );
    if (!isOutcome || !faults.rejectsOutcomes) return publish(messages);
    faults.rejected += 1;
    return Promise.reject(new Error('no connection'));
  };
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  buses.push(bus);
  const runs: string[] = [];
  bus.work(
    Charges,
    async (order, message) => {
      runs.push(order);
      if (order === 'declined') throw new Reject('declined');
      await bus.publish(Charged, order, { cause: message });
      return `receipt ${order}`;
    },
    { transactional: true },
  );
  await bus.start();
  return { bus, network, faults, runs };
}

const stateOf = async (bus: Bus, id: string) => (await bus.job(Charges, id).status())?.state;

describe.each([
  ['accepted', 'completed'],
  ['declined', 'failed'],
])('the outcome of a transactional job that is %s', (id, outcome) => {
  it('is not visible before the commit', async () => {
    const { bus, network } = await startWorker();
    network.hold(EndTxn);
    await bus.enqueue(Charges, id, { id });
    await until('the commit is held', () => network.isHolding(EndTxn));
    const before = await stateOf(bus, id);
    network.release(EndTxn);
    await until('the job has finished', async () => (await stateOf(bus, id)) === outcome);
    expect(before).toBe('running');
  });

  it('is recorded by the next worker if the one that committed it could not', async () => {
    const first = await startWorker();
    first.faults.rejectsOutcomes = true;
    await first.bus.enqueue(Charges, id, { id });
    await until('the outcome is rejected', () => first.faults.rejected > 0);
    await first.bus.close();
    const { bus, runs } = await startWorker();
    await until('the job has finished', async () => (await stateOf(bus, id)) === outcome);
    expect(runs).toEqual([]);
  });
});

it('a transactional worker is down until it has recorded a committed outcome', async () => {
  const { bus, faults, runs } = await startWorker();
  faults.rejectsOutcomes = true;
  await bus.enqueue(Charges, 'a', { id: 'a' });
  await until('health is down', () => bus.health().status === 'down');
  faults.rejectsOutcomes = false;
  expect(await bus.job(Charges, 'a').result()).toBe('receipt a');
  await until('health is up', () => bus.health().status === 'up');
  expect(runs).toEqual(['a']);
});

it('a transactional job can enqueue its successor under its own id, in any partition', async () => {
  const Polls = queue('polls', json<number>(), { tracked: true, partitions: 4, sharing: 'partitions' });
  const bus = new Bus({ service: 'shop', engine: broker.engine(), clock: nodeClock, random: nodeRandom });
  buses.push(bus);
  const rounds: number[] = [];
  bus.work(
    Polls,
    async (round, message) => {
      rounds.push(round);
      if (round < 7) await bus.enqueue(Polls, round + 1, { id: 'poll', key: `${round}`, cause: message });
    },
    { transactional: true },
  );
  await bus.start();
  await bus.enqueue(Polls, 0, { id: 'poll' });
  await until('the last round has run', () => rounds.length === 8);
  expect(rounds).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
});

it('a transactional worker takes over a queue that a sender has created in the job store', async () => {
  const Refunds = queue('refunds', json<string>(), { tracked: true, result: json<string>() });
  const network = new HoldingNetwork();
  const [sender, worker] = [broker.engine(), new KafkaEngine({ brokers: [broker.bootstrap] }, { network })].map(
    (engine) => new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom }),
  ) as [Bus, Bus];
  buses.push(sender, worker);
  await sender.start();
  await sender.enqueue(Refunds, 'a', { id: 'a' });
  expect(await busInternals(sender).connection.engine.capabilities.jobs!.find(Refunds.name)).toBeDefined();

  network.hold(EndTxn);
  worker.work(Refunds, (order) => `refund ${order}`, { transactional: true });
  await worker.start();
  await until('the commit is held', () => network.isHolding(EndTxn));
  const before = await sender.job(Refunds, 'a').status();
  network.release(EndTxn);
  expect(before?.state).toBe('running');
  expect(await sender.job(Refunds, 'a').result()).toBe('refund a');
});

it('a transactional message that waits for its retry is not recorded as running', async () => {
  const engine = new KafkaEngine({ brokers: [broker.bootstrap] });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  buses.push(bus);
  const handler = bus.subscribe(Charged, () => Promise.reject(new RetryLater(600_000)), { transactional: true });
  await bus.start();
  await bus.publish(Charged, 'a');
  await until('the retry is committed', () => handler.health().retried === 1 && handler.health().inFlight === 0);
  const groupId = handler.health().group!;
  const partition = { topic: 'charged', partition: 0 };
  const offsets = await engine
    .native()
    .admin()
    .groups.listOffsets([{ groupId, partitions: [partition] }]);
  const record = decodeCrashRecord(offsets.value(groupId).get(partition)!.value!.metadata);
  expect(record).toMatchObject({ holder: expect.any(String), begun: [] });
});
