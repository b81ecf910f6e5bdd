import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { Bus, text, topic, topicPattern } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger, until } from '@trunkline/test-support';
import { AUTHORIZER, plainUsers } from '../../../wire/authorization/fixture.js';

// The service may read `trunkline.pauses`, but not write to it. Each test has topics of its own, under `prefix`.

const WAIT_MS = 30_000;

let broker: EmbeddedBroker;
let administrator: ReturnType<typeof kafka>;
let shop: Bus;
let services: Bus[];
let seen: string[];
let logger: RecordingLogger;
let prefix: string;
let tests = 0;

const ports = { clock: nodeClock, random: nodeRandom, announcements: false } as const;
const engineOf = (username: string) =>
  kafka({ brokers: [broker.bootstrap], sasl: { mechanism: 'PLAIN', username, password: username } });
const topicOf = (tenant: string) => topic(`${prefix}.${tenant}`, text(), { partitions: 1 });
const publish = (tenant: string, event: string) => shop.publish(topicOf(tenant), `${tenant} ${event}`, { key: 'ada' });

async function allow(
  resourceType: 'topic' | 'group',
  resourceName: string,
  operation: 'all' | 'read' | 'describe_configs',
) {
  const who = { principal: 'User:billing', host: '*', permission: 'allow' } as const;
  const acl = { resourceType, resourceName, patternType: 'prefixed', operation, ...who } as const;
  const { acls } = administrator.native().admin();
  (await acls.create([acl])).check();
  await until('the ACL is enforced', async () => (await acls.describe(acl)).length === 1, WAIT_MS);
}

/** With `tenant`, it subscribes to that topic alone, and so stores only what earlier releases stored for a pattern. */
async function startService(tenant?: string): Promise<Bus> {
  const bus = new Bus({ service: 'billing', engine: engineOf('billing'), logger, ...ports });
  services.push(bus);
  const handler = (event: string) => void seen.push(event);
  if (tenant !== undefined) bus.subscribe(topicOf(tenant), handler, { from: 'latest' });
  else bus.subscribe(topicPattern(new RegExp(String.raw`^${prefix}\.\w+$`), text()), handler, { from: 'latest' });
  await bus.start();
  return bus;
}

/** Publishes a last event to each topic, and resolves with everything that was handled up to those. */
async function handledOf(...tenants: readonly string[]): Promise<string[]> {
  for (const tenant of tenants) await publish(tenant, 'last');
  await until('the last events', () => tenants.every((tenant) => seen.includes(`${tenant} last`)), WAIT_MS);
  return [...new Set(seen)].filter((event) => !event.endsWith('last')).toSorted();
}

beforeAll(async () => {
  const set = {
    ...AUTHORIZER,
    'super.users': 'User:admin;User:ANONYMOUS',
    'group.initial.rebalance.delay.ms': '0',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': plainUsers(['billing']),
  };
  broker = await EmbeddedBroker.start({ memory: true, listeners: 'SASL_PLAINTEXT://127.0.0.1:0', set });
  administrator = engineOf('admin');
  shop = new Bus({ service: 'shop', engine: administrator, ...ports });
  await shop.start();
  await administrator.ensure([{ channel: 'trunkline.pauses', partitions: 1, compact: true }]);
  await allow('topic', 'trunkline.pauses', 'read');
  await allow('topic', 'trunkline.pauses', 'describe_configs');
});
beforeEach(async () => {
  tests += 1;
  [services, seen, logger, prefix] = [[], [], new RecordingLogger(), `tenant${tests}`];
  await allow('topic', `${prefix}.`, 'all');
});
afterEach(() => Promise.all(services.map((bus) => bus.close())));
afterAll(async () => {
  await shop.close();
  await broker.close();
});

it('reads a topic that was created between two starts from its beginning, and skips older history', async () => {
  await allow('group', `${prefix}.`, 'read');
  await publish('old', 'history');
  await (await startService()).drain(WAIT_MS);
  await Promise.all([publish('old', '1'), publish('new', '1')]);
  await startService();
  expect(await handledOf('old', 'new')).toEqual(['new 1', 'old 1']);
  expect(logger.messages('warn').filter((line) => line.includes('trunkline.pauses'))).toEqual([]);
});

it('does so even if no topic matched at the first start', async () => {
  await allow('group', `${prefix}.`, 'read');
  await (await startService()).drain(WAIT_MS);
  await publish('new', '1');
  await startService();
  expect(await handledOf('new')).toEqual(['new 1']);
});

it('does so for a topic that was created during the upgrade from a release that stored no topics', async () => {
  await allow('group', `${prefix}.`, 'read');
  await publish('old', 'history');
  await (await startService('old')).drain(WAIT_MS);
  await publish('new', '1');
  await startService();
  expect(await handledOf('old', 'new')).toEqual(['new 1']);
});

it('skips nothing, and says why, if it may use only the groups of its topics', async () => {
  await allow('group', `${prefix}.new.billing`, 'read');
  await (await startService()).drain(WAIT_MS);
  await publish('new', '1');
  const service = await startService();
  expect(await handledOf('new')).toEqual(['new 1']);
  expect(logger.messages('warn').join()).toMatch(
    /allow Write on trunkline\.pauses, or Read on the group tenant\d\.tl-pattern-/,
  );
  expect(service.health().status).toBe('up');
});

it('keeps reading its other topics after a restart, if it may not use the group of one', async () => {
  await allow('group', `${prefix}.old.billing`, 'read');
  await publish('old', '1');
  await (await startService('old')).drain(WAIT_MS);
  await publish('denied', '1');
  const bus = new Bus({ service: 'billing', engine: engineOf('billing'), logger, ...ports });
  services.push(bus);
  bus.subscribe(topicPattern(new RegExp(String.raw`^${prefix}\.\w+$`), text()), (event) => void seen.push(event));
  bus.start().catch(() => {}); // The denied topic fails the start, but only after a minute.
  expect(await handledOf('old')).toEqual([]);
});

it.each([{}, { from: 'earliest' }] as const)(
  'runs an event with a kind, and logs no warning, with %j',
  async (from) => {
    await allow('group', `${prefix}.`, 'read');
    await shop.publish(topicOf('old').eventKind('placed', text()), 'old 1', { key: 'ada' });
    const bus = new Bus({ service: 'billing', engine: engineOf('billing'), logger, ...ports });
    services.push(bus);
    const pattern = topicPattern(new RegExp(String.raw`^${prefix}\.\w+$`), text());
    bus.subscribe(pattern, (event) => void seen.push(event), from);
    await bus.start();
    expect(await handledOf('old')).toEqual(['old 1']);
    expect({ status: bus.health().status, warnings: logger.messages('warn') }).toEqual({ status: 'up', warnings: [] });
  },
);
