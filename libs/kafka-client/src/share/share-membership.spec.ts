import { describe, expect, it } from '@jest/globals';
import type { Uuid } from '@trunkline/kernel';
import { errorCode, type ErrorName } from '@trunkline/kafka-protocol';
import { KafkaError } from '../error.js';
import { type HeartbeatResponse, ShareMembership } from './share-membership.js';

const TOPIC = 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid;

/** A member with a log of its requests and of how it interprets responses. */
class Script {
  readonly member = new ShareMembership({
    groupId: 'g',
    memberId: 'm',
    rackId: 'r1',
    retryBackoffMs: 100,
    retryBackoffMaxMs: 1_000,
  });
  readonly lines: string[] = [];
  nowMs = 0;

  /** Advances to the member's wake-up time and logs its request. */
  heartbeat(): this {
    const atMs = this.member.wakeAtMs;
    if (atMs === Infinity) this.lines.push('waits');
    else {
      this.nowMs = Math.max(this.nowMs, atMs);
      const request = this.member.next(this.nowMs)!;
      const topics = request.subscribedTopicNames?.join('+') ?? 'as before';
      const rack = typeof request.rackId === 'string' ? ` rack ${request.rackId}` : '';
      this.lines.push(`${this.nowMs} > epoch ${request.memberEpoch} ${topics}${rack}`);
    }
    return this;
  }

  respond(memberEpoch: number, partitions?: readonly number[], error?: ErrorName): this {
    const response: HeartbeatResponse = {
      throttleTimeMs: 0,
      errorCode: error === undefined ? 0 : errorCode(error),
      errorMessage: null,
      memberId: 'm',
      memberEpoch,
      heartbeatIntervalMs: 5_000,
      assignment: partitions === undefined ? null : { topicPartitions: [{ topicId: TOPIC, partitions }] },
    };
    this.lines.push(`< ${error ?? `epoch ${memberEpoch}`}: ${this.member.onResponse(response, this.nowMs)}`);
    return this;
  }

  fail(): this {
    const change = this.member.failed(new KafkaError('DISCONNECTED', 'gone'), this.nowMs);
    this.lines.push(`< nothing: ${change}`);
    return this;
  }
}

function subscribed(): Script {
  const script = new Script();
  script.member.subscribe(['t'], 0);
  return script;
}

