import { describe, expect, it } from '@jest/globals';
import { MembershipScript } from '../../../test/membership-script.js';
import { KafkaError } from '../../error.js';
import type { ClassicRequest, ClassicResponse } from './classic-requests.js';
import { ClassicMembership, type ClassicMembershipOptions } from './classic-membership.js';
import { type TopicPartition, nameOfPartition } from '../../topic-partition.js';

const OPTIONS: ClassicMembershipOptions = {
  groupId: 'mail',
  instanceId: undefined,
  isCooperative: true,
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 60_000,
  heartbeatMs: 3_000,
  retryBackoffMs: 100,
  retryBackoffMaxMs: 1_000,
};

class Script extends MembershipScript<ClassicRequest, ClassicResponse, ClassicMembership> {
  constructor(options: Partial<ClassicMembershipOptions> = {}) {
    super(new ClassicMembership({ ...OPTIONS, ...options }), (request) => `send ${formatRequest(request)}`);
  }

  /** Advances to a stable member that owns these partitions. */
  member(held: readonly string[] = ['a/0', 'a/1'], generation = 1): this {
    this.start();
    this.respond(joined({ isIdOnly: true }));
    this.respond(joined({ generation }));
    this.respond(synced(held));
    return this;
  }
}

function formatRequest(request: ClassicRequest): string {
  switch (request.api) {
    case 'join':
      return `join as '${request.memberId}' owning ${request.owned.map(nameOfPartition).join(' ') || 'nothing'} of ${request.generation}`;
    case 'assign':
      return `assign by ${request.protocolName}`;
    case 'sync':
      return `sync ${request.generation} with ${request.assignments.length}`;
    default:
      return request.api;
  }
}

function joined(change: Partial<Extract<ClassicResponse, { api: 'join' }>> = {}): ClassicResponse {
  const plain = {
    api: 'join',
    isIdOnly: false,
    memberId: 'm1',
    generation: 1,
    protocolName: 'cooperative-sticky',
  } as const;
  return { ...plain, leader: 'm0', skipAssignment: false, peers: [], ...change };
}

function synced(names: readonly string[]): ClassicResponse {
  return { api: 'sync', assigned: names.map(partitionOf) };
}

function partitionOf(name: string): TopicPartition {
  const [topic = '', partition = ''] = name.split('/');
  return { topic, partition: Number(partition) };
}

