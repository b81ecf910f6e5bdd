import { describe, expect, it } from '@jest/globals';
import { SeededRandom } from '@trunkline/platform';
import {
  ConsumerShard,
  REBALANCE_MS,
  SESSION_MS,
  assignedIn,
  claim,
  classicAssignment,
} from '../../test/consumer-shard.js';
import { MixedGroupSimulation } from '../../test/mixed-group-simulation.js';
import type { GroupError, JoinAnswer, JoinRequest, SyncAnswer } from '../group/requests.js';

const ALL = ['t0', 't1', 't2', 't3'];
const DAY_MS = 86_400_000;

/** Member a has epoch 2 and must revoke t2 and t3 for b, which has epoch 3. */
function revoking() {
  const group = new ConsumerShard();
  expect(group.heartbeat('a', 0)).toBe('2 [t0 t1 t2 t3]');
  expect(group.heartbeat('b', 0)).toBe('3 []');
  expect(group.heartbeat('a', 2)).toBe('2 [t0 t1]');
  return group;
}

function join(group: ConsumerShard, memberId: string, owned: string[] = [], fields: Partial<JoinRequest> = {}) {
  const request = group.joinRequest(memberId, owned, fields);
  const response = group.send<JoinAnswer>((reply) => ({ kind: 'join', request, reply }));
  return response?.error === 'NONE' ? `${response.memberId} ${response.generation}` : response?.error;
}

function sync(group: ConsumerShard, memberId: string, generation: number, assignment?: Uint8Array) {
  const assignments = assignment === undefined ? [] : [{ memberId, assignment }];
  const request = { ...claim(memberId, generation), protocolType: null, protocol: null, assignments };
  const response = group.send<SyncAnswer>((reply) => ({ kind: 'sync', request, reply }))!;
  return response.error === 'NONE' ? assignedIn(response.assignment).join(' ') : response.error;
}

function classicHeartbeat(group: ConsumerShard, memberId: string, generation: number) {
  return group.send<GroupError>((reply) => ({ kind: 'heartbeat', request: claim(memberId, generation), reply }));
}

/** A classic group in generation 1, whose only member is classic-1. */
function classicGroup(consumer = {}, assignment = classicAssignment(ALL), fields: Partial<JoinRequest> = {}) {
  const group = new ConsumerShard();
  group.consumer = { ...group.consumer, ...consumer };
  group.restart();
  const [memberId] = join(group, '', [], fields)!.split(' ');
  sync(group, memberId!, 1, assignment);
  return group;
}

