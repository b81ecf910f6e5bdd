import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { Bus, TrunklineError, json, queue } from '../index.js';

const Mails = queue('mails', json<string>());

describe('sends to a queue that has not moved, while its stage cannot be read', () => {
  let clock: VirtualClock;
  let buses: Bus[];
  let sender: Bus;
  let handled: string[];
  let isDown: boolean;

  beforeEach(async () => {
    clock = new VirtualClock();
    const store = new MemoryStore();
    const engine = new MemoryEngine({ store, clock });
    const worker = new Bus({
      service: 'shop',
      engine: new MemoryEngine({ store, clock, jobStore: false }),
      clock,
      random: nodeRandom,
    });
    sender = new Bus({ service: 'api', engine, clock, random: nodeRandom });
    buses = [worker, sender];
    handled = [];
    isDown = false;
    worker.work(Mails, (mail) => void handled.push(mail));
    for (const bus of buses) await bus.start();
    const moves = engine.capabilities.jobs!.moves;
    const stageOf = moves.stageOf.bind(moves);
    moves.stageOf = (channel) =>
      isDown ? Promise.reject(new TrunklineError('ENGINE_UNAVAILABLE', 'connection refused')) : stageOf(channel);
    await sender.enqueue(Mails, 'before', { key: 'a' });
    await clock.pass(1_000);
    isDown = true;
  });
  afterEach(() => Promise.all(buses.map((bus) => bus.close())));

  const send = (mail: string) =>
    sender.enqueue(Mails, mail, { key: 'a' }).then(
      () => 'stored',
      ({ code }: TrunklineError) => code,
    );

  it('outlast a short outage, in order', async () => {
    const outcomes = Promise.all(['first', 'second'].map(send));
    await clock.pass(20_000);
    isDown = false;
    await clock.pass(1_000);
    expect({ outcomes: await outcomes, handled }).toEqual({
      outcomes: ['stored', 'stored'],
      handled: ['before', 'first', 'second'],
    });
  });

  it('reject after a long one', async () => {
    const outcome = send('first');
    await clock.pass(31_000);
    expect(await outcome).toBe('ENGINE_UNAVAILABLE');
  });
});
