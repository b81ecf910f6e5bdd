import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld } from '@trunkline/test-support';
import { text } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';

const Remind = queue('remind', text(), { partitions: 1, sharing: 'partitions' });
const LOG = 'remind.tl-delays';

let world: BusWorld;
beforeEach(() => void (world = new BusWorld()));
afterEach(() => world.close());

/** Like the Kafka engine, it has a delay log for each queue. `groups` lists those that it has joined. */
function createEngine() {
  const engine = new MemoryEngine({ store: world.store, clock: world.clock });
  const partitionCount = async (channel: string) =>
    (await engine.capabilities.listChannels()).filter((each) => each.channel === channel).length;
  const members = { count: async (_: string, group: string) => world.store.group(group).size };
  Object.assign(engine, { capabilities: { ...engine.capabilities, partitionCount, members } });
  const groups: string[] = [];
  const subscribe = engine.subscribe.bind(engine);
  engine.subscribe = (options, deliver) => {
    if (options.mode.kind === 'group') groups.push(options.mode.group);
    return subscribe(options, deliver);
  };
  return { engine, groups };
}

async function startBus(handler?: (job: string) => void) {
  const { engine, groups } = createEngine();
  const bus = world.bus('shop', { engine });
  if (handler !== undefined) bus.work(Remind, handler);
  await bus.start();
  return { bus, groups, forwarders: () => engine.capabilities.members.count(LOG, `${LOG}.keepers`) };
}

describe('a sender of delayed jobs', () => {
  it('forwards them while no worker is running, and then leaves that to the worker', async () => {
    const sender = await startBus();
    await sender.bus.enqueue(Remind, 'early', { delayMs: 1_000 });
    await world.pass(30_000);
    expect((await sender.bus.backlog(Remind)).jobs).toBe(1);
    const seen: string[] = [];
    await startBus((job) => void seen.push(job));
    await sender.bus.enqueue(Remind, 'late', { delayMs: 10_000 });
    await world.pass(30_000);
    expect({ seen, forwarders: await sender.forwarders() }).toEqual({ seen: ['early', 'late'], forwarders: 1 });
  });

  it('joins no group while a running worker has yet to notice the new log', async () => {
    await startBus(() => {});
    await world.pass(1_001);
    const sender = await startBus();
    await sender.bus.enqueue(Remind, 'job', { delayMs: 100 });
    await world.pass(30_000);
    expect(sender.groups).toEqual([]);
  });

  it('forwards them for a worker of the first release, until a current one starts', async () => {
    const { engine } = createEngine();
    await engine.start();
    await engine.ensure([{ channel: 'remind', partitions: 1 }]);
    let received = 0;
    const mode = { kind: 'group', group: 'remind.workers' } as const;
    const options = { channels: ['remind'], mode, order: 'key', concurrency: 1, from: 'earliest' } as const;
    await engine.subscribe(options, () => Promise.resolve(void (received += 1)));
    const sender = await startBus();
    await sender.bus.enqueue(Remind, 'job', { delayMs: 100 });
    await world.pass(10_000);
    expect(received).toBe(1);
    await startBus(() => {});
    await world.pass(10_000);
    expect(await sender.forwarders()).toBe(1);
    await engine.close();
  });
});
