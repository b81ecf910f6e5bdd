import { describe, expect, it } from '@jest/globals';
import { nodeId } from '@trunkline/kernel';
import { BrokerImpairments } from './broker-impairments.js';

const SESSION_MS = 3_000;

class Fixture {
  readonly impairments = new BrokerImpairments(SESSION_MS);
  readonly fenced = new Set<number>();
  readonly idle = new Set<number>();
  readonly facts = { isActive: (id: number) => !this.fenced.has(id), leadsAny: (id: number) => !this.idle.has(id) };

  /** Records the reports, given as the brokers that each one cannot reach, and returns the demoted brokers. */
  at(nowMs: number, reports: Record<number, number[]>): number[] {
    for (const [id, unreachable] of Object.entries(reports)) {
      const report = { brokerId: nodeId(Number(id)), brokerEpoch: 1n, isDiskFull: false, stalledReplicas: [] };
      this.impairments.record({ ...report, unreachableBrokers: unreachable.map(nodeId) }, this.facts, nowMs);
    }
    return [...this.impairments.diagnose(this.facts, nowMs).demoted.keys()];
  }
}

describe('BrokerImpairments', () => {
  it.each<[string, Record<number, number[]>, number[]]>([
    ['a broker that no other reaches', { 1: [3], 2: [3] }, [3]],
    ['a broker that reaches no other', { 3: [1, 2] }, [3]],
    ['the unreachable end of a link', { 1: [2] }, [2]],
    ['only one end of a link that is silent both ways', { 1: [2], 2: [1] }, [1]],
  ])('demotes %s, once the reports are confirmed', (_, reports, demoted) => {
    const fixture = new Fixture();
    expect(fixture.at(0, reports)).toEqual([]);
    expect(fixture.at(999, reports)).toEqual([]);
    expect(fixture.at(1_000, reports)).toEqual(demoted);
  });

  it('keeps to the end that leads nothing already', () => {
    const fixture = new Fixture();
    fixture.idle.add(2);
    fixture.at(0, { 1: [2], 2: [1] });
    expect(fixture.at(1_000, { 1: [2], 2: [1] })).toEqual([2]);
  });

  it('does not count the time in which a broker was fenced', () => {
    const fixture = new Fixture();
    fixture.fenced.add(3);
    fixture.at(0, { 3: [1] });
    fixture.fenced.clear();
    expect(fixture.at(2_000, { 3: [1] })).toEqual([]);
  });

  it('forgets a report that is withdrawn or not repeated', () => {
    const fixture = new Fixture();
    fixture.at(0, { 1: [2], 3: [4] });
    expect(fixture.at(1_000, { 1: [2], 3: [4] })).toEqual([2, 4]);
    expect(fixture.at(1_100, { 1: [] })).toEqual([4]);
    expect(fixture.at(1_001 + SESSION_MS, {})).toEqual([]);
  });
});