describe('a member of a classic group', () => {
  it('rejoins with the assigned member ID (KIP-394), syncs and becomes stable', () => {
    const script = new Script();
    expect(script.start()).toEqual(["send join as '' owning nothing of -1"]);
    expect(script.respond(joined({ isIdOnly: true }))).toEqual(["send join as 'm1' owning nothing of -1"]);
    expect(script.respond(joined())).toEqual(['send sync 1 with 0']);
    expect(script.respond(synced(['a/0']))).toEqual(['assigned a/0']);
    expect(script.machine.state).toBe('stable');
    expect(script.machine.identity).toEqual({ memberId: 'm1', generation: 1, instanceId: null });
  });

  it('assigns the partitions when it is the leader', () => {
    const script = new Script();
    script.start();
    expect(script.respond(joined({ leader: 'm1' }))).toEqual(['send assign by cooperative-sticky']);
    const assignments = [{ memberId: 'm1', assignment: new Uint8Array() }];
    expect(script.respond({ api: 'assign', assignments })).toEqual(['send sync 1 with 1']);
    expect(script.machine.isLeader).toBe(true);
  });

  it('skips the assignment if the broker says so (KIP-814)', () => {
    const script = new Script({ instanceId: 'i' });
    script.start();
    expect(script.respond(joined({ leader: 'm1', skipAssignment: true }))).toEqual(['send sync 1 with 0']);
    expect(script.machine.isLeader).toBe(true);
  });

  it('sends heartbeats on a timer, independently of its handlers', () => {
    const script = new Script().member();
    for (let heartbeat = 1; heartbeat <= 100; heartbeat++) {
      expect(script.wake()).toEqual(['send heartbeat']);
      expect(script.nowMs).toBe(3_000 * heartbeat);
      expect(script.respond({ api: 'heartbeat' })).toEqual([]);
    }
    expect(script.machine.state).toBe('stable');
  });

  it('keeps its partitions during a cooperative rebalance', () => {
    const script = new Script().member();
    script.wake();
    expect(script.reject('REBALANCE_IN_PROGRESS')).toEqual(["send join as 'm1' owning a/0 a/1 of 1"]);
    script.respond(joined({ generation: 2 }));
    expect(script.respond(synced(['a/0', 'a/1']))).toEqual(['assigned nothing']);
  });

  it('releases revoked partitions and rejoins so that others get them (KIP-429)', () => {
    const script = new Script().member();
    script.changed();
    script.respond(joined({ generation: 2 }));
    expect(script.respond(synced(['a/0', 'b/0']))).toEqual(['assigned b/0', 'revoke a/1']);
    expect(script.machine.held.map(nameOfPartition)).toEqual(['a/0', 'a/1', 'b/0']);
    expect(script.released()).toEqual(["send join as 'm1' owning a/0 b/0 of 2"]);
  });

  it('rejoins for partitions released early while others are still being revoked', () => {
    const script = new Script().member(['a/0', 'a/1', 'a/2']);
    script.changed();
    script.respond(joined({ generation: 2 }));
    expect(script.respond(synced(['a/0']))).toEqual(['assigned nothing', 'revoke a/1 a/2']);
    expect(script.releaseEarly(partitionOf('a/2'))).toEqual(["send join as 'm1' owning a/0 a/1 of 2"]);
    script.respond(joined({ generation: 3 }));
    script.respond(synced(['a/0']));
    expect(script.releaseEarly(partitionOf('a/2'))).toEqual([]);
    expect(script.released()).toEqual(["send join as 'm1' owning a/0 of 3"]);
  });

  it('does not rejoin an eager group until everything is released', () => {
    const script = new Script({ isCooperative: false }).member();
    script.changed();
    expect(script.releaseEarly(partitionOf('a/0'))).toEqual([]);
    expect(script.released()).toEqual(["send join as 'm1' owning nothing of 1"]);
  });

  it('reports partitions as owned until they are released', () => {
    const script = new Script().member();
    script.changed();
    script.respond(joined({ generation: 2 }));
    script.respond(synced(['a/0']));
    script.wake();
    expect(script.reject('REBALANCE_IN_PROGRESS')).toEqual(["send join as 'm1' owning a/0 a/1 of 2"]);
  });

  it('reassigns a returned partition only after its revocation has finished', () => {
    const script = new Script().member();
    script.changed();
    script.respond(joined({ generation: 2 }));
    script.respond(synced(['a/0']));
    script.changed();
    script.respond(joined({ generation: 3 }));
    expect(script.respond(synced(['a/0', 'a/1']))).toEqual(['assigned nothing']);
    expect(script.released()).toEqual(['assigned a/1']);
  });

  it('rejoins for released partitions even if the rest was reassigned to it meanwhile', () => {
    const script = new Script().member();
    script.changed();
    script.respond(joined({ generation: 2 }));
    expect(script.respond(synced([]))).toEqual(['assigned nothing', 'revoke a/0 a/1']);
    script.changed();
    script.respond(joined({ generation: 3 }));
    expect(script.respond(synced(['a/0']))).toEqual(['assigned nothing']);
    expect(script.released()).toEqual(['assigned a/0', "send join as 'm1' owning a/0 of 3"]);
  });

  it('ignores a release from before it was fenced', () => {
    const script = new Script().member();
    script.changed();
    script.respond(joined({ generation: 2 }));
    script.respond(synced(['a/0']));
    const early = script.revocation;
    script.fencedAt(2, 'UNKNOWN_MEMBER_ID');
    script.respond(joined({ memberId: 'm2', generation: 3 }));
    script.respond(synced(['a/1']));
    script.changed();
    script.respond(joined({ memberId: 'm2', generation: 4 }));
    expect(script.respond(synced([]))).toEqual(['assigned nothing', 'revoke a/1']);
    expect(script.released(early)).toEqual([]);
    expect(script.machine.held.map(nameOfPartition)).toEqual(['a/1']);
    expect(script.released()).toEqual(["send join as 'm2' owning nothing of 4"]);
  });

  it('sends heartbeats while revoking', () => {
    const script = new Script().member();
    script.changed();
    script.respond(joined({ generation: 2 }));
    script.respond(synced([]));
    expect(script.wake()).toEqual(['send heartbeat']);
  });

  it('revokes everything before rejoining an eager group and sends heartbeats meanwhile', () => {
    const script = new Script({ isCooperative: false }).member();
    script.wake();
    expect(script.reject('REBALANCE_IN_PROGRESS')).toEqual(['revoke a/0 a/1']);
    expect(script.wake()).toEqual(['send heartbeat']);
    expect(script.reject('REBALANCE_IN_PROGRESS')).toEqual([]);
    expect(script.released()).toEqual(["send join as 'm1' owning nothing of 1"]);
  });

  it('loses its partitions and rejoins without an ID after UNKNOWN_MEMBER_ID', () => {
    const script = new Script().member();
    script.wake();
    expect(script.reject('UNKNOWN_MEMBER_ID')).toEqual(['lost a/0 a/1', "send join as '' owning nothing of -1"]);
    expect(script.machine.identity.generation).toBe(-1);
  });

  it('keeps its ID after ILLEGAL_GENERATION', () => {
    const script = new Script().member();
    script.wake();
    expect(script.reject('ILLEGAL_GENERATION')).toEqual(['lost a/0 a/1', "send join as 'm1' owning nothing of -1"]);
  });

  it('fails permanently after FENCED_INSTANCE_ID', () => {
    const script = new Script({ instanceId: 'i' }).member();
    script.wake();
    expect(script.reject('FENCED_INSTANCE_ID')).toEqual(['lost a/0 a/1', 'failed FENCED_INSTANCE_ID']);
    expect(script.machine.state).toBe('failed');
    expect(script.changed()).toEqual([]);
  });

  it.each(['NOT_COORDINATOR', 'COORDINATOR_NOT_AVAILABLE', 'DISCONNECTED', 'TIMED_OUT'] as const)(
    'rediscovers its coordinator after %s and stays a member',
    (code) => {
      const script = new Script().member();
      script.wake();
      expect(script.reject(code)).toEqual(['forgetCoordinator']);
      expect(script.wake()).toEqual(['send heartbeat']);
      expect(script.nowMs).toBe(3_100);
    },
  );

  it('retries while its coordinator is loading', () => {
    const script = new Script();
    script.start();
    expect(script.reject('COORDINATOR_LOAD_IN_PROGRESS')).toEqual([]);
    expect(script.wake()).toEqual(["send join as '' owning nothing of -1"]);
    expect(script.nowMs).toBe(100);
  });

  it('backs off exponentially up to the limit', () => {
    const script = new Script();
    script.start();
    const at = Array.from({ length: 6 }, () => {
      script.reject('UNREACHABLE');
      script.wake();
      return script.nowMs;
    });
    expect(at).toEqual([100, 300, 700, 1_500, 2_500, 3_500]);
  });

  it('loses its partitions when the session expires without a response', () => {
    const script = new Script().member();
    script.wake();
    let effects = script.reject('DISCONNECTED');
    while (!effects.includes('lost a/0 a/1')) {
      expect(script.nowMs).toBeLessThanOrEqual(10_000);
      script.wake();
      effects = script.nowMs < 10_000 ? script.reject('UNREACHABLE') : ['lost a/0 a/1'];
    }
    expect(script.nowMs).toBe(10_000);
    expect(script.machine.held).toEqual([]);
    expect(script.machine.lastError?.message).toContain('no response from the coordinator for 10000 ms');
    expect(script.wake()).toEqual(["send join as 'm1' owning nothing of -1"]);
  });

  it('loses its partitions when the session expires during a heartbeat', () => {
    const script = new Script().member();
    script.wake();
    expect(script.wake()).toEqual(['lost a/0 a/1', 'forgetCoordinator']);
  });

  it('ignores the result of a superseded request', () => {
    const script = new Script().member();
    script.wake();
    script.changed();
    script.respond(joined({ generation: 2 }));
    const stale = script.machine.step({
      kind: 'failed',
      nowMs: script.nowMs,
      id: 1,
      error: new KafkaError('UNKNOWN_MEMBER_ID', 'late'),
    });
    expect(stale).toEqual([]);
  });

  it('rejoins after a late sync', () => {
    const script = new Script();
    script.start();
    script.respond(joined());
    expect(script.reject('REBALANCE_IN_PROGRESS')).toEqual(["send join as 'm1' owning nothing of -1"]);
  });

  it('rejoins if topics changed during the rebalance', () => {
    const script = new Script();
    script.start();
    script.respond(joined());
    expect(script.changed()).toEqual([]);
    expect(script.respond(synced(['a/0']))).toEqual(['assigned a/0', "send join as 'm1' owning a/0 of 1"]);
  });

  it('rejoins when a commit shows that it is fenced', () => {
    const script = new Script().member();
    expect(script.fencedAt(1, 'UNKNOWN_MEMBER_ID')).toEqual(['lost a/0 a/1', "send join as '' owning nothing of -1"]);
  });

  it('ignores a fenced commit from an earlier generation', () => {
    const script = new Script().member(['a/0'], 5);
    expect(script.fencedAt(4, 'ILLEGAL_GENERATION')).toEqual([]);
  });

  it('revokes everything and then leaves', () => {
    const script = new Script().member();
    expect(script.close()).toEqual(['revoke a/0 a/1']);
    expect(script.released()).toEqual(['send leave']);
    expect(script.respond({ api: 'leave' })).toEqual(['left']);
    expect(script.machine.state).toBe('closed');
  });

  it('closes even if LeaveGroup fails', () => {
    const script = new Script().member([]);
    expect(script.close()).toEqual(['send leave']);
    expect(script.reject('TIMED_OUT')).toEqual(['left']);
  });

  it('does not leave when it is static (KIP-345)', () => {
    const script = new Script({ instanceId: 'i' }).member();
    script.close();
    expect(script.released()).toEqual(['left']);
  });

  it('aborts a pending join in order to leave, once its partitions are released', () => {
    const script = new Script().member();
    script.changed();
    expect(script.close()).toEqual(['revoke a/0 a/1']);
    expect(script.released()).toEqual(['abortRequest', 'send leave']);
  });

  it('retries slowly after an error that needs an operator', () => {
    const script = new Script();
    script.start();
    script.reject('GROUP_AUTHORIZATION_FAILED');
    expect(script.machine.lastError?.code).toBe('GROUP_AUTHORIZATION_FAILED');
    script.wake();
    expect(script.nowMs).toBe(5_000);
  });
});
