import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld, RecordingLogger } from '@trunkline/test-support';
import type { Bus } from '../bus.js';
import { text } from '../core/contracts/codec.js';
import { topic } from '../core/contracts/contract.js';
import { TrunklineError } from '../core/errors/error.js';
import type { SubscribeOptions } from '../core/options/handler-options.js';
import { topicPattern } from './topic-pattern.js';

const [NARROW, WIDE] = [/^orders\.eu/, /^orders\./];
const storeMessages = Reflect.get(MemoryEngine.prototype, 'publish');

let world: BusWorld;
let shop: Bus;
let seen: string[];
let logger: RecordingLogger;
/** While it is false, a service stores only its positions, as release 0.11.0 does. */
let mayWrite: boolean;

beforeEach(async () => {
  [world, seen, logger, mayWrite] = [new BusWorld(), [], new RecordingLogger(), true];
  jest.spyOn(MemoryEngine.prototype, 'publish').mockImplementation(function (this: MemoryEngine, messages) {
    if (mayWrite || messages[0]?.channel !== 'trunkline.pauses') return storeMessages.call(this, messages);
    return Promise.reject(new TrunklineError('ENGINE_REFUSED', 'not authorized'));
  });
  shop = world.bus('shop');
  await shop.start();
});
afterEach(async () => {
  await world.close();
  jest.restoreAllMocks();
});

async function run(patterns: readonly RegExp[], options: SubscribeOptions = {}): Promise<void> {
  const bus = world.bus('mail', { logger });
  for (const each of patterns) bus.subscribe(topicPattern(each, text()), (name) => void seen.push(name), options);
  await Promise.all([bus.start(), world.pass(1_000)]).finally(() => bus.close());
}

const publish = (region: string) => shop.publish(topic(`orders.${region}`, text()), region);

async function publishLongAgo(...regions: string[]): Promise<void> {
  await Promise.all(regions.map(publish));
  await world.pass(40 * 60_000);
}

describe.each([{}, { from: 'earliest' }, { from: 'latest' }] as const)('a pattern that had %j', (former) => {
  beforeEach(async () => {
    await publish('eu');
    await run([NARROW], former);
    await publishLongAgo('us', 'eu2');
    seen = [];
  });

  it('must state from when it is widened to a topic with old events', async () => {
    for (const _ of [1, 2]) await expect(run([WIDE])).rejects.toThrow(/orders\.us\.mail has no position.*from/);
    expect(seen).toEqual([]);
  });

  it("skips only the history of the topics that it gains, with from: 'latest'", async () => {
    await run([WIDE], { from: 'latest' });
    expect(seen).toEqual(['eu2']);
  });

  it('needs no from when it is widened only to recent events', async () => {
    await publish('asia');
    await run([/^orders\.(eu|asia)/]);
    expect(seen.toSorted()).toEqual(['asia', 'eu2']);
  });
});

it.each([{}, { from: 'earliest' }] as const)(
  'starts on a first topic that is newer than its start with %j',
  async (from) => {
    await run([WIDE], from);
    await publishLongAgo('eu');
    await run([WIDE]);
    expect(seen).toEqual(['eu']);
  },
);

it('does not take the first start of another group for its own', async () => {
  await run([WIDE], { group: 'audit' });
  await publishLongAgo('eu');
  await expect(run([WIDE])).rejects.toThrow('has no position');
});

describe('a pattern without a stored first start', () => {
  it.each([true, false])('passes with a position in any topic, if it may write: %s', async (mayWriteLater) => {
    mayWrite = false;
    await publish('eu');
    await run([WIDE]);
    await publishLongAgo('us');
    mayWrite = mayWriteLater;
    await run([WIDE]);
    expect({ seen, warnings: logger.messages('warn') }).toEqual({ seen: ['eu', 'us'], warnings: [] });
  });

  it('does not count as widened because the service has stored an unrelated pattern', async () => {
    mayWrite = false;
    await publish('eu');
    await run([WIDE]);
    mayWrite = true;
    await run([/^invoices\./]);
    await publishLongAgo('us');
    await run([WIDE]);
    expect(seen).toEqual(['eu', 'us']);
  });

  it('does not count as widened beside a narrower pattern that the process still has', async () => {
    mayWrite = false;
    await Promise.all([publish('eu'), publish('us')]);
    await run([WIDE, NARROW]);
    mayWrite = true;
    await run([NARROW]);
    await publishLongAgo('asia');
    await run([WIDE, NARROW]);
    expect(seen.toSorted()).toEqual(['asia', 'eu', 'us']);
  });
});
