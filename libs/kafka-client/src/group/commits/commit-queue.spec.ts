import { describe, expect, it } from '@jest/globals';
import { KafkaError, type KafkaErrorName } from '../../error.js';
import { type CommitBatch, CommitQueue } from './commit-queue.js';
import type { CommitMembership } from '../offsets.js';

const A0 = { topic: 'a', partition: 0 };

/** A queue, the member's state and a log of commit outcomes. */
class Script {
  nowMs = 0;
  generation = 1;
  isStable = true;
  held: readonly string[] | undefined;
  readonly queue = new CommitQueue({
    groupId: 'mail',
    commitTimeoutMs: 60_000,
    retryBackoffMs: 100,
    retryBackoffMaxMs: 1_000,
  });
  readonly settled: string[] = [];

  get membership(): CommitMembership {
    const { generation, isStable, held } = this;
    const holds: CommitMembership['holds'] = ({ topic, partition }) => held?.includes(`${topic}/${partition}`) ?? true;
    return { memberId: 'm', generation, instanceId: null, isStable, holds };
  }

  commit(name: string, ...offsets: readonly string[]): void {
    const all = offsets.map((text) => {
      const [topic = '', partition = '', offset = ''] = text.split(/[/=]/);
      return { topic, partition: Number(partition), offset: Number(offset) };
    });
    this.queue.add(all, this.membership, this.nowMs, (error) => this.settled.push(`${name} ${error?.code ?? 'done'}`));
  }

  next(): string | undefined {
    const batch = this.queue.next(this.membership, this.nowMs);
    return batch && format(batch);
  }

  respond(errors: Readonly<Record<string, KafkaErrorName>> = {}): KafkaError | undefined {
    const all = Object.entries(errors).map(([name, code]) => [name, new KafkaError(code, 'rejected')] as const);
    return this.queue.onResponse(new Map(all), this.membership, this.nowMs);
  }

  failed(code: KafkaErrorName): KafkaError | undefined {
    return this.queue.failed(new KafkaError(code, 'rejected'), this.membership, this.nowMs);
  }
}

function format({ generation, offsets }: CommitBatch): string {
  return `${generation}: ${offsets.map(({ topic, partition, offset }) => `${topic}/${partition}=${offset}`).join(' ')}`;
}

