import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Bus, every, json, queue } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import type { Link } from '@trunkline/kernel';
import { NodeNetwork, nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const Writes = queue('writes', json<string>(), { partitions: 1 });

/** A TCP network that can close all its connections and reject new ones. */
class CuttableNetwork extends NodeNetwork {
  isCut = false;
  readonly #links: Link[] = [];

  cut(): void {
    this.isCut = true;
    for (const link of this.#links.splice(0)) link.destroy();
  }

  override async connect(...args: Parameters<NodeNetwork['connect']>): Promise<Link> {
    const link = await super.connect(...args);
    if (this.isCut) {
      link.destroy();
      throw new Error('the network is cut');
    }
    this.#links.push(link);
    return link;
  }
}

let broker: EmbeddedBroker;
const buses: Bus[] = [];
beforeEach(async () => void (broker = await EmbeddedBroker.start({ memory: true })));
afterEach(async () => {
  await Promise.all(buses.splice(0).map((bus) => bus.close()));
  await broker.close();
});

function createBus(options: { jobStore: boolean; graceMs: number }, network = new NodeNetwork()): Bus {
  const engine = new KafkaEngine(
    { brokers: [broker.bootstrap], ...options, defaultLeaseMs: options.graceMs },
    { network },
  );
  buses.push(new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom }));
  return buses.at(-1)!;
}

it('the jobs of a disconnected worker start elsewhere only after their signals are aborted', async () => {
  const options = { jobStore: true, graceMs: 3_000 };
  const network = new CuttableNetwork();
  const [cutOff, other] = [createBus(options, network), createBus(options)];
  const signals = new Map<string, AbortSignal>();
  const wasAborted: Record<string, boolean> = {};
  cutOff.work(Writes, (job, { signal }) => {
    signals.set(job, signal);
    return new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
  });
  await cutOff.start();
  await cutOff.enqueue(Writes, 'keyed', { key: 'account' });
  await cutOff.enqueue(Writes, 'keyless');
  await until('both jobs are running', () => signals.size === 2);
  other.work(Writes, (job) => void (wasAborted[job] = signals.get(job)!.aborted));
  await other.start();
  network.cut();
  await until('the other worker has taken over', () => Object.keys(wasAborted).length === 2, 20_000);
  network.isCut = false;
  expect(wasAborted).toEqual({ keyed: true, keyless: true });
});

it.each(['writes', 'shop.report.schedule'])(
  '%s is not drained while a disconnected worker runs a job',
  async (name) => {
    const options = { jobStore: true, graceMs: 60_000 };
    const network = new CuttableNetwork();
    const [cutOff, admin] = [createBus(options, network), createBus(options)];
    const [started, finished] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const run = () => {
      started.resolve();
      return finished.promise;
    };
    if (name === Writes.name) cutOff.work(Writes, run);
    else cutOff.schedule('report', every(1_000), run);
    await Promise.all([cutOff.start(), admin.start()]);
    await admin.enqueue(Writes, 'long');
    await started.promise;

    network.cut();
    const group = admin.group(name === Writes.name ? Writes : queue(name, json()));
    const outcome = await group.drain({ timeoutMs: 700 }).then(() => 'drained', String);
    network.isCut = false;
    finished.resolve();
    expect(outcome).toMatch(/TIMED_OUT.*a job is still leased/);
    await group.drain();
  },
);
