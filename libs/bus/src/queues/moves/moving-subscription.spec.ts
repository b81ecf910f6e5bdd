import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { sleep } from '@trunkline/kernel';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { Bus, TrunklineError, json, queue } from '../../index.js';

const Mails = queue('mails', json<string>());

it('a worker reports no failure if the store takes its queue while it joins the group again', async () => {
  const clock = new VirtualClock();
  const store = new MemoryStore();
  const errors: string[] = [];
  const logger = { debug() {}, info() {}, warn() {}, error: (text: string) => void errors.push(text) };
  const busOn = (engine: MemoryEngine) => new Bus({ service: 'shop', engine, clock, random: nodeRandom, logger });
  const earlier = busOn(new MemoryEngine({ store, clock, jobStore: false }));
  earlier.work(Mails, () => {});
  await earlier.start();
  await earlier.close();

  const engine = new MemoryEngine({ store, clock });
  const subscribe = engine.subscribe.bind(engine);
  let joins = 0;
  engine.subscribe = async (options, deliver) => {
    if (!options.channels.includes('mails') || ++joins === 1) return await subscribe(options, deliver);
    store.takeQueue('mails');
    await sleep(clock, 10);
    throw new TrunklineError('ENGINE_REFUSED', 'group mails.workers belongs to the job store');
  };
  const handled: string[] = [];
  const worker = busOn(engine);
  worker.work(Mails, (mail) => void handled.push(mail));
  await worker.start();
  await engine.capabilities.jobs!.moves.hold('mails', 'another worker', 2_500);
  const statuses = new Set<string>();
  for (let step = 0; step < 100; step++) {
    await clock.pass(50);
    statuses.add(worker.health().status);
  }
  await worker.enqueue(Mails, 'new');
  await clock.pass(100);
  await worker.close();
  expect({ joins, errors, statuses: [...statuses], handled }).toEqual({
    joins: 2,
    errors: [],
    statuses: ['up'],
    handled: ['new'],
  });
});
