import { describe, expect, it } from '@jest/globals';
import type { Uuid } from '@trunkline/kernel';
import { MembershipScript } from '../../../test/membership-script.js';
import type { HeartbeatParams, HeartbeatResult } from './heartbeat.js';
import { ConsumerMembership, type ConsumerMembershipOptions } from './consumer-membership.js';
import { type TopicPartition, nameOfPartition } from '../../topic-partition.js';

const OPTIONS: ConsumerMembershipOptions = {
  groupId: 'mail',
  memberId: 'mmmmmmmmmmmmmmmmmmmmmA' as Uuid,
  instanceId: undefined,
  sessionTimeoutMs: 45_000,
  retryBackoffMs: 100,
  retryBackoffMaxMs: 1_000,
};

class Script extends MembershipScript<HeartbeatParams, HeartbeatResult, ConsumerMembership> {
  constructor(options: Partial<ConsumerMembershipOptions> = {}) {
    super(new ConsumerMembership({ ...OPTIONS, ...options }), formatRequest);
  }

  replied(epoch: number, assigned: readonly string[] | null = null, isComplete = true): string[] {
    const reply: HeartbeatResult = {
      memberId: null,
      epoch,
      heartbeatMs: 5_000,
      assigned: assigned === null ? null : assigned.map(partitionOf),
      isComplete,
    };
    return this.respond(reply);
  }

  /** Advances to a member that owns `a/0` and `a/1` in epoch 1. */
  member(): this {
    this.start();
    this.replied(1, ['a/0', 'a/1']);
    this.replied(1);
    return this;
  }
}

function formatRequest({ epoch, isFull, owned }: HeartbeatParams): string {
  const what = owned === null ? '' : ` owning ${owned.map(nameOfPartition).join(' ') || 'nothing'}`;
  return `heartbeat ${epoch}${isFull ? ' in full' : ''}${what}`;
}

function partitionOf(name: string): TopicPartition {
  const [topic = '', partition = ''] = name.split('/');
  return { topic, partition: Number(partition) };
}

