import { describe, expect, it } from '@jest/globals';
import { type PermitRecord, permitCodec } from './permit-records.js';
import { type PermitRequest, PermitShard } from './permit-shard.js';

const at = (ms: number) => ({ wallMs: 1_700_000_000_000 + ms, monotonicMs: ms });

function load(records: readonly PermitRecord[], ms: number, bytesMax = Infinity) {
  const log = [...records];
  const shard: PermitShard = new PermitShard(() => shard.sizeBytes >= bytesMax);
  for (const record of records) shard.replay(permitCodec.decode(permitCodec.encode(record))!);
  shard.loaded(at(ms));
  const send = (request: PermitRequest, nowMs: number): unknown => {
    for (const input of shard.due(at(nowMs))) log.push(...shard.decide(input, at(nowMs)).records);
    let result: unknown;
    const step = shard.decide({ request, reply: (response) => (result = response) }, at(nowMs));
    log.push(...step.records);
    for (const record of step.records) shard.replay(record);
    for (const reply of step.replies) reply();
    return result;
  };
  return { shard, log, send };
}

let sequence = 0;
const rate = (name = ''): PermitRequest => ({ kind: 'rate', groupId: 'g', name, count: 3, perMs: 1_000 });
const hold = (holderId: string, inUse: number, wanted: number): PermitRequest => {
  return { kind: 'concurrency', groupId: 'g', holderId, sequence: sequence++, limit: 2, inUse, wanted, leaseMs: 5_000 };
};

describe('PermitShard', () => {
  it('continues a rate from its log, its snapshot, or both', () => {
    const { shard, log, send } = load([], 0);
    send(rate(), 0);
    send(rate(), 400);
    const snapshot = [...shard.snapshot()];
    for (const records of [log, snapshot, [...log, ...snapshot]]) {
      const next = load(records, 500);
      expect(next.send(rate(), 500)).toEqual({ granted: 1, nextMs: 500 });
      expect(next.send(rate(), 999)).toEqual({ granted: 0, nextMs: 1 });
      expect(next.send(rate(), 1_000)).toEqual({ granted: 1, nextMs: 400 });
    }
  });

  it('ends permits with the grace period of their holder, also after a load', () => {
    const { log, send } = load([], 0);
    send({ ...hold('killed', 0, 2), grace: { endMs: () => 2_000, storedLeaseMs: 2_000 } } as PermitRequest, 0);
    for (const update of [send, load(log, 0).send]) {
      expect(update(hold('next', 0, 1), 1_999)).toMatchObject({ granted: 0 });
      expect(update(hold('next', 0, 1), 2_000)).toMatchObject({ granted: 1 });
    }
  });

  it('waits for one window at most after the clock has stepped back', () => {
    const { send } = load([], 0);
    for (let count = 0; count < 3; count++) send(rate(), 3_600_000);
    expect(send(rate(), 0)).toEqual({ granted: 0, nextMs: 1_000 });
    expect(send(rate(), 1_000)).toEqual({ granted: 1, nextMs: 0 });
  });

  it('restarts leases after a load, writes nothing for a renewal, and does not revive an expired holder', () => {
    const first = load([], 0);
    first.send(hold('a', 0, 2), 0);
    first.send(hold('a', 2, 0), 4_000);
    expect(first.log).toHaveLength(1);
    const second = load(first.log, 8_000);
    expect(second.send(hold('b', 0, 1), 12_999)).toMatchObject({ granted: 0 });
    expect(second.send(hold('b', 0, 1), 13_000)).toMatchObject({ granted: 1 });
    expect(load(second.log, 13_001).send(hold('c', 0, 2), 13_001)).toMatchObject({ granted: 1 });
  });

  it('rejects permits at its memory limit, until earlier ones have expired', () => {
    const { shard, send } = load([], 0, 3_000);
    const results = Array.from({ length: 50 }, (_, name) => send(rate(`${name}`), 0));
    expect(results.at(-1)).toMatchObject({ code: 'POLICY_VIOLATION' });
    expect(send(hold('a', 0, 1), 0)).toMatchObject({ code: 'POLICY_VIOLATION' });
    expect(shard.sizeBytes).toBeLessThan(3_500);
    expect(send(rate('late'), 10_000)).toMatchObject({ granted: 1 });
    expect(shard.entries).toBe(1);
  });
});
