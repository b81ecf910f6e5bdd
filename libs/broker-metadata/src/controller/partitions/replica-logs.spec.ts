import { describe, expect, it } from '@jest/globals';
import { nodeId } from '@trunkline/kernel';
import { ControllerFixture, newTopic, registration } from '../../../test/fixture.js';
import type { ConfigResource, PartitionImage } from '../../image/image.js';
import { CONFIG_RESOURCE_TYPES } from '../../records.js';
import type { ConfigAlteration } from '../config-decisions.js';
import { BrokerLiveness } from '../nodes/broker-liveness.js';
import { type ComparedReplica, compareLogs } from './log-comparison.js';
import { bestFirst, type ReplicaLog } from './replica-logs.js';

const PARTITION = {
  replicas: [1, 2, 3].map(nodeId),
  addingReplicas: [],
  removingReplicas: [],
  elr: [nodeId(3)],
  lastKnownElr: [nodeId(3)],
  leaderEpoch: 5,
} as unknown as PartitionImage;

/** `ends` maps each leader epoch to the offset at which it ends. */
function log(id: number, ends: Record<number, number>, more: Partial<ReplicaLog> = {}): ReplicaLog {
  const epochs = Object.entries(ends).map(([epoch, endOffset]) => ({ epoch: Number(epoch), endOffset }));
  const offsets = { startOffset: 0, endOffset: epochs.at(-1)?.endOffset ?? 0, epochs: epochs.toReversed() };
  return {
    brokerId: nodeId(id),
    brokerEpoch: 1n,
    hasCrashed: true,
    isDurable: true,
    leaderEpoch: 5,
    ...offsets,
    ...more,
  };
}

type Replica = ReplicaLog | Partial<ComparedReplica>;

/** Compares replicas 1, 2 and 3. A log stands for an intact replica, and a replica that is left out is down. */
function compare(given: Replica[], { minIsr = 2, syncs = true, ...changes }: Record<string, unknown> = {}) {
  const partition = { ...PARTITION, ...changes } as PartitionImage;
  const known = given.map((one) => ('epochs' in one ? { id: one.brokerId, log: one } : one));
  const replicas = partition.replicas.map((id) => {
    const found = known.find((one) => one.id === id);
    return { id, copy: 'intact', broker: found ? 'active' : 'down', log: undefined, ...found } as ComparedReplica;
  });
  const result = compareLogs({ partition, replicas, minIsr: minIsr as number, syncs: syncs as boolean });
  return result && `${result.leader} ${result.completeness}`;
}

const lost = (one: ReplicaLog): Replica => ({ id: one.brokerId, copy: 'lost', log: one });
const without = (id: number, more: Partial<ComparedReplica>): Replica => ({ id: nodeId(id), ...more });

