import { expect, it } from '@jest/globals';
import type { BusEngine } from '@trunkline/bus';
import { embedded } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { memory } from '@trunkline/engine-memory';
import { redis } from '@trunkline/engine-redis';
import { featuresOf } from '@trunkline/test-support';
import { outdatedPages, readProofs, tableOf } from './matrix.js';

const proofs = readProofs();
/** The features that the Kafka engine knows only once it has connected. */
const NEGOTIATED = ['transactions', 'dedupes', 'globalRates', 'globalConcurrency'];

it('the generated tables match the results of the suite', () => {
  expect(outdatedPages(proofs)).toEqual([]);
});

it('moves a common capability into the table when one engine loses it', () => {
  const { claims, passed } = proofs['memory']!;
  const less = { ...proofs, memory: { claims, passed: passed.replace('uploads, ', '') } };
  expect(tableOf(proofs)).not.toContain('Uploads');
  expect(tableOf(less)).toContain('| Uploads | no | yes |');
  expect(outdatedPages(less)).toEqual(['docs/engines.md']);
});

it.each<readonly [string, BusEngine]>([
  ['memory', memory()],
  ['embedded, on disk', embedded()],
  ['kafka, on a Trunkline broker', kafka({ brokers: ['localhost:9092'] })],
  ['kafka, on Apache Kafka', kafka({ brokers: ['localhost:9092'] })],
  ['redis, on one server', redis({ url: 'redis://localhost' })],
  ['redis, on a cluster of three masters', redis({ nodes: ['localhost:6379'] })],
])('%s claims exactly the features that the suite tested', (name, { capabilities }) => {
  const isOwn = (feature: string): boolean => !(name.startsWith('kafka') && NEGOTIATED.includes(feature));
  const claimed = Object.entries(featuresOf(capabilities)).flatMap(([feature, has]) => (has ? [feature] : []));
  expect(claimed.filter(isOwn).toSorted()).toEqual(proofs[name]?.claims.split(', ').filter(isOwn).toSorted());
});

it('shows "no" for what an engine does not claim or did not pass', () => {
  const { memory: proof = { claims: '', passed: '' } } = proofs;
  const cellsOf = (claims: string, passed: string): string[] =>
    tableOf({ memory: { claims, passed } })
      .split('\n')
      .slice(3, -1)
      .map((line) => line.split(' | ')[1] ?? '');
  const cells = cellsOf(proof.claims, proof.passed);
  expect(cells.filter((cell) => cell === 'no')).toHaveLength(3); // Durability, several processes and transactions.
  const less = cellsOf(proof.claims.replace('dedupes, ', ''), proof.passed.replace('requests, ', ''));
  expect(less.filter((cell) => cell === 'no')).toHaveLength(5);
});
