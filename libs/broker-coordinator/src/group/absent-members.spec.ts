import { expect, it } from '@jest/globals';
import { decodeSubscription, encodeAssignment, encodeSubscription } from '@trunkline/kafka-protocol';
import { GroupScript } from '../../test/group-script.js';
import type { JoinAnswer } from './requests.js';

const listed = (partitions: number[]) => [{ topic: 't', partitions }];

/** Sessions last 10 s. `m1` leads, has partition 0 and a lease of 50 s, and is still revoking partition 1. */
function setUp({ protocol = 'cooperative-sticky', hasLease = true, isSynced = true } = {}) {
  const script = new GroupScript().play('config delay=0');
  const responses = new Map<string, JoinAnswer>();
  const join = (name: string, owned: number[] = []) => {
    const metadata = encodeSubscription(3, { topics: ['t'], ownedPartitions: listed(owned) });
    const request = {
      ...script.claim(name),
      clientId: name,
      clientHost: '/10.0.0.1',
      sessionTimeoutMs: name === 'm1' ? 10_000 : 100_000,
      rebalanceTimeoutMs: 60_000,
      protocolType: 'consumer',
      protocols: [{ name: protocol, metadata }],
      idRequired: false,
      mayBeToldToSkip: false,
      freshId: 'id',
    };
    const reply = (response: JoinAnswer) => {
      responses.set(name, response);
      script.joined(name, response);
    };
    responses.delete(name);
    script.feed({ kind: 'join', request, reply });
  };
  const sync = (name: string, partitions: number[]) => {
    const claim = script.claim(name);
    const assignments = [
      { memberId: claim.memberId, assignment: encodeAssignment(3, { assignedPartitions: listed(partitions) }) },
    ];
    script.feed({
      kind: 'sync',
      request: { ...claim, protocolType: null, protocol: null, assignments },
      reply: () => {},
    });
  };
  const m1SeenBy = (leader: string) => {
    const found = responses.get(leader)!.members.find(({ memberId }) => memberId === 'm1-id');
    if (found === undefined) return undefined;
    const { topics, ownedPartitions } = decodeSubscription(found.metadata);
    return { topics, owned: ownedPartitions.flatMap(({ partitions }) => [...partitions]) };
  };
  const resultOf = (command: string) => script.play(command).lines.at(-1)!.split(' ').at(-1);
  join('m1', [1]);
  const lease = hasLease ? { durationMs: 50_000, isConnected: () => true } : undefined;
  script.feed({ kind: 'heartbeat', request: { ...script.claim('m1'), lease }, reply: () => {} });
  sync('m1', [0]);
  join('m2');
  if (!isSynced) join('m1', [0, 1]);
  return { script, responses, join, sync, m1SeenBy, resultOf };
}

it('rebalances without a silent member after its session, and reserves its partitions until its lease ends', () => {
  const { script, responses, join, sync, m1SeenBy } = setUp();
  script.advance(9_999);
  expect(responses.has('m2')).toBe(false);
  script.advance(1);
  expect(m1SeenBy('m2')).toEqual({ topics: [], owned: [1, 0] });
  sync('m2', [2]);
  script.advance(39_999);
  join('m2', [2]);
  expect(m1SeenBy('m2')).toEqual({ topics: [], owned: [1, 0] });
  sync('m2', [2]);
  script.advance(1);
  join('m2', [2]);
  expect(m1SeenBy('m2')).toBeUndefined();
});

it('accepts the generation of a member that returns, until it has rejoined', () => {
  const { script, join, sync, m1SeenBy, resultOf } = setUp();
  script.advance(10_000);
  sync('m2', [2]);
  join('m2', [2]);
  sync('m2', [2]);
  expect(resultOf('commit m1 t/0=5')).toBe('NONE');
  expect(resultOf('sync m1')).toBe('REBALANCE_IN_PROGRESS');
  expect(resultOf('heartbeat m1')).toBe('REBALANCE_IN_PROGRESS');
  join('m1', [1]);
  expect(resultOf('heartbeat m2')).toBe('REBALANCE_IN_PROGRESS');
  join('m2', [2]);
  expect(m1SeenBy('m2')).toEqual({ topics: ['t'], owned: [1] });
  sync('m2', [2]);
  expect(resultOf('heartbeat m1')).toBe('NONE');
  expect(resultOf('at m1 generation=1\ncommit m1 t/0=6')).toBe('ILLEGAL_GENERATION');
});

it('replaces a leader that falls silent before it has assigned', () => {
  const { script, join, m1SeenBy, resultOf } = setUp({ isSynced: false });
  script.play('sync m2');
  expect(resultOf('tick 10000')).toBe('REBALANCE_IN_PROGRESS');
  join('m2');
  expect(m1SeenBy('m2')).toEqual({ topics: [], owned: [0, 1] });
});

it('keeps a silent member when the last other one leaves', () => {
  const { script, join, m1SeenBy } = setUp();
  script.play('tick 10000\nleave m2\ntick 20000');
  join('m3');
  expect(m1SeenBy('m3')).toEqual({ topics: [], owned: [1, 0] });
});

it('waits for the lease if the assignor would ignore a reservation', () => {
  const { script, responses } = setUp({ protocol: 'range' });
  script.advance(49_999);
  expect(responses.has('m2')).toBe(false);
});

it('removes a silent member without a lease, as Kafka does', () => {
  const { script, m1SeenBy } = setUp({ hasLease: false });
  script.advance(10_000);
  expect(m1SeenBy('m2')).toBeUndefined();
});
