import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { beforeAll, expect, it } from '@jest/globals';
import { compareDocuments } from '@trunkline/bus/internal';
import { EIGHTH_RELEASE } from '../commits.mjs';
import { SourceTree, whyUnavailable } from '../release.mjs';

const test = whyUnavailable(EIGHTH_RELEASE) === undefined ? it : it.skip;

/** The documents of 0.7.0 and of the working tree, by the names of their codec, field and wrapper. */
let older, newer;

async function documentsOf(tree) {
  try {
    const program = await tree.bundle(fileURLToPath(new URL('print-async-api.mjs', import.meta.url)));
    return JSON.parse(execFileSync(process.execPath, [program], { maxBuffer: 1 << 28 }));
  } finally {
    tree.close();
  }
}

beforeAll(async () => {
  older = await documentsOf(SourceTree.released(EIGHTH_RELEASE));
  newer = await documentsOf(SourceTree.current());
});

test('unchanged contracts break nothing against a document of 0.7.0', () => {
  const changes = Object.keys(newer).flatMap((name) =>
    compareDocuments(older[name], newer[name]).breaking.map((change) => `${name}: ${change}`),
  );
  expect(changes).toEqual([]);
});

test('a changed type is reported, or else its place is named', () => {
  const strings = Object.keys(older).filter((name) => name.split(' ')[1] === 'string');
  const results = strings.map((name) => ({
    name,
    ...compareDocuments(older[name], newer[name.replace('string', 'number')]),
  }));
  const unreported = results.filter(({ breaking }) => !breaking.some((change) => change.startsWith('jobs: ')));
  expect(
    unreported.map(({ name, uncompared }) => [
      name,
      uncompared.find((line) => line.startsWith('jobs'))?.split(' was ')[0],
    ]),
  ).toEqual([
    ['zod string dated', 'jobs: payload'],
    ['dto string inherited', 'jobs: payload.outer'],
    ['dto string subtype', 'jobs: payload.outer'],
    ['dto string renamed', 'jobs: payload.in_side'],
  ]);
});

test.each([
  ['zod none', 'zod string'],
  ['zod string', 'zod optional'],
  ['zod choice', 'zod fewer'],
  ['zod unknown', 'zod string'],
  ['dto none', 'dto string'],
  ['dto string', 'dto optional'],
  ['dto number', 'dto int'],
  ['dto filled', 'dto int'],
])('a change from %s to %s is still reported', (before, after) => {
  expect(compareDocuments(older[before], newer[after]).breaking).not.toEqual([]);
});

test('a marked document gets no allowance', () => {
  const marked = { ...older['zod string dated'], 'x-trunkline-schema-version': 1 };
  const { breaking, uncompared } = compareDocuments(marked, newer['zod string dated']);
  expect({ isBreaking: breaking.length > 0, uncompared }).toEqual({ isBreaking: true, uncompared: [] });
});