describe('reconciliation', () => {
  it('gives a partition to its next owner only after the previous one has revoked it', () => {
    const group = revoking();
    expect(group.heartbeat('a', 2)).toBe('2');
    expect(group.heartbeat('a', 2, group.owning(['t0', 't1', 't2']))).toBe('2');
    expect(group.heartbeat('b', 3)).toBe('3');
    expect(group.listed).toBe('consumer Reconciling');
    expect(group.heartbeat('a', 2, group.owning(['t0', 't1']))).toBe('3');
    expect(group.heartbeat('b', 3)).toBe('3 [t2 t3]');
    expect(group.listed).toBe('consumer Stable');
  });

  it('writes nothing while a member waits or repeats itself', () => {
    const group = revoking();
    const { length } = group.log;
    group.heartbeat('b', 3);
    group.heartbeat('b', 3, { topicNames: ['t', 't'], rebalanceTimeoutMs: REBALANCE_MS, owned: [] });
    group.heartbeat('a', 2);
    expect(group.log).toHaveLength(length);
  });

  it('accepts the previous epoch after a lost response, and fences any other', () => {
    const group = revoking();
    const kept = group.owning(['t0', 't1']);
    group.heartbeat('a', 2, kept);
    expect(group.heartbeat('a', 2, kept)).toBe('3 [t0 t1]');
    expect(group.heartbeat('a', 2, group.owning(ALL))).toBe('FENCED_MEMBER_EPOCH');
    expect(group.heartbeat('a', 1, kept)).toBe('FENCED_MEMBER_EPOCH');
    expect(group.heartbeat('a', 4, kept)).toBe('FENCED_MEMBER_EPOCH');
    expect(group.heartbeat('a', 0)).toBe('3 [t0 t1]');
  });

  it('follows topics that are created, grown, deleted and created again', () => {
    const group = new ConsumerShard({});
    expect(group.heartbeat('a', 0)).toBe('2 []');
    group.setTopic('t', 1);
    expect(group.heartbeat('a', 2)).toBe('3 [t0]');
    group.setTopic('other', 1);
    expect(group.heartbeat('a', 3)).toBe('3');
    group.setTopic('t', 2);
    expect(group.heartbeat('a', 3)).toBe('4 [t0 t1]');
    group.setTopic('t', 0);
    group.setTopic('t', 2);
    group.restart();
    expect(group.heartbeat('a', 4)).toBe('4 []');
    expect(group.heartbeat('a', 4, { owned: [] })).toBe('5 [t0 t1]');
  });

  it('assigns the matches of a regular expression, and forgets them with its last subscriber', () => {
    const group = new ConsumerShard({ t: 1, u: 1 });
    const resolved = (...topicNames: string[]) => ({ regex: '.', matches: { topicNames, version: 1, evaluatedMs: 1 } });
    expect(group.heartbeat('a', 0, { topicNames: null, regex: '.', resolved: resolved('t') })).toBe('2 [t0]');
    expect(group.heartbeat('a', 2, { resolved: resolved('t', 'u') })).toBe('3 [t0 u0]');
    group.restartFromSnapshot();
    expect(group.heartbeat('a', 3, { resolved: resolved('t', 'u') })).toBe('3');
    expect(group.heartbeat('a', 3, { regex: '', topicNames: ['u'] })).toBe('3 [u0]');
    expect([...group.shard.snapshot()].map(({ kind }) => kind)).not.toContain('consumer-regex');
  });

  it('uses the assignor that most members ask for', () => {
    const group = new ConsumerShard({ t: 1, u: 1 });
    const fields = { topicNames: ['t', 'u'] };
    group.heartbeat('a', 0, fields);
    group.heartbeat('b', 0, fields);
    const targets = () => group.shard.consumerGroups.describe('g')!.members.map(({ target }) => target.length);
    expect(targets()).toEqual([1, 1]);
    group.heartbeat('b', 3, { assignor: 'range' });
    expect(targets()).toEqual([2, 0]);
  });

  it('limits the size of a group, and the length of ids', () => {
    const group = new ConsumerShard();
    group.consumer = { ...group.consumer, sizeMax: 1 };
    group.restart();
    expect(group.heartbeat('x'.repeat(40_000), 0)).toBe('INVALID_REQUEST');
    expect(group.heartbeat('a', 0, { clientId: '\ufffd'.repeat(20_000) })).toBe('INVALID_REQUEST');
    group.heartbeat('a', 0);
    expect(group.heartbeat('b', 0)).toBe('GROUP_MAX_SIZE_REACHED');
    expect(join(group, '')).toBe('GROUP_MAX_SIZE_REACHED');
    expect(group.heartbeat('a', 0)).toBe('2 [t0 t1 t2 t3]');
  });
});

describe('timeouts', () => {
  it('finish a removal that a crash cut short', () => {
    const group = revoking();
    group.crashAfter = 2;
    group.heartbeat('a', -1);
    expect(group.memberIds).toEqual(['a', 'b']);
    group.advance(0);
    expect(group.memberIds).toEqual(['b']);
  });

  it('remove a silent member', () => {
    const group = revoking();
    group.advance(SESSION_MS - 1);
    expect(group.heartbeat('b', 3)).toBe('3');
    group.advance(1);
    expect(group.heartbeat('a', 2)).toBe('UNKNOWN_MEMBER_ID');
    expect(group.listed).toBe('consumer Assigning');
    expect(group.heartbeat('b', 3)).toBe('4 [t0 t1 t2 t3]');
  });

  it.each([false, true])('remove a member that sends heartbeats but does not revoke (restart: %s)', (restart) => {
    const group = revoking();
    if (restart) group.restart();
    for (let third = 0; third < 3; third++) {
      expect([group.heartbeat('a', 2), group.heartbeat('b', 3)]).toEqual(['2', '3']);
      group.advance(REBALANCE_MS / 3);
    }
    expect(group.memberIds).toEqual(['b']);
  });

  it('do not count the time of a slow commit, except for a member that is known to be dead', () => {
    const group = revoking();
    group.restart('a');
    group.shard.waited('g', { ...group.now, monotonicMs: 10_000 });
    group.advance(0);
    expect(group.memberIds).toEqual(['b']);
    group.advance(SESSION_MS);
    expect(group.memberIds).toEqual(['b']);
  });
});

describe('a static member', () => {
  const instanceId = 'i1';

  it('hands its partitions to its successor without a new epoch', () => {
    const group = new ConsumerShard();
    group.heartbeat('a', 0, { instanceId });
    expect(group.heartbeat('a', 0, { instanceId })).toBe('2 [t0 t1 t2 t3]');
    expect(group.heartbeat('b', 0, { instanceId })).toBe('UNRELEASED_INSTANCE_ID');
    expect(group.heartbeat('a', -2, { instanceId })).toBe('-2');
    group.restart();
    expect(group.heartbeat('b', 0, { instanceId })).toBe('2 [t0 t1 t2 t3]');
    expect(group.heartbeat('a', 2, { instanceId })).toBe('FENCED_INSTANCE_ID');
  });

  it('keeps its partitions from others until its session expires', () => {
    const group = new ConsumerShard();
    group.heartbeat('a', 0, { instanceId });
    group.heartbeat('a', -2, { instanceId });
    group.advance(SESSION_MS - 1);
    expect(group.heartbeat('b', 0)).toBe('3 []');
    group.advance(1);
    expect(group.heartbeat('b', 3)).toBe('4 [t0 t1 t2 t3]');
  });
});