describe('when no eligible replica is left and replica 1 led last', () => {
  const LAST = { elr: [], lastKnownElr: [1] };
  const manyEpochs = Object.fromEntries(Array.from({ length: 16 }, (_, at) => [at + 1, at + 6]));

  it.each<[string, Replica[], string | undefined, Record<string, unknown>?]>([
    ['a longer log beats the last leader', [log(1, { 0: 5 }), log(2, { 0: 9 }), log(3, { 0: 9 })], '2 proven'],
    [
      'a log that is many epochs ahead beats it',
      [log(1, { 0: 5 }), log(2, manyEpochs), log(3, manyEpochs)],
      '2 proven',
    ],
    [
      'a later epoch that was never committed loses',
      [log(1, { 0: 6 }), log(2, { 0: 5, 1: 6 }), log(3, { 0: 5 })],
      '1 proven',
    ],
    [
      'a watermark decides between diverged logs',
      [log(1, { 0: 4 }), log(2, { 0: 5, 1: 6 }, { highWatermark: 5 }), log(3, { 0: 6 }, { highWatermark: 6 })],
      '3 proven',
    ],
    [
      'a watermark below the divergence does not',
      [log(1, { 0: 4 }), log(2, { 0: 5, 1: 6 }, { highWatermark: 3 }), log(3, { 0: 6 }, { highWatermark: 5 })],
      '2 proven',
    ],
    [
      'the watermark of an older copy does not vouch for a tail that was never committed',
      [
        lost(log(1, { 0: 5, 1: 6 }, { highWatermark: 6 })),
        log(2, { 0: 9 }, { highWatermark: 9 }),
        log(3, { 0: 9 }, { highWatermark: 9 }),
      ],
      '2 proven',
    ],
    [
      'a log that retention has emptied beats a stale one',
      [lost(log(1, {})), log(2, { 0: 5 }), log(3, {}, { startOffset: 9, endOffset: 9, highWatermark: 9 })],
      '3 proven',
    ],
    [
      'a longer log without its first records loses',
      [lost(log(1, { 0: 9 }, { startOffset: 4 })), log(2, { 0: 8 }), log(3, { 0: 7 })],
      '2 proven',
    ],
    [
      'a log without its first records waits while it may have the only copy of its last ones',
      [lost(log(1, { 0: 9 }, { startOffset: 4 })), log(2, { 0: 5 })],
      undefined,
    ],
    [
      'it beats a longer log without its first records',
      [log(1, { 0: 8 }), lost(log(2, { 0: 9 }, { startOffset: 4 }))],
      '1 presumed',
    ],
    [
      'a replica that was in sync beats a later epoch',
      [log(1, { 0: 4 }), log(2, { 0: 5, 1: 6 }), log(3, { 0: 6 })],
      '3 proven',
      { lastKnownElr: [1, 3] },
    ],
    [
      'it also does if the last leader knows of its loss',
      [lost(log(1, {})), log(2, { 0: 5, 1: 6 }), log(3, { 0: 6 })],
      '3 presumed',
      { lastKnownElr: [1, 3] },
    ],
    [
      'its old copy with a diverged tail loses to later committed records',
      [log(1, { 0: 6 }, { highWatermark: 5 }), log(2, { 0: 5, 1: 9 }, { highWatermark: 9 }), log(3, { 0: 6 })],
      '2 presumed',
    ],
    [
      'that copy also loses to a replica that was in sync',
      [log(1, { 0: 6 }), log(2, { 0: 5, 1: 9 }), log(3, { 0: 5, 1: 9 })],
      '2 proven',
      { lastKnownElr: [1, 3] },
    ],
    [
      'it loses even if a stale replica has the same tail',
      [log(1, { 0: 6 }), log(2, { 0: 5, 1: 6 }), log(3, { 0: 6 })],
      '2 presumed',
      { lastKnownElr: [1, 2] },
    ],
    [
      'beside a later epoch, it waits for the other replica that was in sync',
      [log(1, { 0: 6 }), log(2, { 0: 5, 1: 6 })],
      undefined,
      { lastKnownElr: [1, 3] },
    ],
    [
      'it does not wait if its watermark covers its tail',
      [log(1, { 0: 6 }, { highWatermark: 6 }), log(2, { 0: 5, 1: 6 })],
      '1 presumed',
      { lastKnownElr: [1, 3] },
    ],
    [
      'a watermark from before an unclean election does not count',
      [log(1, { 0: 5, 2: 6 }), log(2, { 0: 5, 2: 6 }), log(3, { 0: 9 }, { highWatermark: 9 })],
      '1 proven',
      { lastKnownElr: [1, 2] },
    ],
    [
      'an old copy with a later epoch loses to the watermark of the last leader',
      [log(1, { 0: 6 }, { highWatermark: 6 }), log(2, { 0: 5, 1: 6 }, { highWatermark: 5 }), log(3, { 0: 5 })],
      '1 proven',
      { lastKnownElr: [1, 2] },
    ],
    [
      'the intact one of two replicas has every record',
      [lost(log(1, { 0: 5 })), log(2, { 0: 9 })],
      '2 presumed',
      { replicas: [1, 2] },
    ],
    [
      'it may not if the other could commit alone',
      [lost(log(1, { 0: 5 })), log(2, { 0: 9 })],
      '2 doubtful',
      { replicas: [1, 2], minIsr: 1 },
    ],
    [
      'two logs wait for a broker that is starting',
      [log(1, { 0: 5 }), log(2, { 0: 5 }), without(3, { broker: 'starting' })],
      undefined,
    ],
    [
      'it waits for a broker that is recovering its logs',
      [log(1, { 0: 5 }), without(2, { broker: 'fenced' })],
      undefined,
    ],
    ['it leads if the others are down', [log(1, { 0: 5 })], '1 presumed'],
    ['it leads with a minimum of 1', [log(1, { 0: 5 }), without(2, { broker: 'fenced' })], '1 presumed', { minIsr: 1 }],
    [
      'it leads in a reassignment',
      [log(1, { 0: 5 }), without(2, { broker: 'fenced' })],
      '1 presumed',
      { addingReplicas: [3] },
    ],
    [
      'it leads beside a release that describes no logs',
      [log(1, { 0: 5 }), log(2, {}, { leaderEpoch: -1 })],
      '1 presumed',
    ],
    ['it waits if it knows of a loss', [lost(log(1, { 0: 5 })), log(2, { 0: 9 })], undefined],
    ['it waits if it knows of a loss, also with a minimum of 1', [lost(log(1, { 0: 5 }))], undefined, { minIsr: 1 }],
    ['it leads despite a loss if it is the only replica', [lost(log(1, { 0: 5 }))], '1 doubtful', { replicas: [1] }],
    [
      'the best of all damaged logs leads',
      [lost(log(1, { 0: 5 })), lost(log(2, { 0: 7 })), log(3, { 0: 6 })],
      '2 doubtful',
    ],
    [
      'two diverged logs replace an unreadable one',
      [without(1, { copy: 'lost' }), log(2, { 0: 8 }), log(3, { 0: 7, 3: 9 })],
      '3 doubtful',
    ],
    [
      'they do not if it could commit alone',
      [without(1, { copy: 'lost' }), log(2, { 0: 8 }), log(3, { 0: 8 })],
      undefined,
      { minIsr: 1 },
    ],
    [
      'a replaced disk does not lead',
      [without(1, { copy: 'replaced', log: log(1, {}) })],
      undefined,
      { replicas: [1] },
    ],
    [
      'two logs suffice without syncs',
      [lost(log(1, { 0: 5 })), log(2, { 0: 9 }, { isDurable: false })],
      '2 doubtful',
      { syncs: false },
    ],
  ])('%s', (_, replicas, expected, changes = {}) => {
    expect(compare(replicas, { ...LAST, ...changes })).toBe(expected);
  });
});