describe('commits', () => {
  it('are sent immediately and complete with the response', () => {
    const script = new Script();
    script.commit('first', 'a/0=5', 'a/1=6');
    expect(script.next()).toBe('1: a/0=5 a/1=6');
    expect(script.settled).toEqual([]);
    script.respond();
    expect(script.settled).toEqual(['first done']);
    expect(script.queue.waitsFor([A0])).toBe(false);
  });

  it('made during a request are merged, keeping the latest offset per partition', () => {
    const script = new Script();
    script.commit('first', 'a/0=1');
    script.next();
    script.commit('second', 'a/0=2', 'a/1=1');
    script.commit('third', 'a/0=3');
    expect(script.next()).toBeUndefined();
    script.respond();
    expect(script.settled).toEqual(['first done']);
    expect(script.next()).toBe('1: a/0=3 a/1=1');
    script.respond();
    expect(script.settled).toEqual(['first done', 'second done', 'third done']);
  });

  it('are never overwritten by the retry of an earlier commit', () => {
    const script = new Script();
    script.commit('first', 'a/0=1', 'a/1=1');
    script.next();
    script.commit('second', 'a/0=2');
    script.failed('COORDINATOR_LOAD_IN_PROGRESS');
    expect(script.next()).toBeUndefined();
    script.nowMs = script.queue.wakeAtMs;
    expect(script.nowMs).toBe(100);
    expect(script.next()).toBe('1: a/0=2 a/1=1');
    script.respond();
    expect(script.settled).toEqual(['first done', 'second done']);
  });

  it('wait for a rebalance and continue in the new generation', () => {
    const script = new Script();
    script.commit('first', 'a/0=1');
    script.next();
    script.isStable = false;
    script.failed('REBALANCE_IN_PROGRESS');
    script.nowMs = 5_000;
    expect(script.next()).toBeUndefined();
    expect(script.queue.wakeAtMs).toBe(60_000);
    script.isStable = true;
    script.generation = 2;
    expect(script.next()).toBe('2: a/0=1');
  });

  it('of a revoked partition are rejected until it is assigned again', () => {
    const script = new Script();
    script.held = ['a/1'];
    script.queue.lost([{ topic: 'a', partition: 0 }]);
    script.commit('late', 'a/0=7');
    expect(script.settled).toEqual([]);
    expect(script.next()).toBeUndefined();
    expect(script.settled).toEqual(['late ILLEGAL_GENERATION']);
    script.held = ['a/0', 'a/1'];
    script.queue.assigned([{ topic: 'a', partition: 0 }]);
    script.commit('again', 'a/0=8');
    expect(script.next()).toBe('1: a/0=8');
  });

  it('that include a revoked partition commit the others and then reject', () => {
    const script = new Script();
    script.queue.lost([{ topic: 'a', partition: 0 }]);
    script.commit('mixed', 'a/0=7', 'a/1=8');
    expect(script.next()).toBe('1: a/1=8');
    script.respond();
    expect(script.settled).toEqual(['mixed ILLEGAL_GENERATION']);
  });

  it('of a revoked partition are rejected without waiting for the rebalance', () => {
    const script = new Script();
    script.commit('first', 'a/1=1');
    script.next();
    script.queue.lost([{ topic: 'a', partition: 0 }]);
    script.commit('late', 'a/0=7');
    script.next();
    expect(script.settled).toEqual(['late ILLEGAL_GENERATION']);
  });

  it('of a partition that was never owned are sent, since they are deliberate', () => {
    const script = new Script();
    script.held = [];
    script.commit('by hand', 'b/0=1');
    expect(script.next()).toBe('1: b/0=1');
  });

  it('of a partition that was revoked meanwhile are rejected', () => {
    const script = new Script();
    script.held = ['a/0', 'a/1'];
    script.commit('first', 'a/0=1');
    script.commit('second', 'a/1=1');
    script.next();
    script.isStable = false;
    script.failed('REBALANCE_IN_PROGRESS');
    script.isStable = true;
    script.generation = 2;
    script.held = ['a/1'];
    script.nowMs = 100;
    expect(script.next()).toBe('2: a/1=1');
    expect(script.settled).toEqual(['first ILLEGAL_GENERATION']);
  });

  it('of a lost partition are rejected even if it is reassigned before they are sent', () => {
    const script = new Script();
    script.commit('in flight', 'a/0=5', 'b/0=1');
    expect(script.next()).toBe('1: a/0=5 b/0=1');
    script.commit('waiting', 'a/0=6');
    script.queue.lost([{ topic: 'a', partition: 0 }]);
    expect(script.settled).toEqual(['waiting ILLEGAL_GENERATION']);
    script.failed('COORDINATOR_NOT_AVAILABLE');
    script.nowMs += 1_000;
    expect(script.next()).toBe('1: b/0=1');
    script.respond();
    expect(script.settled).toEqual(['waiting ILLEGAL_GENERATION', 'in flight ILLEGAL_GENERATION']);
    script.queue.assigned([{ topic: 'a', partition: 0 }]);
    script.commit('later', 'a/0=4');
    expect(script.next()).toBe('1: a/0=4');
  });

  it('report that the member was fenced', () => {
    const script = new Script();
    script.commit('first', 'a/0=1');
    script.next();
    expect(script.failed('UNKNOWN_MEMBER_ID')?.code).toBe('UNKNOWN_MEMBER_ID');
    expect(script.settled).toEqual(['first UNKNOWN_MEMBER_ID']);
  });

  it('from an earlier generation are retried in the current one', () => {
    const script = new Script();
    script.commit('first', 'a/0=1');
    script.next();
    script.generation = 2;
    expect(script.failed('ILLEGAL_GENERATION')).toBeUndefined();
    script.nowMs = 100;
    expect(script.next()).toBe('2: a/0=1');
  });

  it('wait for a generation that the member has not joined yet', () => {
    const script = new Script();
    script.commit('first', 'a/0=1');
    script.next();
    script.isStable = false;
    expect(script.failed('ILLEGAL_GENERATION')).toBeUndefined();
    script.nowMs = 100;
    expect(script.next()).toBeUndefined();
    script.isStable = true;
    script.generation = 2;
    expect(script.next()).toBe('2: a/0=1');
  });

  it('that wait for a rebalance are rejected if the member is fenced', () => {
    const script = new Script();
    script.commit('first', 'a/0=1');
    script.next();
    script.isStable = false;
    script.failed('UNKNOWN_MEMBER_ID');
    script.generation = -1;
    expect(script.next()).toBeUndefined();
    expect(script.settled).toEqual(['first ILLEGAL_GENERATION']);
  });

  it('are retried with the epoch from the next heartbeat (KIP-848)', () => {
    const script = new Script();
    script.commit('first', 'a/0=1');
    script.next();
    script.failed('STALE_MEMBER_EPOCH');
    script.generation = 7;
    script.nowMs = 100;
    expect(script.next()).toBe('7: a/0=1');
  });

  it('are rejected immediately if it is not a member', () => {
    const script = new Script();
    script.generation = -1;
    script.commit('first', 'a/0=1');
    expect(script.next()).toBeUndefined();
    expect(script.settled).toEqual(['first ILLEGAL_GENERATION']);
  });

  it('fail only for the caller whose partition was rejected', () => {
    const script = new Script();
    script.commit('first', 'a/0=1');
    script.commit('second', 'a/1=1');
    script.next();
    script.respond({ 'a/1': 'OFFSET_METADATA_TOO_LARGE' });
    expect(script.settled).toEqual(['first done', 'second OFFSET_METADATA_TOO_LARGE']);
  });

  it("do not wait for another caller's retried partition", () => {
    const script = new Script();
    script.commit('first', 'a/0=1');
    script.commit('second', 'gone/0=1');
    script.next();
    script.respond({ 'gone/0': 'UNKNOWN_TOPIC_OR_PARTITION' });
    expect(script.settled).toEqual(['first done']);
    script.commit('third', 'a/0=2');
    script.nowMs = 100;
    expect(script.next()).toBe('1: gone/0=1 a/0=2');
  });

  it('time out', () => {
    const script = new Script();
    script.commit('first', 'a/0=1');
    script.next();
    script.failed('DISCONNECTED');
    script.nowMs = 60_000;
    expect(script.next()).toBeUndefined();
    expect(script.settled).toEqual(['first TIMED_OUT']);
    expect(script.queue.waitsFor([A0])).toBe(false);
  });

  it('that are pending are rejected on close', () => {
    const script = new Script();
    script.commit('first', 'a/0=1');
    script.next();
    script.queue.close(new KafkaError('CLOSED', 'closed'));
    expect(script.settled).toEqual(['first CLOSED']);
    expect(script.queue.waitsFor([A0])).toBe(false);
  });
});