describe('offsets', () => {
  it('are committed with an earlier epoch only for partitions that the member has owned since', () => {
    const group = revoking();
    expect(group.commit('a', 2, 't3')).toBe('NONE');
    group.heartbeat('a', 2, group.owning(['t0', 't1']));
    group.heartbeat('b', 3);
    group.restartFromSnapshot();
    expect(group.commit('a', 2, 't0')).toBe('NONE');
    expect(group.commit('a', 2, 't3')).toBe('STALE_MEMBER_EPOCH');
    expect(group.commit('b', 2, 't3')).toBe('STALE_MEMBER_EPOCH');
    expect(group.commit('a', 4, 't0')).toBe('STALE_MEMBER_EPOCH');
    expect(group.commit('a', 2, 't3', true)).toBe('ILLEGAL_GENERATION');
    expect(group.commit('', -1, 't0')).toBe('UNKNOWN_MEMBER_ID');
    expect(group.commit('', -1, 't0', true)).toBe('NONE');
  });

  it('expire while the group has members only for topics that none subscribes to', () => {
    const group = new ConsumerShard({ t: 1, u: 1 });
    group.heartbeat('a', 0);
    group.commit('a', 2, 't0');
    group.commit('a', 2, 'u0');
    const later = { ...group.now, wallMs: group.now.wallMs + 7 * DAY_MS };
    const { records } = group.shard.decide({ kind: 'expire', request: { groupId: 'g' } }, later);
    expect(records).toEqual([{ kind: 'offset', groupId: 'g', topic: 'u', partition: 0, value: null }]);
  });

  it('of an empty group are kept for the retention period after its last member left, and then the group goes', () => {
    const group = new ConsumerShard();
    group.commit('', -1, 't0');
    group.advance(6 * DAY_MS);
    group.heartbeat('a', 0);
    group.heartbeat('a', -1);
    group.advance(6 * DAY_MS);
    expect(group.shard.offset('g', 't', 0)).toBeDefined();
    group.advance(DAY_MS);
    expect([group.listed, group.shard.entries, group.shard.typedGroupBytes]).toEqual(['', 0, 0]);
  });
});

