import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld, RecordingLogger } from '@trunkline/test-support';
import type { Bus } from '../bus.js';
import { text } from '../core/contracts/codec.js';
import { topic } from '../core/contracts/contract.js';
import { TrunklineError } from '../core/errors/error.js';

const Users = topic('users', text(), { partitions: 1 });
const [Created, Deleted, Renamed] = [
  Users.eventKind('created', text()),
  Users.eventKind('deleted', text()),
  Users.eventKind('renamed', text()),
];
const [OWN, ALL] = ['shop.tl-kinds', 'trunkline.announcements'];

let world: BusWorld;
let publisher: Bus;
beforeEach(async () => {
  world = new BusWorld();
  publisher = world.bus('accounts', { announcements: true });
  await publisher.start();
});
afterEach(() => world.close());

/** An instance that cannot use its service's channel looks like one of an earlier release to its peers. */
async function start(kinds: readonly (typeof Created)[], { isDenied = false } = {}) {
  const engine = new MemoryEngine({ store: world.store, clock: world.clock });
  const [ensure, subscribe] = [engine.ensure.bind(engine), engine.subscribe.bind(engine)];
  const reads: { readonly channel: string; isOpen: boolean }[] = [];
  engine.ensure = async (specs) => {
    if (isDenied && specs.some(({ channel }) => channel === OWN)) throw new TrunklineError('ENGINE_REFUSED', 'denied');
    await ensure(specs);
  };
  engine.subscribe = async (options, deliver) => {
    const subscription = await subscribe(options, deliver);
    const read = { channel: options.channels[0]!, isOpen: true };
    if ([OWN, ALL].includes(read.channel)) reads.push(read);
    void subscription.ended.then(() => (read.isOpen = false));
    return subscription;
  };
  const logger = new RecordingLogger();
  const bus = world.bus('shop', { engine, logger, announcements: true });
  const handler = bus.subscribe(kinds, () => {});
  await bus.start();
  await world.pass(1_000);
  return {
    bus,
    logger,
    /** Leaves the group without a last report. */
    crash: async () => {
      engine.publish = () => Promise.reject(new TrunklineError('ENGINE_UNAVAILABLE', 'crashed'));
      await stop({ bus });
    },
    hasRead: () => [...new Set(reads.map(({ channel }) => channel))],
    countReads: (name: string) => reads.filter(({ channel }) => channel === name).length,
    state: () => ({
      reads: reads.filter(({ isOpen }) => isOpen).map(({ channel }) => channel),
      isHolding: handler.health().notice?.includes('"deleted"') === true,
      dead: handler.health().deadLettered,
    }),
  };
}

async function publish(kind: typeof Created): Promise<void> {
  await publisher.publish(kind, '');
  await world.pass(100);
}

async function stop({ bus }: { readonly bus: Bus }): Promise<void> {
  await bus.close();
  await world.pass(1_000);
}

it("reads only its service's reports through a deploy, and all announcements briefly for a backlog", async () => {
  const old = await start([Created]);
  await publish(Renamed);
  await world.pass(600_000);
  const next = await start([Created, Deleted]);
  await publish(Deleted);
  expect(old.state()).toEqual({ reads: [OWN], isHolding: true, dead: 0 });
  for (const each of [next, old]) await stop(each);
  const restored = await start([Created]);
  await world.pass(5_000);
  expect(restored.state()).toEqual({ reads: [OWN], isHolding: true, dead: 0 });
  expect([old.hasRead(), restored.hasRead()]).toEqual([[OWN], [OWN, ALL]]);
});

it('reads all announcements only while a member does not report, and remembers that member afterwards', async () => {
  const old = await start([Created]);
  await publish(Renamed);
  for (const dead of [0, 1]) {
    const earlier = await start([Created, Deleted], { isDenied: true });
    await publish(Deleted);
    await world.pass(300_000);
    expect(old.state()).toEqual({ reads: [OWN, ALL], isHolding: true, dead });
    await stop(earlier);
    await world.pass(10_000);
    expect(old.state()).toEqual({ reads: [OWN], isHolding: true, dead });
    await world.pass(120_000);
    expect(old.state()).toEqual({ reads: [OWN], isHolding: false, dead: dead + 1 });
  }
});

it('does not take a member without reports for a crashed instance whose report is overdue', async () => {
  const [old, crashed] = [await start([Created]), await start([Created])];
  await world.pass(60_000);
  await crashed.crash();
  await start([Created, Deleted], { isDenied: true });
  await world.pass(8_000); // Less than the time for which a server keeps a crashed member.
  await publish(Deleted);
  expect(old.state()).toEqual({ reads: [OWN, ALL], isHolding: true, dead: 0 });
});

it('holds the backlog of an earlier release that stopped before it started', async () => {
  const earlier = await start([Created, Deleted], { isDenied: true });
  earlier.bus.handler('subscribe users')!.pause();
  await publish(Deleted);
  await stop(earlier);
  const upgraded = await start([Created]);
  await world.pass(10_000);
  expect(upgraded.state()).toEqual({ reads: [OWN], isHolding: true, dead: 0 });
});

it('holds the backlog of a member without reports that came and went while it was paused, each time', async () => {
  const old = await start([Created]);
  const handler = old.bus.handler('subscribe users')!;
  for (const dead of [0, 1]) {
    await world.pass(600_000);
    handler.pause();
    const earlier = await start([Created, Deleted], { isDenied: true });
    earlier.bus.handler('subscribe users')!.pause();
    await publish(Deleted);
    await stop(earlier);
    await world.pass(10_000);
    handler.resume();
    await world.pass(10_000);
    expect(old.state()).toEqual({ reads: [OWN], isHolding: true, dead });
  }
});

it('keeps reading all announcements while it stays behind, and stops after it has caught up', async () => {
  const late = await start([Created]);
  const handler = late.bus.handler('subscribe users')!;
  for (let round = 0; round < 20; round++) {
    handler.pause();
    await publish(Renamed);
    await world.pass(7_000);
    handler.resume();
    await world.pass(7_000);
  }
  // It opened the feed twice, each time with one read of the stored announcements and one of the new ones.
  expect(late.countReads(ALL)).toBe(4);
  await world.pass(300_000);
  expect(late.state()).toEqual({ reads: [OWN], isHolding: false, dead: 0 });
});

it("reads all announcements without the rights to its service's channel, and logs no warning", async () => {
  const old = await start([Created], { isDenied: true });
  await start([Created, Deleted], { isDenied: true });
  await publish(Deleted);
  await world.pass(30_000);
  expect(old.state()).toEqual({ reads: [ALL], isHolding: true, dead: 0 });
  expect(old.logger.messages('warn')).toEqual([]);
});

it('writes no reports for a topic without kinds, or if announcements are off', async () => {
  const [plain, silent] = [world.bus('shop', { announcements: true }), world.bus('shop')];
  plain.subscribe(topic('visits', text()), () => {});
  silent.subscribe(Created, () => {});
  await Promise.all([plain.start(), silent.start(), world.pass(30_000)]);
  expect(world.store.has(OWN)).toBe(false);
});