describe('a member of the consumer protocol (KIP-848)', () => {
  it('joins with a full heartbeat, applies its assignment and acknowledges it', () => {
    const script = new Script();
    expect(script.start()).toEqual(['heartbeat 0 in full owning nothing']);
    expect(script.replied(1, ['a/0'])).toEqual(['assigned a/0', 'heartbeat 1 owning a/0']);
    expect(script.machine.state).toBe('stable');
    expect(script.replied(1)).toEqual([]);
    expect(script.machine.identity).toEqual({ memberId: OPTIONS.memberId, generation: 1, instanceId: null });
  });

  it("sends heartbeats at the broker's interval, with changes only", () => {
    const script = new Script().member();
    expect(script.wake()).toEqual(['heartbeat 1']);
    expect(script.nowMs).toBe(5_000);
    script.replied(1);
    script.wake();
    expect(script.nowMs).toBe(10_000);
  });

  it('acknowledges a revocation only after releasing the partitions', () => {
    const script = new Script().member();
    script.wake();
    expect(script.replied(1, ['a/0'])).toEqual(['revoke a/1'].flatMap((line) => ['assigned nothing', line]));
    expect(script.machine.state).toBe('rebalancing');
    expect(script.wake()).toEqual(['heartbeat 1']);
    script.replied(1);
    expect(script.released()).toEqual(['heartbeat 1 owning a/0']);
    expect(script.replied(2)).toEqual([]);
    expect(script.machine.state).toBe('stable');
  });

  it('acknowledges after the heartbeat in flight', () => {
    const script = new Script().member();
    script.wake();
    script.replied(1, ['a/0']);
    script.wake();
    expect(script.released()).toEqual([]);
    expect(script.replied(1)).toEqual(['heartbeat 1 owning a/0']);
  });

  it('starts new partitions immediately while it revokes others', () => {
    const script = new Script().member();
    script.wake();
    expect(script.replied(2, ['a/0', 'b/0'])).toEqual(['assigned b/0', 'revoke a/1']);
  });

  it('reassigns a returned partition after its revocation has finished', () => {
    const script = new Script().member();
    script.wake();
    script.replied(1, ['a/0']);
    script.wake();
    expect(script.replied(2, ['a/0', 'a/1'])).toEqual(['assigned nothing']);
    expect(script.released()).toEqual(['assigned a/1', 'heartbeat 2 owning a/0 a/1']);
  });

  it('starts the topics whose names are known and acknowledges once all are', () => {
    const script = new Script();
    script.start();
    expect(script.replied(1, ['a/0'], false)).toEqual(['assigned a/0']);
    script.wake();
    expect(script.replied(1, ['a/0', 'b/0'])).toEqual(['assigned b/0', 'heartbeat 1 owning a/0 b/0']);
  });

  it.each(['FENCED_MEMBER_EPOCH', 'UNKNOWN_MEMBER_ID'] as const)(
    'loses its partitions and rejoins after %s',
    (code) => {
      const script = new Script().member();
      script.wake();
      expect(script.reject(code)).toEqual(['lost a/0 a/1', 'heartbeat 0 in full owning nothing']);
      expect(script.machine.identity.generation).toBe(-1);
    },
  );

  it('backs off if the join itself is fenced', () => {
    const script = new Script();
    script.start();
    expect(script.reject('FENCED_MEMBER_EPOCH')).toEqual([]);
    expect(script.wake()).toEqual(['heartbeat 0 in full owning nothing']);
    expect(script.nowMs).toBe(100);
  });

  it('sends a full heartbeat if the last one may not have arrived', () => {
    const script = new Script().member();
    script.wake();
    expect(script.reject('TIMED_OUT')).toEqual(['forgetCoordinator']);
    expect(script.wake()).toEqual(['heartbeat 1 in full owning a/0 a/1']);
  });

  it('loses its partitions when the session expires without a response', () => {
    const script = new Script().member();
    script.wake();
    expect(script.wake()).toEqual(['lost a/0 a/1', 'forgetCoordinator', 'heartbeat 0 in full owning nothing']);
    expect(script.nowMs).toBe(45_000);
  });

  it.each(['UNSUPPORTED_ASSIGNOR', 'UNSUPPORTED_VERSION', 'INVALID_REGULAR_EXPRESSION', 'INVALID_REQUEST'] as const)(
    'fails permanently after %s',
    (code) => {
      const script = new Script();
      script.start();
      expect(script.reject(code)).toEqual([`failed ${code}`]);
    },
  );

  it('waits until its instance ID is released', () => {
    const script = new Script({ instanceId: 'i' });
    script.start();
    script.reject('UNRELEASED_INSTANCE_ID');
    expect(script.machine.lastError?.code).toBe('UNRELEASED_INSTANCE_ID');
    expect(script.wake()).toEqual(['heartbeat 0 in full owning nothing']);
    expect(script.nowMs).toBe(5_000);
  });

  it('rejoins when a commit shows that it is fenced', () => {
    const script = new Script().member();
    expect(script.fencedAt(1, 'UNKNOWN_MEMBER_ID')).toEqual(['lost a/0 a/1', 'heartbeat 0 in full owning nothing']);
    expect(script.fencedAt(1, 'UNKNOWN_MEMBER_ID')).toEqual([]);
  });

  it('revokes everything and then leaves with epoch -1', () => {
    const script = new Script().member();
    expect(script.close()).toEqual(['revoke a/0 a/1']);
    expect(script.wake()).toEqual(['heartbeat 1']);
    expect(script.released()).toEqual(['heartbeat -1']);
    expect(script.replied(-1)).toEqual(['left']);
  });

  it('leaves temporarily with epoch -2 if it is static', () => {
    const script = new Script({ instanceId: 'i' }).member();
    script.close();
    expect(script.released()).toEqual(['heartbeat -2']);
  });

  it('sends a limited number of fast heartbeats while it has no partitions', () => {
    const script = new Script();
    script.start();
    const delays: number[] = [];
    for (let heartbeat = 0; heartbeat < 10; heartbeat++) {
      script.replied(1);
      delays.push(script.machine.wakeAtMs - script.nowMs);
      script.wake();
    }
    expect(delays).toEqual([500, 500, 500, 500, 500, 500, 500, 500, 5_000, 5_000]);
    script.replied(2, ['a/0']);
    script.replied(2);
    expect(script.machine.wakeAtMs - script.nowMs).toBe(5_000);
  });
});