describe('while the last eligible replica is down, a complete log', () => {
  it.each([
    ['the longer of two logs', [log(1, { 0: 5 }), log(2, { 0: 9 })]],
    ['a log that continues the other in a later epoch', [log(1, { 0: 5 }), log(2, { 0: 7, 3: 9 })]],
    ['a log that starts after the other ends', [log(1, { 0: 5 }), log(2, { 3: 9 }, { startOffset: 6 })]],
  ])('is %s', (_, logs) => {
    expect(compare(logs)).toBe('2 proven');
  });

  it.each([
    ['one log', 2, [log(2, { 0: 9 })]],
    ['one log, even if all replicas had to acknowledge', 3, [log(2, { 0: 9 })]],
    ['two logs, if the third replica could commit alone', 1, [log(1, { 0: 5 }), log(2, { 0: 9 })]],
    ['logs that diverge', 2, [log(1, { 0: 8 }), log(2, { 0: 7, 3: 9 })]],
    ['a log that is not synced', 2, [log(1, { 0: 5 }, { isDurable: false }), log(2, { 0: 9 })]],
    ['a replica that may still be fetching', 2, [log(1, { 0: 5 }, { leaderEpoch: 4 }), log(2, { 0: 9 })]],
    ['replicas that did not crash', 2, [1, 2].map((id) => log(id, { 0: 5 }, { hasCrashed: false }))],
  ])('is not proven by %s', (_, minIsr, logs) => {
    expect(compare(logs, { minIsr })).toBeUndefined();
  });
});

it('ranks a later epoch above a longer log', () => {
  const ranked = bestFirst([log(1, { 0: 20 }), log(2, { 0: 5, 1: 6 }), log(3, { 0: 5, 1: 8 })]);
  expect(ranked.map(({ brokerId }) => brokerId)).toEqual([3, 2, 1]);
});

it('an automatic unclean election between several replicas waits for their logs', () => {
  const fixture = new ControllerFixture().withBrokers(1, 2, 3);
  const { controller } = fixture;
  const configs = [{ name: 'unclean.leader.election.enable', value: 'true' }];
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 3] }];
  const [created] = fixture.commit(controller.createTopics([newTopic('t', { assignments, configs })]));
  const shrink = { kind: 'partition-change', topicId: created!.topicId!, partitionId: 0, isr: [nodeId(1)] } as const;
  const leader = () => fixture.image.topics.byName('t')!.partitions[0]!.leader;
  fixture.commit({ records: [shrink], response: undefined });
  fixture.commit(controller.fenceBrokers([nodeId(1)]));
  expect(leader()).toBe(-1);
  const logs = [2, 3].map((id) => log(id, { 0: id }, { brokerEpoch: fixture.image.brokers.get(nodeId(id))!.epoch }));
  fixture.commit(controller.electUncleanLeaders(() => logs));
  expect(leader()).toBe(3);
});

it.each([
  [
    [1, 3],
    [3, 1],
  ],
  [
    [3, 1],
    [1, 3],
  ],
])('the last two in-sync replicas are remembered when they return from a crash in the order %j', (order, expected) => {
  const fixture = new ControllerFixture().withBrokers(1, 2, 3);
  const { controller } = fixture;
  const configs = [{ name: 'min.insync.replicas', value: '2' }];
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 3] }];
  fixture.commit(controller.createTopics([newTopic('t', { assignments, configs })]));
  for (const id of [2, ...order]) {
    const { logDirs } = fixture.image.brokers.get(nodeId(id))!;
    fixture.commit(controller.registerBroker({ ...registration(id, fixture.random), logDirs, heartbeats: true }));
  }
  expect(fixture.image.topics.byName('t')!.partitions[0]).toMatchObject({ leader: -1, lastKnownElr: expected });
});