describe('a member of a share group', () => {
  it('joins with epoch 0 and its topics, then sends only its epoch', () => {
    const script = subscribed().heartbeat().respond(1, [0]).heartbeat().respond(1).heartbeat();
    expect(script.lines.join('\n')).toMatchInlineSnapshot(`
     "0 > epoch 0 t rack r1
     < epoch 1: assigned
     5000 > epoch 1 as before
     < epoch 1: none
     10000 > epoch 1 as before"
    `);
  });

  it('sends early heartbeats with backoff while it has no partitions', () => {
    const script = subscribed();
    for (let heartbeat = 0; heartbeat < 8; heartbeat++) script.heartbeat().respond(1);
    expect(script.lines.filter((line) => line.includes('>')).join('\n')).toMatchInlineSnapshot(`
     "0 > epoch 0 t rack r1
     100 > epoch 1 as before
     300 > epoch 1 as before
     700 > epoch 1 as before
     1500 > epoch 1 as before
     3100 > epoch 1 as before
     6300 > epoch 1 as before
     11300 > epoch 1 as before"
    `);
  });

  it('sends a subscription changed during a request immediately after it', () => {
    const script = subscribed().heartbeat();
    script.member.subscribe(['t', 'u'], 0);
    script.respond(1, [0]).heartbeat().respond(2, [0, 1]).heartbeat();
    expect(script.lines.join('\n')).toMatchInlineSnapshot(`
     "0 > epoch 0 t rack r1
     < epoch 1: assigned
     0 > epoch 1 t+u
     < epoch 2: assigned
     5000 > epoch 2 as before"
    `);
  });

  it.each(['FENCED_MEMBER_EPOCH', 'UNKNOWN_MEMBER_ID'] as const)('rejoins immediately after %s', (error) => {
    const script = subscribed().heartbeat().respond(4, [0]).heartbeat().respond(-1, undefined, error);
    expect(script.member.assignment.size).toBe(0);
    script.heartbeat();
    expect(script.lines.at(-1)).toBe('5000 > epoch 0 t rack r1');
  });

  it('backs off if every join is fenced', () => {
    const script = subscribed().heartbeat().respond(4, [0]);
    for (let time = 0; time < 6; time++) script.heartbeat().respond(-1, undefined, 'FENCED_MEMBER_EPOCH');
    expect(script.lines.filter((line) => line.includes('>')).join('\n')).toMatchInlineSnapshot(`
     "0 > epoch 0 t rack r1
     5000 > epoch 4 as before
     5000 > epoch 0 t rack r1
     5200 > epoch 0 t rack r1
     5600 > epoch 0 t rack r1
     6400 > epoch 0 t rack r1
     7400 > epoch 0 t rack r1"
    `);
  });

  it('keeps its epoch and partitions across lost responses, with backoff', () => {
    const script = subscribed()
      .heartbeat()
      .respond(3, [0])
      .heartbeat()
      .fail()
      .heartbeat()
      .fail()
      .heartbeat()
      .respond(3)
      .heartbeat();
    expect(script.member.assignment.get(TOPIC)).toEqual([0]);
    expect(script.lines.join('\n')).toMatchInlineSnapshot(`
     "0 > epoch 0 t rack r1
     < epoch 3: assigned
     5000 > epoch 3 as before
     < nothing: none
     5100 > epoch 3 as before
     < nothing: none
     5300 > epoch 3 as before
     < epoch 3: none
     10300 > epoch 3 as before"
    `);
  });

  it('reports a permanent error and stops until it subscribes again', () => {
    const script = subscribed().heartbeat().respond(0, undefined, 'GROUP_AUTHORIZATION_FAILED').heartbeat();
    expect(script.lines.slice(-2)).toEqual(['< GROUP_AUTHORIZATION_FAILED: failed', 'waits']);
    expect(script.member.error?.code).toBe('GROUP_AUTHORIZATION_FAILED');
    script.member.subscribe(['t'], script.nowMs);
    expect(script.member.error).toBeUndefined();
    script.heartbeat();
    expect(script.lines.at(-1)).toBe('0 > epoch 0 t rack r1');
  });

  it('leaves with epoch -1', () => {
    const script = subscribed().heartbeat().respond(2, [0]);
    expect(script.member.leave(100)).toBe(true);
    script.heartbeat().respond(-1).heartbeat();
    expect(script.lines.slice(-3)).toEqual(['100 > epoch -1 as before', '< epoch -1: left', 'waits']);
    expect(script.member.isMember).toBe(false);
  });

  it('leaves after the join response if asked to leave earlier', () => {
    const script = subscribed().heartbeat();
    script.member.leave(0);
    script.respond(1, [0]).heartbeat().respond(-1).heartbeat();
    expect(script.lines.slice(1)).toEqual(['< epoch 1: none', '0 > epoch -1 as before', '< epoch -1: left', 'waits']);
  });

  it('has left whatever the outcome of its last heartbeat', () => {
    for (const end of [(script: Script) => script.fail(), (script: Script) => script.respond(7, [0])]) {
      const script = subscribed().heartbeat().respond(2, [0]);
      script.member.leave(0);
      end(script.heartbeat()).heartbeat();
      expect(script.lines.at(-1)).toBe('waits');
      expect(script.member.isMember).toBe(false);
    }
  });

  it('has nothing to leave before it has joined', () => {
    expect(new Script().member.leave(0)).toBe(false);
  });

  it('clamps the heartbeat interval', () => {
    for (const [heartbeatIntervalMs, expected] of [
      [0, 50],
      [-5, 50],
      [2_147_483_647, 60_000],
    ] as const) {
      const { member } = subscribed();
      member.next(0);
      const assignment = { topicPartitions: [{ topicId: TOPIC, partitions: [0] }] };
      const base = { throttleTimeMs: 0, errorCode: 0, errorMessage: null, memberId: 'm', memberEpoch: 1 };
      member.onResponse({ ...base, heartbeatIntervalMs, assignment }, 0);
      expect(member.wakeAtMs).toBe(expected);
    }
  });
});
