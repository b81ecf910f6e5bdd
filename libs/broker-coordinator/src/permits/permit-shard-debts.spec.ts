import { describe, expect, it } from '@jest/globals';
import type { LimitSpend } from '@trunkline/kernel';
import { type PermitRecord, permitCodec } from './permit-records.js';
import { PermitShard } from './permit-shard.js';

const HOUR_MS = 3_600_000;
const at = (ms: number) => ({ wallMs: 1_700_000_000_000 + ms, monotonicMs: ms });

function load(records: readonly PermitRecord[], ms: number, bytesMax = Infinity) {
  const log = [...records];
  const shard: PermitShard = new PermitShard(() => shard.sizeBytes >= bytesMax);
  for (const record of records) shard.replay(permitCodec.decode(permitCodec.encode(record))!);
  shard.loaded(at(ms));
  const spend = (mode: LimitSpend['mode'], spendMs: number, nowMs: number, name = ''): unknown => {
    for (const input of shard.due(at(nowMs))) shard.decide(input, at(nowMs));
    let result: unknown;
    const request = { kind: 'spend', groupId: 'g', name, mode, spendMs, slackMs: 100 } as const;
    const step = shard.decide({ request, reply: (response) => (result = response) }, at(nowMs));
    log.push(...step.records);
    for (const reply of step.replies) reply();
    return result;
  };
  return { shard, log, spend };
}

describe('the debts of a PermitShard', () => {
  it('continue from the log, the snapshot, or both', () => {
    const { shard, log, spend } = load([], 0);
    spend('try', 400, 0);
    spend('charge', 700, 50);
    const snapshot = [...shard.snapshot()];
    for (const records of [log, snapshot, [...log, ...snapshot]]) {
      const next = load(records, 500);
      expect(next.spend('try', 300, 999)).toEqual({ granted: 0, nextMs: 1 });
      expect(next.spend('try', 300, 1_000)).toEqual({ granted: 1, nextMs: 300 });
    }
  });

  it('need no record for a rejected try, an empty one or a shorter hold', () => {
    const { log, spend } = load([], 0);
    spend('try', 0, 0);
    spend('hold', 1_000, 0);
    spend('try', 5, 1);
    spend('hold', 500, 2);
    expect(log).toHaveLength(1);
  });

  it('do not grow when the clock steps back, on the same node or on the next', () => {
    const first = load([], HOUR_MS);
    first.spend('hold', 5_000, HOUR_MS);
    for (const { spend, log } of [load(first.log, 0), first]) {
      expect(spend('try', 0, 0)).toEqual({ granted: 0, nextMs: 5_000 });
      expect(spend('try', 0, 4_000)).toEqual({ granted: 0, nextMs: 1_000 });
      expect(load(log, 5_000).spend('try', 0, 5_000)).toEqual({ granted: 1, nextMs: 0 });
    }
  });

  it('add up spends far below a millisecond', () => {
    const { spend } = load([], 0);
    spend('hold', 1_000, 0);
    for (let count = 0; count < 2 ** 14; count++) spend('charge', 2 ** -14, 0);
    expect(spend('try', 0, 0)).toEqual({ granted: 0, nextMs: 1_001 });
  });

  it('reject only new names at the memory limit, until earlier debts are paid', () => {
    const { shard, spend } = load([], 0, 3_000);
    const results = Array.from({ length: 50 }, (_, name) => spend('try', 50, 0, `${name}`));
    expect(results.at(-1)).toMatchObject({ code: 'POLICY_VIOLATION' });
    expect(spend('hold', HOUR_MS, 0, '0')).toEqual({ granted: 1, nextMs: HOUR_MS });
    expect(spend('try', 50, 10_000, 'late')).toMatchObject({ granted: 1 });
    expect(shard.entries).toBe(2);
  });
});
