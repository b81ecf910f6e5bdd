import { mkdtempSync, readFileSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, Reject, queue, text } from '@trunkline/bus';
import { claimCheck, folder } from '@trunkline/claims';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const WAIT_MS = 30_000;
const buses: Bus[] = [];
const root = mkdtempSync(join(tmpdir(), 'trunkline-erasure-'));
let broker: EmbeddedBroker;

beforeAll(async () => {
  const set = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:root',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config':
      'org.apache.kafka.common.security.plain.PlainLoginModule required user_root="secret" user_admin="secret";',
  };
  broker = await EmbeddedBroker.start({ memory: true, listeners: 'SASL_PLAINTEXT://127.0.0.1:0', set });
}, WAIT_MS);

afterAll(async () => {
  await Promise.all(buses.map((bus) => bus.close()));
  await broker.close();
  rmSync(root, { recursive: true, force: true });
}, WAIT_MS);

/** A tenant has a completed job and a failed one. `admin` has the planned rights, except `denied` on the dead letters. */
async function setUp(name: string, denied: readonly string[], role: 'manages' | 'reads' | 'sends' = 'manages') {
  const Pages = queue(name, text(), { tracked: true });
  const path = join(root, name);
  const warnings: string[] = [];
  const logger = { debug() {}, info() {}, warn: (message: string) => void warnings.push(message), error() {} };
  const connect = (username: string) => {
    const sasl = { mechanism: 'PLAIN', username, password: 'secret' } as const;
    const engine = kafka({ brokers: [broker.bootstrap], sasl });
    const claims = claimCheck({ store: folder(path), thresholdBytes: 0 });
    const bus = new Bus({
      service: username,
      engine,
      claims,
      logger,
      clock: nodeClock,
      random: nodeRandom,
      announcements: false,
    });
    buses.push(bus);
    return { bus, engine };
  };
  const [owner, { bus }] = [connect('root'), connect('admin')];
  owner.bus.work(Pages, (page) => (page === 'bad' ? Promise.reject(new Reject('unreadable')) : undefined));
  await owner.bus.start();
  for (const id of ['good', 'bad']) await owner.bus.enqueue(Pages, id, { id, tenant: 'ada' });
  await expect(owner.bus.job(Pages, 'bad').result()).rejects.toThrow('unreadable');
  await owner.bus.job(Pages, 'good').result();
  await Array.fromAsync(owner.bus.deadLetters(`${name}.workers`).list());
  bus.declare({ [role]: [Pages] });
  const { acls } = owner.engine.native().admin();
  const subject = { principal: 'User:admin', host: '*', permission: 'allow' } as const;
  const planned = bus.plan({ brokerType: 'trunkline' }).acls.map((acl) => ({ ...acl, ...subject }));
  const letters = planned.find(({ resourceName }) => resourceName === `${name}.workers.dead`)!;
  const granted = [
    ...planned,
    ...denied.map((operation) => ({ ...letters, operation, permission: 'deny' }) as typeof letters),
  ];
  (await acls.create(granted)).check();
  for (const acl of granted)
    await until('the ACL is enforced', async () => (await acls.describe(acl)).length > 0, WAIT_MS);
  await bus.start();
  const stored = () =>
    readdirSync(path)
      .map((file) => readFileSync(join(path, file), 'utf8'))
      .toSorted();
  return { Pages, bus, stored, warnings };
}

it(
  'erases a tenant with the rights of manages',
  async () => {
    const { Pages, bus, stored } = await setUp('planned', []);
    expect(await bus.tenant(Pages, 'ada').erase()).toEqual({ schedules: 0, jobs: 2, deadLetters: 1, claims: 2 });
    expect(stored()).toEqual(['removed', 'removed']);
  },
  WAIT_MS,
);

it.each(['read', 'all'])(
  'without %s on the dead letters, rejects an erasure, and removes jobs but no payloads',
  async (right) => {
    const { Pages, bus, stored } = await setUp(`without-${right}`, [right]);
    await expect(bus.tenant(Pages, 'ada').erase()).rejects.toMatchObject({ code: 'ENGINE_REFUSED' });
    expect(await bus.jobs(Pages).clean({ state: 'failed' })).toBe(1);
    expect(await bus.job(Pages, 'good').remove()).toBe(true);
    expect(stored()).toEqual(['bad', 'good']);
  },
  WAIT_MS,
);

it(
  "with the rights of sends, names the declaration that deletes a removed job's payload",
  async () => {
    const { Pages, bus, stored, warnings } = await setUp('sender', [], 'sends');
    expect(await bus.job(Pages, 'good').remove()).toBe(true);
    expect(stored()).toEqual(['bad', 'good']);
    expect(warnings).toContainEqual(expect.stringContaining('declare the queue in reads, and apply the plan again'));
  },
  WAIT_MS,
);

it(
  "deletes a removed job's payload with the rights of reads",
  async () => {
    const { Pages, bus, stored } = await setUp('reader', [], 'reads');
    expect(await bus.job(Pages, 'good').remove()).toBe(true);
    expect(stored()).toEqual(['bad', 'removed']);
  },
  WAIT_MS,
);
