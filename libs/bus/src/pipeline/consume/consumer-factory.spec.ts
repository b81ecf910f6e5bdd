import { describe, expect, it, jest } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld } from '@trunkline/test-support';
import { text } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';
import type { Message } from '../../core/messages/message.js';

const Job = queue('job', text());

it.each([
  ['an unknown order', { order: 'keys' }, "order must be 'key', 'partition' or 'none', got keys"],
  ['an unknown from', { from: 'beginning' }, "from must be 'earliest' or 'latest', got beginning"],
  ['undefined in retry.never', { retry: { never: [TypeError, undefined] } }, 'retry.never[1] must be an error class'],
  ['a predicate in retry.never', { retry: { never: [() => true] } }, 'retry.never[0] must be an error class'],
  ['a retry.never that is no array', { retry: { never: TypeError } }, 'retry.never must be an array'],
])('a handler with %s is rejected when it is registered', (_, options, detail) => {
  const bus = new BusWorld().bus();
  expect(() => bus.work(Job, () => {}, options as never)).toThrow(`[MISUSE] work job: ${detail}`);
});

it('a handler that is looked up keeps its name in a copy', () => {
  const bus = new BusWorld().bus();
  bus.work(Job, () => {});
  expect({ ...bus.handler('work job') }.name).toBe('work job');
});

describe('sharing', () => {
  const Partitioned = queue('job', text(), { sharing: 'partitions' });

  it.each([
    ['leases by default', Job, {}, 'leases'],
    ['partitions if the queue says so', Partitioned, {}, 'partitions'],
    ['partitions in the order partition', Job, { order: 'partition' }, 'partitions'],
  ] as const)('is %s', async (_, contract, options, sharing) => {
    const bus = new BusWorld().bus();
    const worker = bus.work(contract, () => {}, options);
    await bus.start();
    expect(worker.health().sharing).toBe(sharing);
    await bus.close();
  });

  it('must be a known value that suits the worker', () => {
    expect(() => queue('job', text(), { sharing: 'lease' as never })).toThrow(
      "sharing must be 'leases' or 'partitions'",
    );
    const Leased = queue('job', text(), { sharing: 'leases' });
    const work = () => new BusWorld().bus().work(Leased, () => {}, { order: 'partition' });
    expect(work).toThrow("order: 'partition' needs partitions, but the queue has sharing: 'leases'");
  });

  it('by leases aborts only the job whose lease was lost', async () => {
    const world = new BusWorld();
    const engine = new MemoryEngine({ clock: world.clock, jobStore: false });
    const subscribe = jest.spyOn(engine, 'subscribe');
    const bus = world.bus('shop', { engine });
    const running: Message[] = [];
    bus.work(Job, (_, message) => {
      running.push(message);
      return new Promise((resolve) => world.clock.after(100, resolve));
    });
    await bus.start();
    for (let count = 0; count < 8; count++) await bus.enqueue(Job, 'a');
    await world.pass(1);
    const { partition, offset } = running[1]!;
    subscribe.mock.calls.find(([{ channels }]) => channels[0] === 'job')?.[0].leaseLost?.('job', partition, offset);
    const aborted = running.filter(({ signal }) => signal.aborted);
    expect(aborted.map(({ signal }) => signal.reason.message)).toEqual([
      expect.stringContaining(`job/${partition}/${offset} was lost`),
    ]);
    await world.pass(60_000); // The aborted job runs again.
    await world.close();
  });

  it('by leases stays up if a dead letter fails after its job has gone to another worker', async () => {
    const world = new BusWorld();
    const engine = new MemoryEngine({ clock: world.clock, jobStore: false });
    const subscribe = jest.spyOn(engine, 'subscribe');
    const bus = world.bus('shop', { engine });
    let failed: Message | undefined;
    const fail = (_: string, message: Message) => {
      failed = message;
      throw new Error('no paper');
    };
    bus.work(Job, fail, { retry: { attempts: 1 } });
    await bus.start();
    const publish = engine.publish.bind(engine);
    let rejectDeadLetter: ((reason: Error) => void) | undefined;
    jest.spyOn(engine, 'publish').mockImplementation((messages) => {
      if (rejectDeadLetter !== undefined || !messages[0]!.channel.endsWith('.dead')) return publish(messages);
      return new Promise((_, reject) => (rejectDeadLetter = reject));
    });
    await bus.enqueue(Job, 'a');
    await world.pass(10);
    const [subscription] = subscribe.mock.calls.find(([{ channels }]) => channels[0] === 'job')!;
    subscription.leaseLost?.('job', failed!.partition, failed!.offset);
    rejectDeadLetter!(new Error('no leader'));
    await world.pass(1);
    const { status } = bus.health();
    await world.close();
    expect(status).toBe('up');
  });
});
