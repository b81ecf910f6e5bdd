import { expect, it } from '@jest/globals';
import { type RedundancyFacts, singleFailureFindings } from './single-failure.js';

const ALL = [1, 2, 3];
const quorum = (voters: number[], unreachable: number[] = []) => ({
  quorum: { state: 'available', voters, unreachable, leaderMs: 0 } as const,
});
const orders = (minIsr: number, replicas: number[], isr = replicas) => ({
  topics: [{ name: 'orders', minIsr, partitions: [{ partition: 0, replicas, isr }] }],
});
const HEALTHY = {
  brokers: ALL,
  cordoned: [],
  moves: [],
  unchecked: [],
  defaults: [],
  ...quorum(ALL),
  ...orders(2, ALL),
};
const report = (facts: Partial<RedundancyFacts>) =>
  singleFailureFindings({ ...HEALTHY, ...facts }).map(({ level, text }) => `${level}: ${text}`);
const move = { topic: 'orders', partition: 0, replicas: ALL, adding: [3], removing: [1] };

it.each<[string, Partial<RedundancyFacts>, RegExp]>([
  ['three replicas and voters', {}, /^fine/],
  ['two replicas of which one must acknowledge', orders(1, [1, 2]), /^fine/],
  ['one broker', { brokers: [1] }, /^notice.*stops everything/],
  ['one voter', quorum([1]), /^notice.*failure of node 1 stops/],
  ['two voters', quorum([1, 2]), /^notice.*node 1 or 2/],
  ['one replica', orders(1, [1]), /no more replicas.*: orders/],
  ['two replicas that must both acknowledge', orders(2, [1, 2]), /no more replicas.*: orders/],
  ['three replicas that must all acknowledge', orders(3, ALL), /no more replicas.*: orders/],
  ['two replicas that are moving', { ...orders(2, ALL, [1, 2]), moves: [move] }, /no more replicas/],
  ['a replica that is out of sync', orders(2, ALL, [1, 2]), /no spare in-sync replica: orders/],
  ['fragile defaults', { defaults: [{ replicas: 2, minIsr: 2 }] }, /new topics get 2 replicas/],
  ['a hidden topic', { unchecked: ['billing'] }, /not checked.*: billing/],
])('judges %s', (_, facts, expected) => {
  expect(report(facts)).toEqual([expect.stringMatching(expected)]);
});

it('claims no tolerance while a voter is unreachable or the quorum is hidden', () => {
  expect(report(quorum(ALL, [3]))).toEqual([]);
  expect(report({ quorum: { state: 'unknown', reason: 'CLUSTER_AUTHORIZATION_FAILED' } })).toEqual([]);
});
