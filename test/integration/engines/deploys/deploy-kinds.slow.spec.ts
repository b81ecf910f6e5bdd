// The rows of docs/changing.md about kinds of event.
import { expect, it } from '@jest/globals';
import { type BusOptions, type Topic, json, topic } from '@trunkline/bus';
import { readHistory } from '@trunkline/bus/engine';
import { busInternals } from '@trunkline/bus/internal';
import { nodeClock } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { type Deployment, type Version, WAIT_MS } from '../../deploys/deployment.js';
import { EXACTLY_ONCE, type Item } from '../../deploys/ledger.js';
import { mixing, publishing } from '../../deploys/senders.js';
import { describeDeploys } from '../../deploys/servers.js';

const Users = topic('users', json<Item>());
const Created = Users.eventKind('created', json<Item>());
const Deleted = Users.eventKind('deleted', json<Item>());
const Erased = Users.eventKind('erased', json<Item>());
const SHORT_WAIT = { limits: { unhandledKindWaitMs: 2_000 } };

/** Every version also handles and publishes `Created`. All kinds have one label, so the audit checks their order. */
function app(handled: readonly Topic<Item>[], published = Created, options: Partial<BusOptions> = {}): Version {
  return {
    options,
    register: (bus, ledger) => bus.subscribe([Created, ...handled], ledger.handler('users'), { from: 'earliest' }),
    send: mixing(publishing(Created, 'users'), publishing(published, 'users')),
  };
}

async function deployEach(system: Deployment, versions: readonly Version[]): Promise<void> {
  for (const version of versions) {
    await system.deploy(version);
    expect(await system.audit('users')).toEqual(EXACTLY_ONCE);
  }
  expect(system.warnings).toEqual([]);
}

async function untilHeld(system: Deployment): Promise<void> {
  const isHeld = (): boolean => system.buses().some((bus) => bus.health().lanes[0]!.notice?.includes('"deleted"'));
  await until('an instance holds the kind', isHeld, WAIT_MS);
}

/** Waits until every event is handled or a dead letter, and returns the ids of the dead letters. */
async function deadIds(system: Deployment): Promise<number[]> {
  await system.stopLoad();
  const ids: number[] = [];
  const isComplete = async (): Promise<boolean> => {
    ids.length = 0;
    for await (const { value } of system.buses()[0]!.deadLetters('users.shop').list())
      ids.push((JSON.parse(Buffer.from(value!).toString()) as Item).id);
    return system.ledger.audit('users').missing.every((id) => ids.includes(id));
  };
  await until('every event is handled or a dead letter', isComplete, WAIT_MS);
  return ids;
}

describeDeploys((current) => {
  it.each([true, false])(
    'a kind is added in one deploy, removed in two, and restored (announcements: %s)',
    async (announcements) => {
      const options = { announcements };
      const [absent, unused] = [app([], Created, options), app([Deleted], Created, options)];
      const added = app([Deleted], Deleted, options);
      await deployEach(current(), [absent, added, unused, absent, added]);
    },
  );

  it('a kind is renamed in two deploys, and renamed back', async () => {
    const [before, after, both] = [app([Deleted], Deleted), app([Erased], Erased), [Deleted, Erased]];
    await deployEach(current(), [before, app(both, Erased), after, app(both, Deleted), before]);
  });

  it('a rollback leaves dead letters, which are redriven after the next deploy', async () => {
    const system = current();
    await system.deploy(app([], Created, SHORT_WAIT));
    const canary = await system.start(app([Deleted], Deleted));
    await untilHeld(system);
    await system.stop(canary);
    expect(await deadIds(system)).not.toEqual([]);
    expect(system.ledger.audit('users')).toMatchObject({ repeated: [], reordered: [] });
    await system.deploy(app([Deleted], Deleted));
    await system.buses()[0]!.deadLetters('users.shop').redrive();
    expect(await system.audit('users')).toMatchObject({ missing: [], repeated: [] });
  });

  it("a handler of another service's kind is added, and removed while that is still published", async () => {
    const system = current();
    const before = { register: app([]).register!, options: SHORT_WAIT };
    const after = { register: app([Deleted]).register! };
    await system.deploy(before);
    const old = system.buses();
    const first = await system.start(after);
    const isAnnounced = async (): Promise<boolean> => {
      const { engine } = busInternals(first).connection;
      for await (const { value } of readHistory({ engine, clock: nodeClock }, 'trunkline.announcements'))
        if (Buffer.from(value!).includes('"eventKinds":["created","deleted"]')) return true;
      return false;
    };
    await until('the new instance is announced', () => isAnnounced().catch(() => false), WAIT_MS);
    await system.deploy({ send: app([], Deleted).send! }, 'accounts');
    await untilHeld(system);
    for (const bus of old) await system.stop(bus);
    expect(await system.audit('users')).toEqual(EXACTLY_ONCE);
    expect(system.warnings).toEqual([]);

    const last = await system.start(before);
    await untilHeld(system);
    await system.stop(first);
    await until('later events are skipped', () => last.health().lanes[0]!.skippedKinds !== undefined, WAIT_MS);
    const created = (): number[] => system.ledger.sent('users').filter((id) => id % 5 !== 0);
    expect(await system.audit('users', created)).toEqual(EXACTLY_ONCE);
    expect(last.health().lanes[0]!.deadLettered).toBeGreaterThan(0);
  });
});
