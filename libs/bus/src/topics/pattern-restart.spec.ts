import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import type { Clock } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger, until } from '@trunkline/test-support';
import { Bus } from '../bus.js';
import { text } from '../core/contracts/codec.js';
import { topic } from '../core/contracts/contract.js';
import type { OutgoingMessage } from '../core/engine.js';
import { TrunklineError } from '../core/errors/error.js';
import { topicPattern } from './topic-pattern.js';

let store: MemoryStore;
let buses: Bus[];
let seen: string[];
let logger: RecordingLogger;
let mayWrite: boolean;
let elapsedMs: number;

const clock: Clock = {
  nowMs: () => nodeClock.nowMs() + elapsedMs,
  monotonicMs: () => nodeClock.monotonicMs(),
  after: (delayMs, run) => nodeClock.after(delayMs, run),
};

class RestrictedEngine extends MemoryEngine {
  override publish(messages: readonly OutgoingMessage[]): Promise<void> {
    return mayWrite ? super.publish(messages) : Promise.reject(new TrunklineError('ENGINE_REFUSED', 'not authorized'));
  }
}

function createBus(service: string, engine: MemoryEngine): Bus {
  buses.push(new Bus({ service, engine, clock, random: nodeRandom, logger }));
  return buses.at(-1)!;
}

async function startService(service = 'billing', refreshMs = 60_000): Promise<Bus> {
  const bus = createBus(service, new RestrictedEngine({ store }));
  const pattern = topicPattern(/^tenant\./, text(), { refreshMs });
  bus.subscribe(pattern, (event) => void seen.push(event), { from: 'latest' });
  await bus.start();
  return bus;
}

const publish = (tenant: string, event: string) =>
  buses[0]!.publish(topic(`tenant.${tenant}`, text(), { partitions: 1 }), `${tenant} ${event}`, { key: 'ada' });

/** Publishes a last event to each topic, and resolves with everything that was handled up to those. */
async function handledOf(...tenants: readonly string[]): Promise<string[]> {
  for (const tenant of tenants) await publish(tenant, 'last');
  await until('the last events', () => tenants.every((tenant) => seen.includes(`${tenant} last`)));
  return seen.filter((event) => !event.endsWith('last')).toSorted();
}

beforeEach(async () => {
  [store, buses, seen, logger, mayWrite, elapsedMs] = [new MemoryStore(), [], [], new RecordingLogger(), true, 0];
  await createBus('shop', new MemoryEngine({ store })).start();
});
afterEach(() => Promise.all(buses.map((bus) => bus.close())));

it('reads a topic that was created between two starts from its beginning, and skips older history', async () => {
  await publish('old', 'history');
  await (await startService()).drain(1_000);
  await Promise.all([publish('old', '1'), publish('new', '1')]);
  await startService();
  expect(await handledOf('old', 'new')).toEqual(['new 1', 'old 1']);
});

it('does so even if no topic matched at the first start', async () => {
  await (await startService()).drain(1_000);
  await publish('new', '1');
  await startService();
  expect(await handledOf('new')).toEqual(['new 1']);
});

/** Stores only what earlier releases stored for a pattern: the position of a topic's group. */
async function runWithOneTopic(tenant: string): Promise<void> {
  const bus = createBus('billing', new MemoryEngine({ store }));
  bus.subscribe(topic(`tenant.${tenant}`, text()), () => {}, { from: 'latest' });
  await bus.start();
  await bus.drain(1_000);
}

it('does so for a topic that was created during the upgrade from a release that stored no topics', async () => {
  await publish('old', 'history');
  await runWithOneTopic('old');
  await publish('new', '1');
  await startService();
  expect(await handledOf('old', 'new')).toEqual(['new 1']);
});

it('skips older history when a pattern replaces one topic', async () => {
  await publish('other', 'history');
  await publish('old', 'history');
  await runWithOneTopic('old');
  elapsedMs = 2 * 86_400_000;
  await startService();
  expect(await handledOf('old', 'other')).toEqual([]);
});

it('skips the history for another service with the same pattern', async () => {
  await (await startService()).drain(1_000);
  await publish('old', 'history');
  await startService('audit');
  expect(await handledOf('old')).toEqual([]);
});

it('skips nothing while it cannot store its topics, reports that, and stores them once it can', async () => {
  mayWrite = false;
  await (await startService()).drain(1_000);
  await publish('new', '1');
  const service = await startService('billing', 10);
  expect(await handledOf('new')).toEqual(['new 1']);
  const notice = () => service.handler(String.raw`subscribe /^tenant\./`)!.health().notice ?? '';
  expect(notice()).toContain('allow Write on trunkline.pauses');
  mayWrite = true;
  await until('the topics are stored', () => !notice().includes('allow Write'));
  const warnings = logger.messages('warn').filter((line) => line.includes('allow Write on trunkline.pauses'));
  expect(warnings).toHaveLength(2); // One for each start.
});