describe('migration', () => {
  it('upgrades a classic group with its partitions, and downgrades it when the last new member leaves', () => {
    const group = classicGroup();
    expect(group.heartbeat('b', 0)).toBe('2 []');
    expect(group.commit('classic-1', 1, 't3')).toBe('NONE');
    expect(classicHeartbeat(group, 'classic-1', 1)).toBe('REBALANCE_IN_PROGRESS');
    expect(join(group, 'classic-1', ALL)).toBe('classic-1 1');
    expect(sync(group, 'classic-1', 1)).toBe('t0 t1');
    expect(group.heartbeat('b', 2)).toBe('2');
    expect(join(group, 'classic-1', ['t0', 't1'])).toBe('classic-1 2');
    expect(group.heartbeat('b', 2)).toBe('2 [t2 t3]');
    expect(classicHeartbeat(group, 'classic-1', 2)).toBe('NONE');
    group.heartbeat('b', -1);
    expect([group.listed, group.shard.typedGroupBytes]).toEqual(['classic PreparingRebalance', 0]);
    expect(group.commit('classic-1', 2, 't0')).toBe('NONE');
    expect(join(group, 'classic-1', ['t0', 't1'])).toBe('classic-1 3');
  });

  it('rebalances after a downgrade also if the coordinator restarts first', () => {
    const group = classicGroup();
    group.heartbeat('b', 0);
    group.heartbeat('b', -1);
    group.restart();
    group.advance(SESSION_MS - 1);
    classicHeartbeat(group, 'classic-1', 2);
    group.advance(1);
    expect(classicHeartbeat(group, 'classic-1', 2)).toBe('REBALANCE_IN_PROGRESS');
  });

  it('does not bring back a classic member that was removed with the downgrade', () => {
    const group = classicGroup();
    group.heartbeat('b', 0);
    join(group, '');
    const members = ['classic-1', 'b'].map((memberId) => ({ memberId, instanceId: null }));
    group.feed({ kind: 'leave', request: { groupId: 'g', members }, reply: () => {} });
    group.restart();
    expect([group.listed, classicHeartbeat(group, 'classic-1', 3)]).toEqual(['classic Stable', 'UNKNOWN_MEMBER_ID']);
  });

  it('withholds partitions that a cooperative member was revoking when the group was upgraded', () => {
    const group = classicGroup();
    expect(join(group, 'classic-1', ALL)).toBe('classic-1 2');
    sync(group, 'classic-1', 2, classicAssignment(['t0', 't1']));
    expect(group.heartbeat('b', 0)).toBe('3 []');
    join(group, 'classic-1', ['t0', 't1']);
    expect(group.heartbeat('b', 3)).toBe('3 [t2 t3]');
  });

  it('tells a parked JoinGroup to join again', () => {
    const group = classicGroup();
    const errors: string[] = [];
    group.feed({ kind: 'join', request: group.joinRequest(''), reply: ({ error }) => errors.push(error) });
    group.heartbeat('b', 0);
    expect(errors).toEqual(['REBALANCE_IN_PROGRESS']);
  });

  it('keeps the partitions of a static member that changes its protocol in either direction', () => {
    const group = classicGroup({}, undefined, { instanceId: 'i1' });
    expect(group.heartbeat('b', 0, { instanceId: 'i1' })).toBe('2 [t0 t1 t2 t3]');
    expect(join(group, '', [], { instanceId: 'i1' })).toBe('i1-2 2');
    expect(group.listed).toBe('classic PreparingRebalance');
  });

  it('follows group.consumer.migration.policy, and leaves groups with custom assignors alone', () => {
    for (const group of [
      classicGroup({ allowsUpgrade: false }),
      classicGroup({}, classicAssignment(ALL, Uint8Array.of(1))),
    ]) {
      expect(group.heartbeat('b', 0)).toBe('GROUP_ID_NOT_FOUND');
      expect(classicHeartbeat(group, 'classic-1', 1)).toBe('NONE');
    }
    const group = classicGroup({ allowsDowngrade: false });
    group.heartbeat('b', 0);
    group.heartbeat('b', -1);
    expect(join(group, 'classic-1')).toBe('classic-1 3');
    expect(sync(group, 'classic-1', 3)).toBe('t0 t1 t2 t3');
    group.setTopic('t', 5);
    expect(classicHeartbeat(group, 'classic-1', 3)).toBe('REBALANCE_IN_PROGRESS');
  });

  it('removes a classic member that does not rejoin, and does not take it back with its old partitions', () => {
    const group = classicGroup();
    group.heartbeat('b', 0);
    for (let third = 0; third < 3; third++) {
      expect(classicHeartbeat(group, 'classic-1', 1)).toBe('REBALANCE_IN_PROGRESS');
      group.heartbeat('b', 2);
      group.advance(REBALANCE_MS / 3);
    }
    expect(join(group, 'classic-1', ALL)).toBe('UNKNOWN_MEMBER_ID');
    expect(join(group, '', ALL, { idRequired: true })).toBe('MEMBER_ID_REQUIRED');
    expect(join(group, 'classic-3', ALL)).toBe('classic-3 4');
  });

  it('leaves exactly one group after a crash at any record of an upgrade', () => {
    const outcomes = new Set<string>();
    for (let kept = 0; kept < 15; kept++) {
      const group = classicGroup();
      group.crashAfter = kept;
      group.heartbeat('b', 0);
      group.advance(0);
      outcomes.add(`${group.listed}: ${group.memberIds.join()} in ${group.shard.entries} records`);
    }
    expect([...outcomes]).toEqual([
      'classic Stable: classic-1 in 1 records',
      'consumer Reconciling: classic-1,b in 8 records',
    ]);
  });
});

describe('a simulated group with members of both protocols', () => {
  /** Set GROUP_RUNS for a longer search, and GROUP_SEED to repeat a run. */
  const runs = Number(process.env['GROUP_RUNS'] ?? 20);
  const seeds = process.env['GROUP_SEED']
    ? [Number(process.env['GROUP_SEED'])]
    : Array.from({ length: runs }, (_, at) => at);

  it('never gives a partition two owners, and assigns every partition once the faults stop', () => {
    let migrations = 0;
    for (const seed of seeds) {
      const random = new SeededRandom(seed);
      const simulation = new MixedGroupSimulation((limit) => random.below(limit));
      try {
        simulation.run(500 + random.below(240));
        const owned = simulation.settle(random.below(7), 1 + random.below(7));
        const counts = owned.map(({ length }) => length);
        expect(new Set(owned.flat()).size).toBe(simulation.coordinator.topics.get('t')!.partitions.length);
        expect(Math.max(...counts) - Math.min(...counts)).toBeLessThan(2);
      } catch (reason) {
        throw new Error(`GROUP_SEED=${seed}: ${String(reason)}`, { cause: reason });
      }
      migrations += simulation.migrations;
    }
    expect(migrations).toBeGreaterThanOrEqual(seeds.length);
  });
});