it('a crashed replica is forgotten when a lower minimum lets the leader commit without it', () => {
  const fixture = new ControllerFixture().withBrokers(1, 2);
  const { controller } = fixture;
  const name = 'min.insync.replicas';
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2] }];
  const lastKnownElr = () => fixture.image.topics.byName('t')!.partitions[0]!.lastKnownElr;
  fixture.commit(controller.createTopics([newTopic('t', { assignments, configs: [{ name, value: '2' }] })]));
  fixture.commit(controller.registerBroker({ ...registration(2, fixture.random), heartbeats: true }));
  expect(lastKnownElr()).toEqual([1, 2]);
  const resource = { type: CONFIG_RESOURCE_TYPES.topic, name: 't' };
  fixture.commit(
    controller.alterConfigs([{ resource, mode: 'incremental', changes: [{ name, operation: 'set', value: '1' }] }]),
  );
  expect(lastKnownElr()).toEqual([]);
});

it('a broker that fails at every start is awaited only once, until a start succeeds', () => {
  const fixture = new ControllerFixture();
  const { controller } = fixture;
  const liveness = new BrokerLiveness({ sessionTimeoutMs: 3_000, lostGraceMs: 300, takeoverMs: 1_500 });
  const register = (nowMs: number) => {
    const request = { ...registration(1, fixture.random), heartbeats: true };
    return fixture.commit(controller.registerBroker(request, { liveness, nowMs })).brokerEpoch;
  };
  register(10_000);
  register(12_000);
  expect(liveness.presence(nodeId(1), 12_500)).toBe('starting');
  const brokerEpoch = register(14_000);
  expect(liveness.presence(nodeId(1), 14_500)).toBe('down');

  const wishes = { wantFence: false, wantShutDown: false, offlineLogDirs: [] };
  const heartbeat = { brokerId: nodeId(1), brokerEpoch, currentMetadataOffset: Number(brokerEpoch), ...wishes };
  fixture.commit(controller.brokerHeartbeat(heartbeat, liveness, 15_000));
  register(20_000);
  expect(liveness.presence(nodeId(1), 20_500)).toBe('starting');
});

it('a broker that sends heartbeats while it opens its logs is awaited for a minute', () => {
  const liveness = new BrokerLiveness({ sessionTimeoutMs: 3_000, lostGraceMs: 300, takeoverMs: 1_500 });
  liveness.registered(nodeId(1), 10_000);
  liveness.heard(nodeId(1), 68_000);
  const presences = [69_000, 70_500, 72_000].map((nowMs) => liveness.presence(nodeId(1), nowMs));
  expect(presences).toEqual(['starting', 'fenced', 'down']);
});

describe('raising min.insync.replicas', () => {
  const TOPIC = { type: CONFIG_RESOURCE_TYPES.topic, name: 't' };
  const CLUSTER = { type: CONFIG_RESOURCE_TYPES.broker, name: '' };

  /** Returns a function that sets or deletes the minimum of resources in one request, and returns their errors. */
  function topicWithIsr(isr: number[]) {
    const fixture = new ControllerFixture().withBrokers(1, 2, 3);
    const { controller } = fixture;
    const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 3] }];
    const [created] = fixture.commit(controller.createTopics([newTopic('t', { assignments })]));
    const set = (...values: [ConfigResource, string | null][]) => {
      const alterations = values.map(([resource, value]): ConfigAlteration => {
        const operation = value === null ? 'delete' : 'set';
        return { resource, mode: 'incremental', changes: [{ name: 'min.insync.replicas', operation, value }] };
      });
      return fixture.commit(controller.alterConfigs(alterations)).map(({ error }) => error?.message);
    };
    set([CLUSTER, '1']);
    const shrink = { topicId: created!.topicId!, partitionId: 0, isr: isr.map(nodeId) };
    fixture.commit({ records: [{ kind: 'partition-change', ...shrink }], response: undefined });
    return set;
  }
  const REJECTED = expect.stringContaining('cannot be raised to 2 while t-0 has 1 of 3 replicas in sync');

  it.each([TOPIC, CLUSTER])('is rejected while only the leader has the committed records (%j)', (resource) => {
    expect(topicWithIsr([1])([resource, '2'])).toEqual([REJECTED]);
  });

  it('is rejected if the topic would inherit a value that the same request raises', () => {
    const set = topicWithIsr([1]);
    set([TOPIC, '1']);
    expect(set([CLUSTER, '2'], [TOPIC, null])).toEqual([undefined, REJECTED]);
  });

  it('is accepted, even above the ISR, once two replicas have them', () => {
    expect(topicWithIsr([1, 2])([TOPIC, '3'])).toEqual([undefined]);
  });
});
